//! The output of `proffer generate`.

use crate::manual::{
    markdown::check_generated,
    program::{isolated, output},
};
use access::token::{FINGERPRINT_DIGITS, PREFIX, SECRET_DIGITS};
use anyhow::{Context, Result};
use std::{collections::BTreeSet, fs};

const ROLES: [&str; 9] =
    ["control", "master", "agent", "marathon", "batch", "docker", "haproxy-gen", "dns", "login-node"];

fn generate(arguments: &[&str]) -> Result<String> {
    output(isolated(&["generate"])?.args(arguments))
}

/// A well-formed token that no cluster knows.
fn token(kind: &str) -> String {
    format!("{PREFIX}{kind}.{}.{}", "1".repeat(FINGERPRINT_DIGITS), "2".repeat(SECRET_DIGITS))
}

#[test]
fn the_reference_of_commands_is_up_to_date() -> Result<()> {
    check_generated("docs/reference/commands.md", &generate(&["reference"])?)
}

#[test]
fn variables_logins_and_the_terminal_do_not_change_the_reference() -> Result<()> {
    let home = harness::directory("files")?;
    let logins = home.path().join(".config/proffer/logins");
    fs::create_dir_all(&logins)?;
    let login = format!("token = {:?}\nmaster = \"login.invalid:1\"\nmarathon = \"\"\nbatch = \"\"\n", token("user"));
    fs::write(logins.join("cluster.toml"), login)?;
    let run = |arguments: &[&str]| {
        let variables =
            [("PROFFER_AGENT_DIR", ""), ("PROFFER_LOG", "trace"), ("COLUMNS", "40"), ("CLICOLOR_FORCE", "1")];
        output(isolated(arguments)?.envs(variables).env("HOME", home.path()))
    };
    assert!(run(&["help", "agents"])?.contains("login.invalid"), "the login changes the defaults of other commands");
    assert!(run(&["generate", "reference"])? == generate(&["reference"])?);
    Ok(())
}

#[test]
fn each_visible_command_has_a_man_page() -> Result<()> {
    let home = harness::directory("files")?;
    let directory = home.path().join("man/man1");
    output(isolated(&["generate", "man"])?.arg(&directory))?;
    let names = fs::read_dir(&directory)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let names = names.collect::<Result<BTreeSet<_>>>()?;
    let help = output(&mut isolated(&["help"])?)?;
    let listed = help.lines().take_while(|line| *line != "Options:");
    let listed: Vec<_> = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert!(listed.contains(&"demo") && listed.contains(&"generate"), "{help}");
    for command in listed.into_iter().chain(["agents", "app-list", "agent-drain"]) {
        assert!(names.contains(&format!("proffer-{command}.1")), "{command}");
    }
    assert!(names.contains("proffer.1") && !names.contains("proffer-executor.1") && !names.contains("proffer-help.1"));
    let master = fs::read_to_string(directory.join("proffer-master.1"))?;
    assert!(master.starts_with(".TH PROFFER\\-MASTER 1 "), "{master}");
    assert!(master.contains(".TP\n\\fB\\-\\-listen <ADDRESS>\\fR\n"), "{master}");
    assert!(master.contains("Default: 127.0.0.1:5050\n.br\nVariable: PROFFER_MASTER_LISTEN\n"), "{master}");

    let failed = isolated(&["generate", "man"])?.arg(directory.join("proffer.1")).output()?;
    assert_eq!(failed.status.code(), Some(1));
    assert!(String::from_utf8(failed.stderr)?.contains("cannot create"));
    Ok(())
}

#[test]
fn example_configurations_have_every_setting_and_are_accepted() -> Result<()> {
    let home = harness::directory("files")?;
    let file = home.path().join("settings.toml");
    // The role checks the file's values before it comes to --help, which keeps it from starting. Variables would hide
    // the file's settings.
    let load = |role: &str, settings: &str| {
        fs::write(&file, settings)?;
        output(isolated(&[role, "--config"])?.arg(&file).arg("--help").env_clear())
    };
    assert!(load("master", "ping-misses = \"many\"").is_err() && load("master", "pings = 1").is_err());
    for role in ROLES {
        let example = generate(&["config", role])?;
        assert!(example.lines().all(|line| line.is_empty() || line.starts_with('#')), "{example}");
        let settings = example.lines().filter_map(|line| line.strip_prefix('#')).filter(|line| !line.starts_with(' '));
        let settings: Vec<&str> = settings.collect();
        // Only the reader can supply a token.
        let all = settings.join("\n").replace("\"TOKEN\"", &format!("{:?}", token("agent")));
        let help = load(role, &all).with_context(|| format!("{role}:\n{all}"))?;
        let flags = help.lines().filter_map(|line| line.strip_prefix("      --")?.split(' ').next());
        let flags: BTreeSet<&str> =
            flags.filter(|flag| !["config", "once", "dry-run", "check"].contains(flag)).collect();
        let names: BTreeSet<&str> = settings.iter().filter_map(|setting| setting.split(' ').next()).collect();
        assert_eq!(names, flags, "{role}");
    }
    assert!(generate(&["config", "master"])?.contains("\n#listen = \"127.0.0.1:5050\"\n"));
    assert_eq!(isolated(&["generate", "config", "executor"])?.output()?.status.code(), Some(2));
    Ok(())
}
