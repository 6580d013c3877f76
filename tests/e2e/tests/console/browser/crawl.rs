//! Every kind of page of every role, on every kind of screen. If `PROFFER_TEST_SCREENSHOTS` names a directory, their
//! screenshots are saved there.

use super::{administrator, log_in};
use anyhow::{Context, Result};
use e2e::{
    browser::{Browser, Screen},
    cluster::all_roles::{AllRoles, FAILING_APP, crash_loop},
    ports::own_port,
    roles::balancer,
};
use reqwest::Url;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::PathBuf,
};

/// How many pages of one kind are checked.
const PAGES_PER_KIND: usize = 2;

/// The kinds of pages that links must lead to.
const KINDS: &str = "master master-agents master-agents-one master-agents-drain master-tasks master-tasks-one \
    master-frameworks master-frameworks-one master-offers master-roles master-roles-one master-history agent marathon \
    marathon-apps-one marathon-deployments marathon-deployments-one batch batch-arrays batch-shares batch-jobs-one haproxy-gen \
    haproxy-gen-servers dns master-files-framework-task-agent master-terminal-framework-task-agent";

/// Users' text that would break a page if it were taken for markup, or if it did not wrap.
const AWKWARD: &str =
    "<script>throw(1)</script><b>a-very-long-name-without-any-space-in-it-which-is-wider-than-a-phone";

struct Crawl {
    browser: Browser,
    /// The role of each server, by its address.
    roles: BTreeMap<String, &'static str>,
    screenshots: Option<PathBuf>,
    /// How many pages of each kind were checked.
    checked: BTreeMap<String, usize>,
    faults: Vec<String>,
}

#[harness::test]
async fn no_page_has_errors_or_faint_text_or_is_too_wide() -> Result<()> {
    super::isolate()?;
    // The master only links to an agent on loopback if both have the same host name.
    nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWUTS)?;
    nix::unistd::sethostname(harness::hosts::name(1))?;
    let roles = AllRoles::start(2).await?;
    plant(&roles).await?;
    let servers = roles.servers().await?;
    let cluster = &roles.services.cluster;
    let master = &cluster.address;
    let marathon = &roles.services.marathon.api.address;
    let mut crawl = Crawl::new(&servers).await?;
    crawl.check("login", &format!("https://{master}/"), 401).await?;
    crawl.notices_planted_faults().await?;

    log_in(&crawl.browser, &[master, marathon], &administrator(cluster)?).await?;
    crawl.browser.open(&format!("https://{master}/")).await?;
    for title in [&format!("{FAILING_APP} keeps failing"), "/shop/search gets no traffic", "can never start"] {
        crawl.browser.shows(title).await?;
    }
    crawl.check("not-found", &format!("https://{master}/ui/agents/%3Cb%3Enone"), 404).await?;
    crawl.check("find", &format!("https://{master}/ui/find?q=shop"), 200).await?;
    crawl.browser.open(&format!("https://{master}/ui/find?q=warehouse")).await?;
    crawl.browser.shows("/analytics/warehouse").await?;
    crawl.browser.open(&format!("https://{marathon}/ui/apps/shop/search")).await?;
    for text in ["requests fail", "/shop/search gets no traffic"] {
        crawl.browser.shows(text).await?;
    }
    crawl.check("healthy-app", &format!("https://{marathon}/ui/apps/shop/web"), 200).await?;
    // The browser has no login for the other servers, so their pages must come through the master.
    crawl.follow_links([format!("https://{master}/")].into()).await?;

    let missing: Vec<&str> = KINDS.split_whitespace().filter(|kind| !crawl.checked.contains_key(*kind)).collect();
    assert!(crawl.faults.is_empty() && missing.is_empty(), "{}\nno link to {missing:?}", crawl.faults.join("\n"));
    Ok(())
}

/// Apps and jobs in good and bad states, so that the pages have something of everything to show.
async fn plant(roles: &AllRoles) -> Result<()> {
    let marathon = &roles.services.marathon.api;
    let batch = &roles.batch.api;
    let mut web = balancer::web("shop/web", AWKWARD, 3);
    web["labels"] =
        json!({"HAPROXY_0_VHOST": "shop.example.org", "HAPROXY_0_BIND_ADDR": "127.0.0.1", "owner": AWKWARD});
    web["portDefinitions"] = json!([{"port": own_port()?}]);
    let mut search = balancer::web("shop/search", "1", 1);
    search["labels"] = json!({"HAPROXY_0_PORT": "<i>eighty", "HAPROXY_0_BIND_ADDR": "127.0.0.1"});
    let too_large =
        json!({"id": "/analytics/warehouse", "cmd": "sleep 600", "cpus": 1, "mem": 4096, "portDefinitions": []});
    for app in [web, search, too_large, crash_loop()] {
        marathon.post("/v2/apps", &app).await?;
    }
    let script = format!("echo '{AWKWARD}'; [ $PROFFER_ARRAY_TASK_ID = 2 ] && exit 1; sleep 600");
    for job in [
        json!({"name": "render", "command": ["sh", "-c", script], "cpus": 0.25, "array": "1-9%2"}),
        json!({"name": "train-a-model-with-a-name-as-long-as-people-like-to-give-them", "command": ["true"], "cpus": 64}),
    ] {
        batch.post("/v1/jobs", &job).await?;
    }
    roles.balancer.served_by("/shop/web", 3).await
}

