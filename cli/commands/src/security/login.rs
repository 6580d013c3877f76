//! `proffer login`, `logout` and `whoami`.

use super::{call, overview, token::withdraw::list_valid};
use crate::{
    master_option::{self, MasterOption},
    output::{self, Listed, Output},
    usage,
};
use access::token::{self, Token};
use anyhow::{Context, Result};
use clap::Args;
use nix::sys::termios::{self, LocalFlags, SetArg};
use proffer_client::credentials::{
    Credential,
    logins::{self, Addresses, Login},
};
use proffer_framework::{
    MasterAddress,
    operator::{Operator, v1},
};
use std::{
    io::{self, IsTerminal, Read},
    path::{Path, PathBuf},
    process::ExitCode,
    sync::LazyLock,
};

/// The port of a master if an address names none.
const MASTER_PORT: u16 = 5050;

/// The addresses of the user's latest login, which are the defaults of all client commands.
pub static LOGIN: LazyLock<Addresses> = LazyLock::new(logins::addresses);

/// What `login` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Address of a master: HOST, HOST:PORT or https://HOST:PORT.
    #[arg(value_name = "URL")]
    url: String,
    /// The token. Default: ask for it, or read it from standard input.
    #[arg(long, env = token::VARIABLE, hide_env_values = true, value_name = "TOKEN")]
    token: Option<String>,
    /// Log in as the administrator with a new token. DIR is a master's directory, whose certificate proves your identity.
    #[arg(long, value_name = "DIR")]
    as_master: Option<PathBuf>,
    /// Address of marathon-lite for later commands. Default: ask the masters.
    #[arg(long, value_name = "ADDRESSES")]
    marathon: Option<String>,
    /// Address of the batch framework for later commands. Default: ask the masters.
    #[arg(long, value_name = "ADDRESSES")]
    batch: Option<String>,
}

/// What `whoami` takes.
#[derive(Debug, Args)]
pub(crate) struct WhoAmI {
    #[command(flatten)]
    master: MasterOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) async fn login(options: Options) -> Result<ExitCode> {
    let masters = masters(&options.url)?;
    let token = match &options.as_master {
        Some(directory) => of_administrator(directory, Operator::of(masters.clone())).await?,
        None => options
            .token
            .filter(|token| !token.is_empty())
            .map_or_else(ask, Ok)?
            .parse::<Token>()
            .map_err(|error| usage(error.to_string()))?,
    };
    let credential = Credential::of_token(token.clone(), "with the token that you gave");
    let mut operator = master_option::operator(masters.clone()).with_credential(credential);
    let answer = call!(operator, who_am_i, v1::WhoAmIRequest {})?;
    // Masters of earlier releases do not list the frameworks' instances.
    let frameworks = if operator.discovery().masters().is_empty() { operator.frameworks().await? } else { Vec::new() };
    let mut known: Vec<String> =
        masters.iter().filter(|master| !master.is_elected()).map(ToString::to_string).collect();
    known.extend(answer.masters.into_iter().filter(|master| !known.contains(master)).collect::<Vec<_>>());
    let addresses = Addresses {
        master: known.join(","),
        marathon: options.marathon.unwrap_or_else(|| address_of(&frameworks, "marathon")),
        batch: options.batch.unwrap_or_else(|| address_of(&frameworks, "batch")),
    };
    // The authorities may have been replaced since the token was made.
    let fingerprints = answer.standing.unwrap_or_default().fingerprints;
    logins::remove(&token.fingerprints).context("cannot remove the earlier login")?;
    let path = Login { token: Token { fingerprints, ..token }, addresses }.save().context("cannot store the login")?;
    let identity = answer.identity.unwrap_or_default();
    let may = if identity.permissions.is_empty() { "none" } else { &identity.permissions };
    output::text(&format!(
        "logged in as {}, with the permissions: {may}; stored in {}",
        identity.principal,
        path.display()
    ))?;
    Ok(ExitCode::SUCCESS)
}

