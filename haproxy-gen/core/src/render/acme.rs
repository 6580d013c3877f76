//! The lines for names whose certificates come by ACME.

use crate::model::Model;

/// Rules that answer HTTP-01 challenges. They come before the routing, so redirects and passwords do not apply.
pub(super) fn challenge_rules(model: &Model) -> String {
    let Some(thumbprint) = model.acme.thumbprint.as_ref().filter(|_| !model.acme.hosts.is_empty()) else {
        return String::new();
    };
    let acls =
        model.acme.hosts.keys().map(|host| format!("  acl acme_host req.hdr(host),host_only,lower -m str -- {host}\n"));
    let answer = format!(
        "  http-request return status 200 content-type text/plain lf-string \"%[path,field(4,/)].{thumbprint}\" \
         if {{ path -m reg '^/[.]well-known/acme-challenge/[A-Za-z0-9_-]+$' }} acme_host\n"
    );
    acls.chain([answer]).collect()
}

/// Lines of the list of certificates. A certificate that a label names takes precedence.
pub(super) fn certificate_lines(model: &Model) -> String {
    let hosts = model.acme.hosts.iter().filter(|(host, _)| !model.routes.certificates.contains_key(*host));
    hosts.filter_map(|(host, copy)| Some(format!("{} {host}\n", copy.as_ref()?))).collect()
}

#[cfg(test)]
mod tests {
    use crate::{
        model::{AcmeFiles, Options, build},
        render::{Params, Rendered, Renderer},
        source::{AppCache, read_apps},
    };
    use serde_json::{Value, json};
    use std::collections::BTreeMap;

    /// The apps `/0`, `/1` and so on have these labels. There is a certificate for a.org.
    fn rendered(labels: &[Value]) -> Rendered {
        let app = |(number, labels): (usize, &Value)| json!({"id": format!("/{number}"), "portDefinitions": [{"port": 10_000 + number}], "labels": labels, "tasks": []});
        let apps: Vec<Value> = labels.iter().enumerate().map(app).collect();
        let mut known = AppCache::default();
        known.merge(read_apps(json!({"apps": apps}).to_string().as_bytes()).unwrap());
        let acme = AcmeFiles { thumbprint: Some("THUMB".into()), certificates: [("a.org".into(), "/a".into())].into() };
        let options =
            Options { acme, certificate_copies: [("/a".into(), "/copy".into())].into(), ..Options::default() };
        let model = build(known.apps(), &options).model;
        Renderer::new(BTreeMap::new()).unwrap().render(&model, &Params::default()).unwrap()
    }

    #[test]
    fn a_name_is_served_and_validated_before_it_has_a_certificate() {
        let labels = json!({"HAPROXY_0_VHOST": "a.org,b.org", "HAPROXY_0_PATH": "/x", "HAPROXY_0_ACME": "true"});
        let Rendered { config, certificates, .. } = rendered(&[labels, json!({"HAPROXY_0_VHOST": "c.org"})]);
        assert!(
            config.contains("-- a.org\n") && config.contains("-- b.org\n") && config.contains(".THUMB"),
            "{config}"
        );
        assert!(!config.contains("-- c.org\n"), "{config}");
        assert_eq!(certificates.unwrap().1, "/copy a.org\n");
    }

    #[test]
    fn the_label_changes_nothing_for_a_name_of_another_app() {
        let late = json!({"HAPROXY_0_VHOST": "a.org", "HAPROXY_0_ACME": "true"});
        let Rendered { config, certificates, .. } = rendered(&[json!({"HAPROXY_0_VHOST": "a.org"}), late]);
        assert!(!config.contains("acme") && certificates.is_none(), "{config}");
    }

    #[test]
    fn a_certificate_in_a_label_takes_precedence() {
        let labels =
            json!({"HAPROXY_0_VHOST": "a.org", "HAPROXY_0_ACME": "true", "HAPROXY_0_SSL_CERT": "/etc/ssl/a.pem"});
        let Rendered { config, certificates, .. } = rendered(&[labels]);
        assert!(config.contains("-- a.org\n"), "{config}");
        assert_eq!(certificates.unwrap().1, "/etc/ssl/a.pem a.org\n");
    }
}
