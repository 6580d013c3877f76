//! The section of a service.
//!
//! Since version 3.3 HAProxy rejects a frontend and a backend of the same name. A `listen` section is both at once: everything
//! that reads statistics or gives commands by a service's name finds it under that name.

use super::{Part, TemplateError};
use std::collections::BTreeSet;

/// Suffix of a frontend that an operator's template defines for a service.
const OWN_FRONTEND: &str = "_in";

/// The text of a service's sections, without its servers.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Sections {
    /// A frontend of its own, if the operator's template defines one.
    pub(super) frontend: Option<String>,
    /// The backend, which also listens unless there is such a frontend.
    pub(super) backend: String,
}

impl Sections {
    /// Puts together what the templates give for the service of this name. `listener` is none if it has no port of its own.
    ///
    /// # Errors
    /// If the backend's template does not define that backend.
    pub(super) fn join(name: &str, listener: Option<String>, backend: String) -> Result<Self, TemplateError> {
        let header = format!("backend {name}");
        if !backend.lines().any(|line| line.trim_end() == header) {
            let why = format!("produces no line \"{header}\" for that service");
            return Err(TemplateError { part: Part::Backend, line: None, why });
        }
        Ok(match listener {
            None => Self { frontend: None, backend },
            Some(text) if text.lines().any(|line| line.starts_with("frontend ")) => {
                let renamed = format!("frontend {name}{OWN_FRONTEND}");
                Self { frontend: Some(replace_line(&text, &format!("frontend {name}"), &renamed)), backend }
            }
            Some(lines) => {
                let listen = format!("listen {name}\n{}", lines.trim_end_matches('\n'));
                Self { frontend: None, backend: replace_line(&backend, &header, &listen) }
            }
        })
    }
}

/// The service that a frontend or a backend of this name belongs to, if it is one's.
#[must_use]
pub fn service_of(section: &str) -> &str {
    section.strip_suffix(OWN_FRONTEND).unwrap_or(section)
}

/// A configuration that an earlier haproxy-gen wrote, with other names for the frontends that were named as backends.
#[must_use]
pub fn with_distinct_names(config: &str) -> String {
    let backends: BTreeSet<&str> = config.lines().filter_map(|line| line.strip_prefix("backend ")).collect();
    let renamed = |line: &str| match line.strip_prefix("frontend ") {
        Some(name) if backends.contains(name) => format!("{line}{OWN_FRONTEND}\n"),
        _ => format!("{line}\n"),
    };
    config.lines().map(renamed).collect()
}

fn replace_line(text: &str, old: &str, new: &str) -> String {
    text.lines().flat_map(|line| [if line.trim_end() == old { new } else { line }, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn join(listener: Option<&str>, backend: &str) -> Result<(Option<String>, String), TemplateError> {
        let sections = Sections::join("web_80", listener.map(str::to_owned), backend.to_owned())?;
        Ok((sections.frontend, sections.backend))
    }

    #[test]
    fn a_service_is_one_section_of_its_name() {
        let backend = "backend web_80\n  mode http\n";
        assert_eq!(join(None, backend), Ok((None, backend.to_owned())));
        let joined = join(Some("  bind *:80\n"), "# Web\nbackend web_80  \n  mode http\n");
        assert_eq!(joined, Ok((None, "# Web\nlisten web_80\n  bind *:80\n  mode http\n".to_owned())));
        assert!(join(None, "backend web_8\n").unwrap_err().why.contains("backend web_80"));
    }

    #[test]
    fn a_frontend_of_the_operator_has_another_name_than_the_backend() {
        let own = |name| format!("frontend {name}\n  bind *:80\n  default_backend web_80\n");
        let backend = "backend web_80\n".to_owned();
        assert_eq!(join(Some(&own("web_80")), &backend), Ok((Some(own("web_80_in")), backend.clone())));
        assert_eq!(join(Some(&own("other")), &backend), Ok((Some(own("other")), backend.clone())));
        assert_eq!((service_of("web_80_in"), service_of("web_80")), ("web_80", "web_80"));
        let earlier = format!("{}\n{backend}frontend x\n", own("web_80"));
        let now = format!("{}\n{backend}frontend x\n", own("web_80_in"));
        assert_eq!((with_distinct_names(&earlier), with_distinct_names(&now)), (now.clone(), now));
    }
}
