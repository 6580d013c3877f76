//! Certificates that are renewed well or badly, with a real HAProxy.

use crate::{
    api::FakeApi,
    balancer::{Balancer, server},
    steering::{app, with_all_versions},
};
use harness::{ports::own_port, wait::until};
use reqwest::tls::TlsInfo;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use serde_json::json;
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// A self-signed certificate and its key, in PEM format.
struct Issued {
    certificate: String,
    key: String,
}

impl Issued {
    fn new(directory: &Path, name: &str, days: i32) -> Self {
        harness::require!(Program("openssl"));
        let script = format!(
            "openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -subj /CN={name} -out request \
             && openssl x509 -req -in request -signkey key -days {days} -out certificate"
        );
        let ended = Command::new("sh").args(["-c", &script]).current_dir(directory).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        let read = |name| fs::read_to_string(directory.join(name)).unwrap();
        Self { certificate: read("certificate"), key: read("key") }
    }

    fn both(&self) -> String {
        format!("{}{}", self.certificate, self.key)
    }

    /// Whether a new connection for this name gets this certificate. None: the request fails.
    async fn is_served(&self, name: &str, port: u16) -> Option<bool> {
        let client = reqwest::Client::builder().no_proxy().tls_danger_accept_invalid_certs(true).tls_info(true);
        let client = client.resolve(name, ([127, 0, 0, 1], port).into()).build().unwrap();
        let answer = client.get(format!("https://{name}:{port}/")).send().await.ok()?.error_for_status().ok()?;
        let own = CertificateDer::from_pem_slice(self.certificate.as_bytes()).unwrap();
        Some(answer.extensions().get::<TlsInfo>()?.peer_certificate()? == &own[..])
    }

    async fn await_served(&self, name: &str, port: u16) {
        until("the certificate is served", async || self.is_served(name, port).await?.then_some(())).await.unwrap();
    }
}

#[harness::test(multi_thread)]
async fn the_last_good_certificate_stays_until_a_renewal_works() {
    with_all_versions(renewals).await;
}

async fn renewals(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let root = directory.path();
    let file = directory.path().join("web.pem");
    let [good, renewed, expired] = [90, 5, -1].map(|days| Issued::new(root, "web.org", days));
    fs::write(&file, good.both()).unwrap();
    let api = FakeApi::start().await;
    let one = server("one").await;
    let https = own_port().unwrap();
    let web = app("web", &[one], json!({"HAPROXY_0_SSL_CERT": file}));
    api.has(std::slice::from_ref(&web));
    let flags = ["--certificate-root", root.to_str().unwrap(), "--https-port", &https.to_string()];
    let balancer = Balancer::start(&haproxy, root, &api.address, &flags).await;
    good.await_served("web.org", https).await;

    let faults = [
        (Some(format!("{}{}", renewed.certificate, good.key)), "HAProxy rejects the file"),
        (Some(format!("{}{}", renewed.both(), &good.certificate[..100])), "is cut off"),
        (None, "No such file"),
        (Some(expired.both()), "The certificate expired"),
        (Some(String::new()), "is empty"),
    ];
    for (text, reason) in faults {
        text.map_or_else(|| fs::remove_file(&file), |text| fs::write(&file, text)).unwrap();
        balancer.mentions("/", reason).await;
        assert_eq!(good.is_served("web.org", https).await, Some(true), "{reason}");
    }
    balancer.mentions("/metrics", "proffer_haproxy_gen_certificates_broken 1\n").await;

    // HAProxy stops too, and has another app when it starts again.
    balancer.stop().await;
    api.has(&[web, app("new", &[one], json!({}))]);
    let balancer = Balancer::start(&haproxy, root, &api.address, &flags).await;
    balancer.serves("new.org", "one").await;
    assert_eq!(good.is_served("web.org", https).await, Some(true));

    fs::write(&file, renewed.both()).unwrap();
    let is_renewed = async || renewed.is_served("web.org", https).await.expect("no request is lost").then_some(());
    until("the renewal is served", is_renewed).await.unwrap();
    balancer.mentions("/", "expires in 4 days").await;
    let copies = async || (fs::read_dir(root.join("certificates")).unwrap().count() == 1).then_some(());
    until("unused copies are removed", copies).await.unwrap();
    balancer.stop().await;
}

#[harness::test(multi_thread)]
async fn a_broken_file_in_a_directory_does_not_hold_up_the_others() {
    with_all_versions(directories).await;
}

async fn directories(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let root = directory.path();
    let sites = directory.path().join("sites");
    let [a, b, renewed] = ["a.org", "b.org", "b.org"].map(|name| Issued::new(root, name, 90));
    fs::create_dir(&sites).unwrap();
    let write = |name: &str, text: &str| fs::write(sites.join(name), text).unwrap();
    write("a.pem", &a.certificate);
    write("a.pem.key", &a.key);
    write("b.pem", &b.both());
    let api = FakeApi::start().await;
    let one = server("one").await;
    let https = own_port().unwrap();
    api.has(&[app("a", &[one], json!({})), app("b", &[one], json!({}))]);
    let flags = ["--certificate", sites.to_str().unwrap(), "--https-port", &https.to_string()];
    let balancer = Balancer::start(&haproxy, root, &api.address, &flags).await;
    b.await_served("b.org", https).await;

    write("a.pem.key", &b.key);
    write("notes.txt", "not a certificate");
    write("b.pem", &renewed.both());
    renewed.await_served("b.org", https).await;
    assert_eq!(a.is_served("a.org", https).await, Some(true));
    balancer.mentions("/metrics", "proffer_haproxy_gen_certificates_broken 2\n").await;

    fs::remove_dir_all(&sites).unwrap();
    balancer.mentions("/", "No such file").await;
    assert_eq!(renewed.is_served("b.org", https).await, Some(true));
    balancer.stop().await;
}

#[harness::test(multi_thread)]
async fn forty_certificates_are_served_and_the_first_is_the_default() {
    with_all_versions(forty_certificates).await;
}

async fn forty_certificates(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let root = directory.path();
    let https = own_port().unwrap();
    let mut flags = vec!["--https-port".to_owned(), https.to_string()];
    let mut issued = Vec::new();
    // The order of the flags counts, and not that of the files' names.
    for number in (0..40).rev() {
        let certificate = Issued::new(root, &format!("site{number}.org"), 90);
        let file = root.join(format!("site{number}.pem"));
        fs::write(&file, certificate.both()).unwrap();
        flags.extend(["--certificate".to_owned(), file.display().to_string()]);
        issued.push(certificate);
    }
    let api = FakeApi::start().await;
    let instance = server("one").await;
    api.has(&[app("site0", &[instance], json!({})), app("other", &[instance], json!({}))]);
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let balancer = Balancer::start(&haproxy, root, &api.address, &flags).await;
    issued[39].await_served("site0.org", https).await;
    assert_eq!(issued[0].is_served("other.org", https).await, Some(true));
    balancer.stop().await;
}
