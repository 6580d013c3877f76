//! Tells the leading master about this server and its problems.

use crate::source::SourceOptions;
use haproxy_gen_core::problems::{Findings, Problems, Reporter};
use membership::Member;
use proffer_framework::operator::v1::Announcement;
use proffer_server::shutdown::CancellationToken;
use proto_types::{problem::Problem, time::Wall};
use std::{net::SocketAddr, path::Path, time::Duration};
use tokio::sync::watch;

/// The most problems that an announcement may contain.
const PROBLEMS_MAX: usize = 200;

#[derive(Debug)]
pub struct Announcer {
    problems: Problems,
    announcements: watch::Sender<Announcement>,
}

/// Describes a server whose pages listen at `listen`.
pub fn reporter(role: &'static str, listen: SocketAddr, source: &SourceOptions, directory: &Path) -> Reporter {
    let outward =
        listen.ip().is_unspecified().then(|| proffer_client::own_address::outward_address(listen.ip())).flatten();
    Reporter {
        role,
        address: SocketAddr::new(outward.unwrap_or(listen.ip()), listen.port()).to_string(),
        source: source.marathon.iter().map(ToString::to_string).collect::<Vec<_>>().join(","),
        directory: directory.display().to_string(),
    }
}

impl Announcer {
    /// Announces the server until `stop`, if `member` knows a master.
    pub fn start(reporter: Reporter, member: &Member, stop: &CancellationToken) -> Self {
        let (announcements, announced) = watch::channel(Announcement {
            role: reporter.role.to_owned(),
            address: reporter.address.clone(),
            url: format!("{}://{}", member.scheme(), reporter.address),
            ..Announcement::default()
        });
        member.announce(announced, stop);
        Self { problems: Problems::new(reporter), announcements }
    }

    /// Announces nothing, and gives the problems to the receiver instead.
    #[must_use]
    pub fn local(role: &'static str, directory: &Path) -> (Self, watch::Receiver<Announcement>) {
        let address = "of the agent".to_owned();
        let directory = directory.display().to_string();
        let (announcements, announced) = watch::channel(Announcement::default());
        let problems = Problems::new(Reporter { role, address, source: String::new(), directory });
        (Self { problems, announcements }, announced)
    }

    /// The current problems. The master receives them if they have changed.
    pub fn update(&mut self, findings: Findings<'_>) -> Vec<Problem> {
        let problems = self.problems.update(findings, Wall(proffer_client::datetime::now()));
        let announced: Vec<_> = problems.iter().take(PROBLEMS_MAX).cloned().map(Into::into).collect();
        self.announcements.send_if_modified(|announcement| {
            let is_news = announcement.problems != announced;
            announcement.problems = announced;
            is_news
        });
        problems
    }

    /// Announces that the server is stuck if the future still exists after `limit`. The next update withdraws that.
    pub(crate) fn warn_after(&self, limit: Duration) -> impl Future<Output = ()> + use<> {
        let problem = self.problems.stuck(Wall(proffer_client::datetime::now()), limit);
        let announcements = self.announcements.clone();
        async move {
            tokio::time::sleep(limit).await;
            announcements.send_modify(|announcement| {
                announcement.problems.truncate(PROBLEMS_MAX - 1);
                announcement.problems.push(problem.into());
            });
            std::future::pending().await
        }
    }
}
