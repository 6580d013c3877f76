//! Docker's `config.json`, read as `docker pull` reads it.

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use bollard::auth::DockerCredentials;
use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential_from_reader};
use serde_json::{Map, Value, json};

/// The name under which Docker keeps the login for its own registry.
pub(crate) const DOCKER_HUB: &str = "https://index.docker.io/v1/";

type Object = Map<String, Value>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("it is not valid JSON")]
    Json(#[from] serde_json::Error),
    #[error("it is not in the format of Docker's config.json")]
    Format,
    #[error("its field \"auth\" is not USER:PASSWORD in base64")]
    Auth,
    #[error("docker-credential-{name}: {}", .cause.to_string().trim_end())]
    Helper { name: String, cause: CredentialRetrievalError },
}

#[derive(Debug)]
pub(crate) struct Logins(Object);

impl Logins {
    /// Like Docker, this accepts an empty file and ignores what follows the first value.
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let mut values = serde_json::Deserializer::from_str(text.trim_start_matches('\u{feff}')).into_iter::<Value>();
        match values.next().transpose()? {
            None | Some(Value::Null) => Ok(Self(Object::new())),
            Some(Value::Object(file)) => Ok(Self(file)),
            Some(_) => Err(Error::Format),
        }
    }

    /// The login that the file itself contains for a registry. No program is run.
    pub(crate) fn stored(&self, server: &str) -> Result<Option<DockerCredentials>, Error> {
        // In the older `.dockercfg`, the registries stand alone.
        let registries = field(&self.0, "auths").and_then(Value::as_object).unwrap_or(&self.0);
        for entry in entries(registries, server).filter_map(|(_, entry)| entry.as_object()) {
            if let Some(login) = login(entry)? {
                return Ok(Some(login));
            }
        }
        Ok(None)
    }

    /// The login that the file's credential helper knows, or else the stored one.
    pub(crate) fn of_helper_or_stored(&self, server: &str) -> Result<Option<DockerCredentials>, Error> {
        let helpers = field(&self.0, "credHelpers").and_then(Value::as_object);
        let helper = match helpers.and_then(|helpers| entries(helpers, server).next()) {
            // An empty name exempts the registry from the general helper.
            Some((_, name)) => name.as_str().filter(|name| !name.is_empty()).map(str::to_owned),
            None => text(&self.0, "credsStore"),
        };
        match helper.map_or(Ok(None), |helper| ask(&helper, server)) {
            Ok(Some(login)) => Ok(Some(login)),
            Ok(None) => self.stored(server),
            Err(why) => self.stored(server)?.map(Some).ok_or(why),
        }
    }
}

/// The entries for a registry, the one with exactly its name first.
fn entries<'a>(all: &'a Object, server: &'a str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    let alike = all.iter().filter(move |(name, _)| host(name).eq_ignore_ascii_case(host(server)));
    all.get_key_value(server).into_iter().chain(alike)
}

/// A registry's name without scheme and path.
fn host(name: &str) -> &str {
    let name = name.split_once("://").map_or(name, |(_, rest)| rest);
    match name.split_once('/').map_or(name, |(host, _)| host) {
        "docker.io" | "registry-1.docker.io" => "index.docker.io",
        host => host,
    }
}

/// Docker ignores the case of field names.
fn field<'a>(object: &'a Object, name: &str) -> Option<&'a Value> {
    object.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

