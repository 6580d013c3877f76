//! Changes, dumps and loads of the policy.

use super::{change::apply, dump, load, request::Request, unstored};
use crate::policy::limits;
use batch_api::policy::{AdminLevel, Limits, Policy, Time};

fn run(policy: &mut Policy, lines: &str) -> Result<(), String> {
    for line in lines.lines() {
        let mut draft = policy.clone();
        let done = Request::read(&shlex::split(line).unwrap()).and_then(|mut request| {
            unstored::remove(&mut request, false);
            apply(&mut draft, &request)
        });
        done.map_err(|failure| failure.to_string())?;
        *policy = draft;
    }
    Ok(())
}

fn lab() -> Policy {
    let mut policy = Policy::default();
    let lines = "add account zoo,art parent=root\nadd user ann account=zoo\nadd user ann account=art\nadd qos high";
    run(&mut policy, lines).unwrap();
    policy
}

#[test]
fn the_first_account_is_the_default_until_the_user_leaves_it() {
    let mut policy = lab();
    assert_eq!(policy.default_account("ann"), Some("zoo"));
    run(&mut policy, "delete user where name=ann account=zoo").unwrap();
    assert_eq!(policy.default_account("ann"), Some("art"));
    run(&mut policy, "delete account art").unwrap();
    assert!(policy.users.is_empty());
}

#[test]
fn group_limits_and_limits_per_user_are_kept_apart() {
    let mut policy = lab();
    run(&mut policy, "modify account set grptres=cpu=8,gres/gpu=1 MaxJobs=2 MaxWall=90 where name=zoo").unwrap();
    run(&mut policy, "mod account zoo set GrpTRES=cpu=-1").unwrap();
    let zoo = &policy.accounts["zoo"];
    assert_eq!(zoo.limits, Limits { gpus: Some(1), max_time: Some(Time(5400)), ..Limits::default() });
    assert_eq!(zoo.per_user, Limits { running_jobs: Some(2), ..Limits::default() });
}

#[test]
fn memory_and_the_size_of_one_job_can_be_limited() {
    let mut policy = lab();
    run(&mut policy, "modify qos high set GrpTRES=mem=2G MaxTRES=cpu=4,node=2 MaxTRESPU=mem=500").unwrap();
    run(&mut policy, "modify user ann set GrpMem=2000 MaxNodes=1 MaxTRESPerJob=mem=1G").unwrap();
    let high = &policy.qos["high"];
    let ann = &policy.users["ann"].limits;
    assert_eq!(high.limits, Limits { mem: Some(2048), max_cpus: Some(4), max_nodes: Some(2), ..Limits::default() });
    assert_eq!(high.per_user, Limits { mem: Some(500), ..Limits::default() });
    assert_eq!([limits::resources(ann), limits::resources_per_job(ann)], ["mem=2000M", "mem=1G,node=1"]);
}

#[test]
fn a_qos_is_only_for_the_associations_that_were_granted_it() {
    let mut policy = lab();
    run(&mut policy, "add account cats parent=zoo\nadd user ben account=cats").unwrap();
    // Whether ben may use normal and high, and whether ann in art may use high.
    let steps = [
        ("modify qos high set priority=1", [true, false, false]),
        ("modify account zoo set qos+=high", [true, true, false]),
        ("modify account cats set qos=normal", [true, false, false]),
        ("modify user ben set qos=high", [false, true, false]),
        ("modify user ben set qos=\nmodify account cats set qos=", [true, true, false]),
        ("modify account zoo set qos-=high", [true, false, false]),
        ("modify user ben set defaultqos=high", [true, true, false]),
        ("modify account root set qos+=high\nmodify account zoo set qos+=high", [true, true, true]),
        ("modify account root set qos-=high\nmodify account art set defaultqos=high", [true, true, true]),
        ("delete qos high\nadd qos high", [true, false, false]),
    ];
    for (lines, expected) in steps {
        run(&mut policy, lines).unwrap();
        policy.check().unwrap();
        let asked = [("ben", "cats", "normal"), ("ben", "cats", "high"), ("ann", "art", "high")];
        assert_eq!(asked.map(|(user, account, qos)| policy.allows_qos(user, Some(account), qos)), expected, "{lines}");
    }
}