impl Crawl {
    async fn new(servers: &[(&'static str, String)]) -> Result<Self> {
        let screenshots = std::env::var_os("PROFFER_TEST_SCREENSHOTS").map(PathBuf::from);
        screenshots.iter().try_for_each(std::fs::create_dir_all)?;
        let roles = servers.iter().map(|(role, address)| (address.clone(), *role)).collect();
        Ok(Self { browser: Browser::start().await?, roles, screenshots, checked: BTreeMap::new(), faults: Vec::new() })
    }

    /// Checks that cannot find a planted fault would prove nothing.
    async fn notices_planted_faults(&self) -> Result<()> {
        let spoil = "const heading = document.querySelector('h1');
            Object.assign(heading.style, {opacity: 0.3, minWidth: '2000px'});
            document.body.append(Object.assign(document.createElement('script'), {text: 'throw 1'}))";
        self.browser.run(spoil, json!([])).await?;
        let found = [self.browser.faults_on(Screen::DESKTOP).await?, self.browser.take_errors().await?].concat();
        for fault in ["contrast", "scrolls sideways", "Content Security Policy"] {
            assert!(found.iter().any(|text| text.contains(fault)), "{fault}: {found:?}");
        }
        Ok(())
    }

    async fn follow_links(&mut self, mut waiting: VecDeque<String>) -> Result<()> {
        let mut seen: BTreeSet<String> = waiting.iter().cloned().collect();
        while let Some(url) = waiting.pop_front() {
            let Some(kind) = self.kind(&url) else { continue };
            let number = self.checked.entry(kind.clone()).or_default();
            if *number == PAGES_PER_KIND {
                continue;
            }
            *number += 1;
            let name = format!("{kind}-{number}");
            self.check(&name, &url, 200).await.with_context(|| url.clone())?;
            let links = "return [...document.links].map(link => link.href.split('#')[0])";
            let links: Vec<String> = serde_json::from_value(self.browser.run(links, json!([])).await?)?;
            waiting.extend(links.into_iter().filter(|link| seen.insert(link.clone())));
        }
        Ok(())
    }

    /// Names the kind of a page, such as `master-tasks-one`. None: it is no page of the console.
    fn kind(&self, url: &str) -> Option<String> {
        let url = Url::parse(url).ok()?;
        let (role, path) = match url.path().strip_prefix("/ui/via/") {
            Some(rest) => (self.roles.values().find(|role| rest.starts_with(**role))?, &rest[rest.find('/')?..]),
            None => (self.roles.get(url.authority())?, url.path()),
        };
        let mut words = vec![*role];
        let below = if path == "/" { "" } else { path.strip_prefix("/ui/").filter(|below| *below != "download")? };
        let (list, object) = below.split_once('/').unwrap_or((below, ""));
        let view = object.strip_suffix("/drain").map_or("one", |_| "drain");
        words.extend([list, if object.is_empty() { "" } else { view }]);
        let parameters: Vec<_> = url.query_pairs().map(|(name, _)| name).collect();
        words.extend(parameters.iter().map(AsRef::<str>::as_ref));
        words.retain(|word| !word.is_empty());
        Some(words.join("-"))
    }

    async fn check(&mut self, name: &str, url: &str, status: u64) -> Result<()> {
        self.browser.open(url).await?;
        let answered = self.browser.status().await?;
        let mut faults = Vec::from_iter((answered != status).then(|| format!("the status is {answered}")));
        for screen in Screen::ALL {
            faults.extend(self.browser.faults_on(screen).await?.iter().map(|fault| format!("{screen}: {fault}")));
            if let Some(directory) = &self.screenshots {
                self.browser.save_screenshot(&directory.join(format!("{name}-{screen}.png"))).await?;
            }
        }
        let expected = format!("the server responded with a status of {status}");
        faults.extend(self.browser.take_errors().await?.into_iter().filter(|error| !error.contains(&expected)));
        if self.browser.count("//main//script | //main//b[contains(., 'a-very-long-name')]").await? > 0 {
            faults.push("users' text has become markup".to_owned());
        }
        self.faults.extend(faults.iter().map(|fault| format!("{name} {url}: {fault}")));
        Ok(())
    }
}