fn masters(url: &str) -> Result<Vec<MasterAddress>> {
    let with_port = || MasterAddress::list(&format!("{}:{MASTER_PORT}", url.trim().trim_end_matches('/')));
    let masters = MasterAddress::list(url).or_else(|error| with_port().map_err(|_| error))?;
    if masters.is_empty() {
        Err(usage("URL: give a master's address, such as https://10.0.0.5:5050"))
    } else {
        Ok(masters)
    }
}

/// Users will show their tokens there, so only services count.
fn address_of(frameworks: &[v1::FrameworkRecord], name: &str) -> String {
    let services =
        frameworks.iter().filter(|one| !one.removed && access::Kind::of(&one.principal) == access::Kind::Service);
    let named = services.filter_map(|one| one.info.as_ref()).find(|info| info.name == name);
    named.and_then(|info| info.webui_url.split_once("://")).map(|(_, address)| address.to_owned()).unwrap_or_default()
}

async fn of_administrator(directory: &Path, operator: Operator) -> Result<Token> {
    let credential = proffer_client::credentials::role_files::credential_in(directory)?;
    let credential = credential.ok_or_else(|| {
        let path = directory.display();
        usage(format!(
            "--as-master: {path} contains no master certificate; if that master is still starting, try again"
        ))
    })?;
    let mut operator = operator.with_credential(credential);
    let users = overview(&mut operator, false).await?.users;
    let administrator =
        users.into_iter().find(|user| user.permissions == "administrator").context("there is no administrator")?;
    let name = access::Kind::split(&administrator.principal).1.to_owned();
    if let Some(command) = list_valid(&mut operator, |token| token.kind == "user" && token.name == name).await? {
        eprintln!("If somebody else may have these earlier tokens of the administrator, run `{command}`");
    }
    let label = "login --as-master".to_owned();
    let request = v1::CreateTokenRequest { kind: "user".to_owned(), name, label, ..v1::CreateTokenRequest::default() };
    Ok(call!(operator, create_token, request)?.token.parse()?)
}

/// Reads a token from standard input. A terminal does not show it.
fn ask() -> Result<String> {
    let input = io::stdin();
    let mut text = String::new();
    let mut limited = input.lock().take(4 * token::BYTES_MAX as u64);
    if !input.is_terminal() {
        limited.read_to_string(&mut text).map_err(|error| usage(format!("standard input has no token: {error}")))?;
        return Ok(text);
    }
    let before = termios::tcgetattr(&input)?;
    let mut hidden = before.clone();
    // Ctrl-C ends the line like Enter, so that the terminal is always set back.
    hidden.local_flags.remove(LocalFlags::ECHO | LocalFlags::ISIG | LocalFlags::ICANON);
    termios::tcsetattr(&input, SetArg::TCSANOW, &hidden)?;
    eprint!("Token: ");
    let typed: Vec<u8> =
        limited.bytes().map_while(Result::ok).take_while(|byte| !b"\n\r\x03\x04".contains(byte)).collect();
    termios::tcsetattr(&input, SetArg::TCSANOW, &before)?;
    eprintln!();
    Ok(String::from_utf8_lossy(&typed).into_owned())
}

pub(crate) fn logout() -> Result<ExitCode> {
    let Some(latest) = logins::all().into_iter().next() else {
        output::text("you are not logged in")?;
        return Ok(ExitCode::SUCCESS);
    };
    logins::remove(&latest.token.fingerprints).context("cannot remove the login")?;
    let cluster = if latest.addresses.master.is_empty() { "this machine" } else { &latest.addresses.master };
    output::text(&format!("logged out of {cluster}; the token stays valid until `proffer token withdraw`"))?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn who_am_i(options: WhoAmI) -> Result<ExitCode> {
    let identity = call!(options.master.operator(), who_am_i, v1::WhoAmIRequest {})?.identity.unwrap_or_default();
    if options.json {
        Output::new(true).value(&identity.json())?
    } else {
        Output::new(false).list(&[identity])?
    }
    Ok(ExitCode::SUCCESS)
}
