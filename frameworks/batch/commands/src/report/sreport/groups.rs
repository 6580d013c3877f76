//! Groups the sums of a period into the lines of a report.

use super::request::{Report, Request};
use batch_api::{accounting::UsageSum, policy::Policy};
use std::collections::BTreeMap;

/// The top of the tree of accounts. Jobs without an account count directly for it.
const ROOT: &str = "root";

/// The sums of a report's lines, in their order. The line of an account has no user. `amount` ranks them.
pub(super) fn of(request: &Request, policy: &Policy, sums: &[UsageSum], amount: fn(&UsageSum) -> f64) -> Vec<UsageSum> {
    let is_wanted = |sum: &&UsageSum| {
        (request.users.is_empty() || request.users.contains(&sum.user))
            && (request.partitions.is_empty() || request.partitions.contains(&sum.partition))
            && (request.accounts.is_empty() || path(policy, sum).iter().any(|name| request.accounts.contains(*name)))
    };
    let named = |sum: &UsageSum| UsageSum { account: account(sum).to_owned(), ..sum.clone() };
    let sums: Vec<UsageSum> = sums.iter().filter(is_wanted).map(named).collect();
    let mut lines: Vec<UsageSum> = UsageSum::by(&sums, |sum| (&sum.user, &sum.account)).into_values().collect();
    match request.report {
        Report::Utilization => return vec![UsageSum::by(&lines, |_| ()).into_values().next().unwrap_or_default()],
        Report::AccountsByUser => return tree(request, policy, &lines),
        Report::TopUsers if request.is_grouped => {
            let by_user = lines.chunk_by(|one, next| one.user == next.user).filter_map(|own| {
                let account = own.iter().map(|sum| sum.account.as_str()).collect::<Vec<_>>().join(", ");
                Some(UsageSum { account, ..UsageSum::by(own, |_| ()).into_values().next()? })
            });
            lines = by_user.collect();
        }
        Report::TopUsers | Report::UsersByAccount => {}
    }
    lines.sort_by(|one, other| amount(other).total_cmp(&amount(one)));
    if request.report == Report::TopUsers {
        lines.truncate(request.top_count);
    }
    lines
}

fn account(sum: &UsageSum) -> &str {
    if sum.account.is_empty() { ROOT } else { &sum.account }
}

/// The accounts from the root down to that of a sum, by the current policy.
fn path<'a>(policy: &'a Policy, sum: &'a UsageSum) -> Vec<&'a str> {
    let mut path = vec![account(sum)];
    path.extend(policy.ancestors(account(sum)).skip(1));
    path.retain(|name| *name != ROOT);
    path.push(ROOT);
    path.reverse();
    path
}

/// Each account with the usage of all below it, then its users, then its children.
fn tree(request: &Request, policy: &Policy, sums: &[UsageSum]) -> Vec<UsageSum> {
    let mut lines = BTreeMap::<(Vec<&str>, &str), UsageSum>::new();
    for sum in sums {
        let path = path(policy, sum);
        let top = path.iter().position(|name| request.accounts.contains(*name)).unwrap_or(0);
        // With only some of its users, the line of an account would be wrong.
        let accounts = (top..path.len()).filter(|_| request.users.is_empty()).map(|depth| (depth, ""));
        for (depth, user) in accounts.chain([(path.len() - 1, sum.user.as_str())]) {
            let indent = if request.is_tree { depth - top + usize::from(!user.is_empty()) } else { 0 };
            let account = format!("{:indent$}{}", "", path[depth]);
            let empty = UsageSum { user: user.to_owned(), account, ..UsageSum::default() };
            lines.entry((path[..=depth].to_vec(), user)).or_insert(empty).add(sum);
        }
    }
    lines.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::policy::Account;

    fn report(line: &str) -> Vec<String> {
        let mut policy = Policy::default();
        policy.accounts.insert("science".to_owned(), Account::default());
        policy
            .accounts
            .insert("physics".to_owned(), Account { parent: Some("science".to_owned()), ..Account::default() });
        let sums = [("ann", "physics", 1.0), ("ann", "physics", 2.0), ("ann", "science", 4.0), ("bob", "", 5.0)].map(
            |(user, account, cpu_seconds)| UsageSum {
                user: user.to_owned(),
                account: account.to_owned(),
                cpu_seconds,
                ..UsageSum::default()
            },
        );
        let request = Request::parse(&line.split(' ').map(str::to_owned).collect::<Vec<_>>(), 0).unwrap();
        let lines = of(&request, &policy, &sums, |sum| sum.cpu_seconds);
        lines.iter().map(|sum| format!("{}|{}|{}", sum.account, sum.user, sum.cpu_seconds)).collect()
    }

    #[test]
    fn an_account_includes_the_usage_of_its_children() {
        let all = ["root||12", " root|bob|5", " science||7", "  science|ann|4", "  physics||3", "   physics|ann|3"];
        assert_eq!(report("cluster account tree"), all);
        assert_eq!(
            report("cluster account accounts=science"),
            ["science||7", "science|ann|4", "physics||3", "physics|ann|3"]
        );
        assert_eq!(report("cluster account users=bob"), ["root|bob|5"]);
    }

    #[test]
    fn the_top_users_are_ranked_by_account_or_as_a_whole() {
        assert_eq!(report("user top topcount=2"), ["root|bob|5", "science|ann|4"]);
        assert_eq!(report("user top group"), ["physics, science|ann|7", "root|bob|5"]);
    }
}
