//! The tokens of a test's cluster: the administrator's, and those with which roles join.
//!
//! Each client is given its credential, because tests with different clusters may share a process.

use crate::wait::until;
use access::token::{self, Token};
use anyhow::{Context, Result};
use nix::unistd::{Uid, User};
use proffer_client::{credentials::Credential, requests::Sender, tls::Expected};
use proffer_proto::v1::{
    AccountChange, CreateTokenRequest, UserRequest, WhoAmIRequest, access_service_client::AccessServiceClient,
};
use reqwest::{Method, RequestBuilder, redirect::Policy};
use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};
use tonic::transport::Channel;

/// The name of the first administrator.
const ADMINISTRATOR: &str = "admin";

/// How to authenticate to each server that this process has started, by address.
static BY_ADDRESS: Mutex<BTreeMap<String, Auth>> = Mutex::new(BTreeMap::new());

/// How to authenticate to one cluster. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub enum Auth {
    /// It is not secured, and only this machine reaches it.
    #[default]
    Open,
    /// Its roles run with `--insecure`.
    Insecure,
    Secured(Arc<Tokens>),
}

/// The tokens of a secured cluster.
#[derive(Debug)]
pub struct Tokens {
    pub administrator: Token,
    /// The certificates of its authorities, as PEM.
    pub authorities: String,
    /// The address of its first master.
    pub master: String,
    joining: BTreeMap<Role, Token>,
}

/// As what a server joins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A standby master.
    Master,
    Agent,
    /// marathon-lite or the batch framework.
    Framework,
    /// haproxy-gen as a load balancer.
    Balancer,
    /// The name server or a proxy for stable addresses.
    Observer,
}

/// An HTTP client of a cluster's servers. It follows no redirects.
#[derive(Debug, Clone)]
pub struct Http {
    sender: Sender,
    credential: Option<Credential>,
}

impl Auth {
    /// Waits until the master at this address, which works in this directory, has secured its cluster.
    pub async fn founded(master: &str, directory: &Path) -> Result<Self> {
        let file = directory.join("security/administrator.token");
        let (administrator, mut client, standing) = until("the master has secured its cluster", || async {
            let token: Token = std::fs::read_to_string(&file).ok()?.parse().ok()?;
            let channel = proffer_client::channel::to_master(master, &credential_of(&token)).await.ok()?;
            let mut client = AccessServiceClient::new(channel);
            let standing = client.who_am_i(WhoAmIRequest {}).await.ok()?.into_inner().standing?;
            Some((token, client, standing))
        })
        .await?;
        let mut joining = BTreeMap::new();
        for role in [Role::Master, Role::Agent, Role::Framework, Role::Balancer, Role::Observer] {
            let created = client.create_token(role.request()).await.context("create a token")?;
            joining.insert(role, created.into_inner().token.parse()?);
        }
        let tokens = Tokens { administrator, authorities: standing.authorities, master: master.to_owned(), joining };
        let auth = Self::Secured(Arc::new(tokens));
        // An agent that is not root cannot run tasks as nobody.
        if !Uid::effective().is_root() {
            auth.change_administrator(AccountChange { unix_user: own_user()?, ..AccountChange::default() }).await?;
        }
        Ok(auth)
    }

    /// That of the server at this address. It is open unless another one was noted.
    #[must_use]
    pub fn at(address: &str) -> Self {
        BY_ADDRESS.lock().unwrap_or_else(PoisonError::into_inner).get(address).cloned().unwrap_or_default()
    }

    /// Notes that this applies to the server at this address.
    pub fn note(&self, address: &str) {
        BY_ADDRESS.lock().unwrap_or_else(PoisonError::into_inner).insert(address.to_owned(), self.clone());
    }

    /// None: the cluster is not secured.
    #[must_use]
    pub fn tokens(&self) -> Option<&Tokens> {
        match self {
            Self::Open | Self::Insecure => None,
            Self::Secured(tokens) => Some(tokens),
        }
    }