fn text(object: &Object, name: &str) -> Option<String> {
    field(object, name)?.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

fn login(entry: &Object) -> Result<Option<DockerCredentials>, Error> {
    let (username, password) = match text(entry, "auth") {
        Some(auth) => decode(&auth).ok_or(Error::Auth).map(Some)?.unzip(),
        None => (text(entry, "username"), text(entry, "password")),
    };
    let identitytoken = text(entry, "identitytoken");
    let registrytoken = text(entry, "registrytoken");
    let is_complete = password.is_some() || identitytoken.is_some() || registrytoken.is_some();
    let login = DockerCredentials { username, password, identitytoken, registrytoken, ..DockerCredentials::default() };
    Ok(is_complete.then_some(login))
}

/// `base64` wraps long lines, and `echo` adds a line feed to the password.
fn decode(auth: &str) -> Option<(String, String)> {
    let bytes = STANDARD_NO_PAD.decode(auth.replace(['\r', '\n', ' ', '='], "")).ok()?;
    let both = String::from_utf8_lossy(&bytes);
    let (user, password) = both.split_once(':')?;
    Some((user.to_owned(), password.trim_end_matches(['\0', '\r', '\n']).to_owned()))
}

fn ask(helper: &str, server: &str) -> Result<Option<DockerCredentials>, Error> {
    let file = json!({"credsStore": helper}).to_string();
    let none = DockerCredentials::default();
    match get_credential_from_reader(file.as_bytes(), server) {
        Ok(DockerCredential::IdentityToken(token)) => {
            Ok(Some(DockerCredentials { identitytoken: Some(token), ..none }))
        }
        Ok(DockerCredential::UsernamePassword(_, password)) if password.is_empty() => Ok(None),
        Ok(DockerCredential::UsernamePassword(name, password)) => {
            Ok(Some(DockerCredentials { username: Some(name), password: Some(password), ..none }))
        }
        Err(CredentialRetrievalError::HelperFailure { stdout, .. }) if stdout.contains("credentials not found") => {
            Ok(None)
        }
        Err(cause) => Err(Error::Helper { name: helper.to_owned(), cause }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::STANDARD;
    use proffer_client::exit::chain;

    /// `me:secret`.
    const AUTH: &str = "bWU6c2VjcmV0";

    fn password(text: &str, server: &str) -> Option<String> {
        Logins::parse(text).unwrap().of_helper_or_stored(server).unwrap()?.password
    }

    #[test]
    fn files_that_docker_reads_give_their_login() {
        let entries = [
            json!({"auth": AUTH, "identitytoken": "", "email": null}),
            json!({"auth": "", "username": "me", "password": "secret"}),
            json!({"auth": AUTH, "username": "old", "password": "old"}),
            json!({"Username": "me", "Password": "secret"}),
            json!({"auth": "bWU6c2Vj\ncmV0Cg=="}),
        ];
        for entry in entries {
            for name in ["r.test:5000", "r.test:5000/", "https://r.test:5000/v2/", "R.test:5000/team"] {
                let auths = json!({"http://r.test:5000": {}, name: entry});
                let with_helper = |name: &str| json!({"auths": auths, "credsStore": name});
                for file in [&auths, &with_helper(""), &with_helper("proffer-test-missing")] {
                    let saved = format!("\u{feff}{file:#}\n").replace('\n', "\r\n");
                    assert_eq!(password(&saved, "r.test:5000").as_deref(), Some("secret"), "{file}");
                }
                assert_eq!(password(&auths.to_string(), "r.test"), None);
            }
        }
        for name in [DOCKER_HUB, "docker.io", "https://registry-1.docker.io/"] {
            assert!(password(&json!({"auths": {name: {"auth": AUTH}}}).to_string(), DOCKER_HUB).is_some(), "{name}");
        }
        assert_eq!([password("", "r"), password(r#"{"auths": null}"#, "r")], [None, None]);
    }

    #[test]
    fn tokens_are_passed_on_and_faults_are_named() {
        let stored = |entry: Value| Logins::parse(&json!({"auths": {"r": entry}}).to_string()).unwrap().stored("r");
        let login = stored(json!({"auth": "bWU6", "identitytoken": "i", "registrytoken": "r"})).unwrap().unwrap();
        assert_eq!([login.username, login.identitytoken, login.registrytoken].map(Option::unwrap), ["me", "i", "r"]);
        assert!(chain(&stored(json!({"auth": "me:secret"})).unwrap_err()).contains("base64"));
        assert!(chain(&Logins::parse("{").unwrap_err()).contains("line 1"));
        let helped = Logins::parse(r#"{"credHelpers": {"r": "proffer-test-missing"}}"#).unwrap();
        assert_eq!(helped.stored("r").unwrap(), None);
        assert!(
            chain(&helped.of_helper_or_stored("r").unwrap_err())
                .starts_with("docker-credential-proffer-test-missing: ")
        );
    }

    #[test]
    fn any_password_comes_back() {
        let mut seed = 1_u32;
        let mut letter = || {
            seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            char::from_u32(32 + (seed >> 24)).unwrap()
        };
        for length in 1..200 {
            let wanted: String = (0..length).map(|_| letter()).collect();
            let file = json!({"auths": {"r": {"auth": STANDARD.encode(format!("me:{wanted}"))}}});
            assert_eq!(password(&file.to_string(), "r"), Some(wanted));
        }
    }
}
