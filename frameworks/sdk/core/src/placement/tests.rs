use super::*;
use proto_types::Resources;

fn candidate(total: &str, free: &str) -> Candidate {
    let resources = if total.is_empty() { Resources::default() } else { total.parse().unwrap() };
    Candidate::new(&AgentInfo { resources, ..AgentInfo::default() }, &free.parse::<Resources>().unwrap().quantities())
}

fn choose(strategy: Strategy, candidates: &[Candidate]) -> Option<usize> {
    strategy.choose(candidates.iter().copied().enumerate(), 0)
}

/// Places tasks of one CPU on agents of four CPUs, and returns the chosen agents. `free` has each agent's free CPUs.
fn place(strategy: Strategy, mut free: Vec<usize>, tasks: usize) -> Vec<usize> {
    let mut ranking = Ranking::new(strategy, 0);
    let with_free_cpus = |free: usize| candidate("cpus:4", &format!("cpus:{free}"));
    for (agent, cpus) in free.iter().enumerate() {
        ranking.set(agent, with_free_cpus(*cpus));
    }
    let mut chosen = Vec::new();
    while let Some(agent) = ranking.best().filter(|_| chosen.len() < tasks) {
        chosen.push(agent);
        free[agent] -= 1;
        match free[agent] {
            0 => ranking.remove(agent),
            left => ranking.set(
                agent,
                with_free_cpus(left).with_tasks(chosen.iter().filter(|earlier| **earlier == agent).count()),
            ),
        }
    }
    chosen
}

#[test]
fn names_are_read_and_written() {
    for strategy in Strategy::ALL {
        assert_eq!(strategy.to_string().parse(), Ok(*strategy));
    }
    assert_eq!(" BinPack\r\n".parse(), Ok(Strategy::Binpack));
    let error = "bin\npack".parse::<Strategy>().unwrap_err();
    assert_eq!(error.to_string(), r"must be spread, binpack or random, but is 'bin\npack'");
    assert!("".parse::<Strategy>().is_err());
}

#[test]
fn the_scarcer_resource_decides_how_full_an_agent_is() {
    let agents = [
        candidate("cpus:2;mem:100", "cpus:2;mem:100"),
        candidate("cpus:8;mem:800", "cpus:4;mem:800"),
        candidate("cpus:8;mem:800", "cpus:7;mem:200"),
    ];
    assert_eq!(choose(Strategy::Binpack, &agents), Some(2));
    assert_eq!(choose(Strategy::Spread, &agents), Some(0));
    assert_eq!(choose(Strategy::Spread, &[agents[0].with_tasks(1), agents[1], agents[2]]), Some(1));
    assert_eq!(choose(Strategy::Binpack, &[agents[0], agents[0]]), Some(0));
    assert_eq!(choose(Strategy::Random, &[]), None);
}

#[test]
fn free_amounts_decide_if_the_sizes_are_unknown() {
    let agents = [candidate("", "cpus:2"), candidate("", "cpus:1"), candidate("", "cpus:3")];
    assert_eq!(choose(Strategy::Binpack, &agents), Some(1));
    assert_eq!(choose(Strategy::Spread, &agents), Some(2));
}

#[test]
fn a_ranking_places_many_tasks() {
    assert_eq!(place(Strategy::Spread, vec![2, 4, 3], 6), [1, 2, 0, 1, 2, 0]);
    assert_eq!(place(Strategy::Binpack, vec![3, 4, 2], 6), [2, 2, 0, 0, 0, 1]);
    assert_eq!(place(Strategy::Random, vec![3, 4, 2], 20).len(), 9);
}

#[test]
fn random_choices_are_uniform_and_independent() {
    let agents = [candidate("cpus:4", "cpus:1"), candidate("cpus:4", "cpus:2"), candidate("cpus:4", "cpus:4")];
    let mut ranking = Ranking::new(Strategy::Random, 7);
    for (number, agent) in agents.iter().enumerate() {
        ranking.set(number, *agent);
    }
    let next = |_| ranking.best().inspect(|best| ranking.set(*best, agents[*best])).unwrap();
    let ranked: Vec<usize> = (0..9000).map(next).collect();
    let chosen = (0..9000).map(|seed| Strategy::Random.choose(agents.into_iter().enumerate(), seed).unwrap());
    for choices in [ranked, chosen.collect()] {
        let mut pairs = [0; 9];
        for pair in choices.windows(2) {
            pairs[pair[0] * 3 + pair[1]] += 1;
        }
        assert!(pairs.iter().all(|count| (850..1150).contains(count)), "{pairs:?}");
    }
}