#[test]
fn changes_that_would_mean_something_else_are_refused() {
    let cases = [
        ("modify user ann account=zoo set maxjobs=1", "also apply to ann in account art"),
        ("modify qos high set grptres=node=2", "it counts cpu, mem, gres/gpu"),
        ("modify qos high set maxwall=0", "write -1 for no limit"),
        ("modify account zoo set maxjobs=1\nmodify user ann set maxjobs=2", "lower limit in account zoo"),
        ("modify account zoo set maxwall=5\nadd account cats maxwall=9 parent=zoo", "lower limit in account zoo"),
        ("modify user ann set defaultqos=high\nmodify user ann set qos=normal", "the default QOS high"),
        ("delete cluster real", "only accounts, users and QOS"),
        ("modify qos high set flags=NoReserve", "the only flag is DenyOnLimit"),
        ("modify user ann set adminlevel=high", "None, Operator or Admin"),
        ("modify account zoo maxjobs=1", "after `set`"),
        ("add user bob account=none", "user bob: account none"),
        ("add user ann account=zoo", "exists already"),
        ("delete user", "name the user"),
        ("delete user name= account=zoo", "does not exist"),
    ];
    for (line, wanted) in cases {
        let said = run(&mut lab(), line).unwrap_err();
        assert!(said.contains(wanted), "{line}: {said}");
    }
}

#[test]
fn the_account_root_appears_above_all_others_once_it_is_needed() {
    let mut policy = lab();
    run(&mut policy, "add cluster real fairshare=9\nadd account root\nmodify account root set qos+=high").unwrap();
    assert!(!policy.accounts.contains_key("root"));
    run(&mut policy, "add user root account=root\nadd account late\nmodify cluster real set grpjobs=7").unwrap();
    policy.check().unwrap();
    assert!(["zoo", "art", "late"].iter().all(|name| policy.ancestors(name).nth(1) == Some("root")));
    assert_eq!((policy.default_account("root"), policy.accounts["root"].limits.running_jobs), (Some("root"), Some(7)));
}

#[test]
fn levels_and_flags_are_stored_and_settings_without_a_meaning_are_named() {
    let mut policy = lab();
    let lines =
        "modify user ann account=zoo set adminlevel=oper fairshare=1\nadd qos low set Flags=DenyOnLimit,NoDecay";
    run(&mut policy, lines).unwrap();
    assert_eq!((policy.users["ann"].admin_level, policy.qos["low"].deny_on_limit), (Some(AdminLevel::Operator), true));
    run(&mut policy, "modify qos low set flags-=denyonlimit\nmodify user set adminlevel=none qos=+low,-normal")
        .unwrap();
    assert_eq!((policy.users["ann"].admin_level, policy.qos["low"].deny_on_limit), (None, false));
    assert_eq!(["low", "normal"].map(|qos| policy.allows_qos("ann", Some("zoo"), qos)), [true, false]);

    let mut request = Request::read(&shlex::split("add user ben AdminLevel=Admin fairshare=parent").unwrap()).unwrap();
    let warnings = unstored::remove(&mut request, true);
    assert!(request.settings.is_empty() && warnings[0].contains("proffer user change"), "{warnings:?}");
}

fn loaded(policy: &Policy, text: &str, is_clean: bool) -> Result<Policy, String> {
    let mut policy = policy.clone();
    let done = load::File::read(text, false).and_then(|file| file.apply(&mut policy, is_clean));
    done.map(|()| policy).map_err(|failure| failure.to_string())
}

