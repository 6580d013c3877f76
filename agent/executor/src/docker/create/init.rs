//! Gives a container an init process. The kernel ignores unhandled signals for the first process, so a shell or `sleep`
//! would not stop on request. The engine's init process passes signals on, and reaps orphans.

use crate::docker::last_output;
use bollard::models::{ContainerCreateBody, ImageConfig};
use std::path::Path;

/// Programs that do this themselves. Some of them refuse to run as any other process than the first.
const INITS: [&str; 12] = [
    "init",
    "systemd",
    "tini",
    "tini-static",
    "docker-init",
    "dumb-init",
    "catatonit",
    "s6-svscan",
    "my_init",
    "runit-init",
    "openrc-init",
    "pid1",
];

/// Asks the engine for an init process, unless the task says otherwise or the image brings one. With another process
/// namespace than its own, a container has no first process.
pub(crate) fn add_init(body: &mut ContainerCreateBody, image: &ImageConfig) {
    let own = program(body, image).is_some_and(|program| {
        Path::new(program).file_name().and_then(|name| name.to_str()).is_some_and(|name| INITS.contains(&name))
    });
    let host = body.host_config.get_or_insert_default();
    if host.init.is_none() && host.pid_mode.is_none() && !own {
        host.init = Some(true);
    }
}

/// The program that the container would run first.
fn program<'a>(body: &'a ContainerCreateBody, image: &'a ImageConfig) -> Option<&'a String> {
    let first = |words: &'a Option<Vec<String>>| words.iter().flatten().next();
    // With another entrypoint, the image's command is not used.
    let command = || first(&body.cmd).or_else(|| first(&image.cmd).filter(|_| body.entrypoint.is_none()));
    first(&body.entrypoint).or_else(|| first(&image.entrypoint).filter(|_| body.entrypoint.is_none())).or_else(command)
}

/// The last message of an init process that could not start the program: the program's name and the reason. Its exit
/// code is then 126 or 127.
pub(crate) fn not_started(sandbox: &Path) -> Option<(String, String)> {
    init_error(&last_output::tail(sandbox, "stderr")?)
}

/// `[FATAL tini (7)] exec /no/such failed: No such file or directory`
fn init_error(said: &str) -> Option<(String, String)> {
    let (_, init_error) = said.lines().next_back()?.strip_prefix("[FATAL tini (")?.split_once(")] exec ")?;
    let (program, reason) = init_error.rsplit_once(" failed: ")?;
    Some((program.to_owned(), reason.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use bollard::models::HostConfig;

    fn words(text: &str) -> Option<Vec<String>> {
        (!text.is_empty()).then(|| text.split(' ').map(str::to_owned).collect())
    }

    /// Whether there is an init process for these entrypoints and commands of a task and its image.
    fn init(own: [&str; 2], of_image: [&str; 2], host: HostConfig) -> Option<bool> {
        let [entrypoint, cmd] = own.map(words);
        let mut body = ContainerCreateBody { entrypoint, cmd, host_config: Some(host), ..Default::default() };
        let [entrypoint, cmd] = of_image.map(words);
        add_init(&mut body, &ImageConfig { entrypoint, cmd, ..Default::default() });
        body.host_config.unwrap_or_default().init
    }

    #[test]
    fn containers_have_an_init_process_unless_they_bring_one() {
        let usual = HostConfig::default;
        assert_eq!(init(["", "sh -c sleep"], ["", "bash"], usual()), Some(true));
        assert_eq!(init(["", ""], ["", "nginx -g"], usual()), Some(true));
        for own in ["/init", "/sbin/init", "/lib/systemd/systemd", "/usr/bin/tini -- app", "dumb-init app"] {
            assert_eq!(init(["", ""], [own, "more"], usual()), None, "{own}");
            assert_eq!(init(["", ""], ["", own], usual()), None, "{own}");
            assert_eq!(init([own, ""], ["", ""], usual()), None, "{own}");
        }
        assert_eq!(init(["/bin/app", ""], ["/init", "/init"], usual()), Some(true));
        assert_eq!(init(["", "a"], ["", ""], HostConfig { init: Some(false), ..usual() }), Some(false));
        assert_eq!(init(["", "a"], ["", ""], HostConfig { pid_mode: Some("host".to_owned()), ..usual() }), None);
    }

    #[test]
    fn an_init_process_says_what_it_cannot_start() {
        let said = "warning\n[FATAL tini (7)] exec /no such failed: No such file or directory\n";
        let expected = ("/no such".to_owned(), "No such file or directory".to_owned());
        assert_eq!(init_error(said), Some(expected));
        assert_eq!(init_error("sh: x: not found\n"), None);
        assert_eq!(init_error(""), None);
    }
}