    /// The token with which a role joins. None: the cluster is not secured.
    #[must_use]
    pub fn joining(&self, role: Role) -> Option<&Token> {
        self.tokens()?.joining.get(&role)
    }

    /// The flags with which a role becomes a part of the cluster.
    #[must_use]
    pub fn flags(&self, role: Role) -> Vec<String> {
        match self.joining(role) {
            Some(token) => vec!["--join".to_owned(), token.reveal()],
            None if matches!(self, Self::Insecure) => vec!["--insecure".to_owned()],
            None => Vec::new(),
        }
    }

    /// The variable with which commands and programs of the SDK get in.
    #[must_use]
    pub fn environment(&self) -> [(&'static str, String); 1] {
        [(token::VARIABLE, self.tokens().map_or_else(|| "none".to_owned(), |tokens| tokens.administrator.reveal()))]
    }

    /// The administrator's credential, or one with which a client uses no TLS.
    #[must_use]
    pub fn credential(&self) -> Credential {
        let none = || Credential::of_keyring(Arc::default(), "without a credential");
        self.tokens().map_or_else(none, |tokens| credential_of(&tokens.administrator))
    }

    /// A connection to the master at this address.
    pub async fn channel(&self, master: &str) -> Result<Channel> {
        // Without pings: tests have masters stand still, and cut their links.
        let endpoint = Channel::from_shared(format!("http://{master}")).context("address of the master")?;
        match self {
            Self::Secured(_) => Ok(proffer_client::channel::lazy_to_master(&endpoint, Some(self.credential()))),
            Self::Open | Self::Insecure => endpoint.connect().await.context("connect to the master"),
        }
    }

    /// An HTTP client with connections of its own.
    #[must_use]
    pub fn http(&self) -> Http {
        let sender = Sender::new(|| reqwest::Client::builder().redirect(Policy::none())).expecting(Expected::Anybody);
        Http { sender, credential: self.tokens().map(|_| self.credential()) }
    }

    /// Changes the administrator's account, if the cluster is secured. Its first master has to lead.
    pub async fn change_administrator(&self, change: AccountChange) -> Result<()> {
        let Some(tokens) = self.tokens() else { return Ok(()) };
        let request = UserRequest { name: ADMINISTRATOR.to_owned(), account: Some(change), ..UserRequest::default() };
        let mut client = AccessServiceClient::new(self.channel(&tokens.master).await?);
        client.change_user(request).await.context("change the administrator").map(drop)
    }
}

impl Role {
    fn request(self) -> CreateTokenRequest {
        let (kind, granted) = match self {
            Self::Master => ("master", None),
            Self::Agent => ("agent", None),
            Self::Framework => ("service", None),
            Self::Balancer => ("service", Some("view,tls-keys")),
            Self::Observer => ("service", Some("view")),
        };
        let account = granted.map(|granted| AccountChange { granted: granted.to_owned(), ..AccountChange::default() });
        CreateTokenRequest { kind: kind.to_owned(), account, ..CreateTokenRequest::default() }
    }
}

impl Http {
    /// A request to the server at this address: with TLS and the administrator's token, if the cluster is secured.
    pub fn request(&self, method: &Method, address: &str, path: &str) -> Result<RequestBuilder> {
        let url = format!("http://{address}{path}").parse().context("make a URL")?;
        Ok(self.sender.request(self.credential.as_ref(), method, &url)?)
    }

    /// The same for GET.
    pub fn get(&self, address: &str, path: &str) -> Result<RequestBuilder> {
        self.request(&Method::GET, address, path)
    }
}

/// What a master needs in its environment so that the administrator's login is stored below this directory.
#[must_use]
pub fn logins_below(directory: &Path) -> (String, String) {
    ("XDG_CONFIG_HOME".to_owned(), directory.join("config").display().to_string())
}

/// The name of the Unix user who runs the test.
pub fn own_user() -> Result<String> {
    Ok(User::from_uid(Uid::effective())?.context("the user of the test has no name")?.name)
}

fn credential_of(token: &Token) -> Credential {
    Credential::of_token(token.clone(), "with the administrator's token")
}