const SITE: &str = "\u{feff}# A site\r\n\r\nCluster - 'real':Fairshare=1:QOS='normal'\r\nParent - 'root'\r\n\
    User - 'root':DefaultAccount='root':AdminLevel='Administrator':Fairshare=1\r\n\
    Account - 'zoo':Description='Cats: all # kinds':Organization='x':Fairshare=3:GrpTRES=cpu=8,mem=2048\r\n\
    Parent - 'zoo'\r\nUser - 'ann':DefaultAccount='art':MaxWallDurationPerJob=90:QOS='+high'\r\n\
    account - art\r\nParent - art\r\nUser - ann:DefaultAccount=art:QOS='+high':MaxWallDurationPerJob=90:Fairshare=1\r\n\
    QOS - 'high':Priority=5:Flags='DenyOnLimit':Preempt='normal':MaxTRESPerUser=gres/gpu=2\r\n";

#[test]
fn a_dump_of_slurm_is_loaded_and_survives_another_dump() {
    let policy = loaded(&Policy::default(), SITE, false).unwrap();
    policy.check().unwrap();
    assert_eq!((policy.default_account("ann"), policy.ancestors("art").count()), (Some("art"), 3));
    assert_eq!(policy.accounts["zoo"].description, "Cats: all # kinds");
    assert_eq!(policy.users["ann"].limits.max_time, Some(Time(5400)));
    assert_eq!(loaded(&policy, SITE, false).as_ref(), Ok(&policy));
    assert_eq!(loaded(&Policy::default(), &dump::text(&policy), false).as_ref(), Ok(&policy));
    let mut more = policy.clone();
    run(&mut more, "add account late\nadd user ben account=late maxjobs=1").unwrap();
    assert_eq!(loaded(&more, SITE, true), Ok(policy));
    let mut plain = lab();
    run(&mut plain, "add qos open\nmod account root set qos+=open\nmod account art set maxwall=0:30 maxjobs=2")
        .unwrap();
    assert_eq!(loaded(&Policy::default(), &dump::text(&plain), false), Ok(plain));
}

#[test]
fn a_dump_keeps_an_empty_list_of_qos_and_limits_that_were_lowered_above() {
    let mut policy = lab();
    let lines = "mod user ann set qos=high\nmod user ann set qos-=high\nadd account cats parent=zoo maxjobs=9\nmod account zoo set maxjobs=2";
    run(&mut policy, lines).unwrap();
    let policy = loaded(&policy, &dump::text(&policy), true).unwrap();
    assert!(!policy.allows_qos("ann", Some("art"), "normal"));
    assert_eq!(policy.accounts["cats"].per_user.running_jobs, Some(2));
}

#[test]
fn a_load_names_the_line_of_each_mistake() {
    let cases = [
        ("Parent - nobody\nAccount - a", "line 1: account nobody does not exist"),
        ("Account - a:MaxJobs=many", "line 1: MaxJobs=many is invalid"),
        ("\nAccount - 'a", "line 2: a quote is not closed"),
        ("Team - a", "line 1: write Cluster, QOS, Parent, Account or User"),
        ("User - ann:MaxJobs=1\nAccount - a\nParent - a\nUser - ann", "line 4: the settings of ann differ from line 1"),
        ("# empty", "no accounts, users or QOS"),
    ];
    for (text, wanted) in cases {
        let said = loaded(&Policy::default(), text, false).unwrap_err();
        assert!(said.contains(wanted), "{text}: {said}");
    }
}

proptest::proptest! {
    #[test]
    fn a_damaged_dump_is_loaded_or_refused(at in 0..SITE.len(), inserted in "[-':=,+#\n é\"]{1,3}") {
        let (before, after) = SITE.split_at(SITE.floor_char_boundary(at));
        if let Err(said) = loaded(&Policy::default(), &[before, &inserted, after].concat(), false) {
            proptest::prop_assert!(said.contains("line ") || said.contains("DefaultQOS"), "{said}");
        }
    }
}
