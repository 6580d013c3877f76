//! The pages that the manual shows. With `PROFFER_TEST_UPDATE_DOCS=1`, their pictures are written to `docs/images`.

use super::{administrator, log_in};
use anyhow::{Result, ensure};
use e2e::{
    browser::Browser,
    cluster::{
        Plan,
        all_roles::{FAILING_APP, crash_loop},
        running::Running,
        services::Services,
    },
    roles::batch::Batch,
    wait::until,
};
use serde_json::json;
use std::{fs, path::Path};

/// An instance's output.
const REQUEST: &str = "GET /basket 200";

#[harness::test]
async fn the_pages_for_the_manual_have_content() -> Result<()> {
    super::isolate()?;
    let services = Services::start(3, name_agents).await?;
    let cluster = &services.cluster;
    let batch = Batch::start(&services.cluster).await?;
    start_work(&services, &batch).await?;
    let master = &cluster.address;
    let marathon = &services.marathon.api.address;
    let batch = &batch.api.address;
    let browser = Browser::start().await?;
    log_in(&browser, &[master.as_str(), marathon.as_str(), batch.as_str()], &administrator(cluster)?).await?;

    browser.open(&format!("https://{master}/")).await?;
    browser.shows(&format!("{FAILING_APP} keeps failing")).await?;
    save(&browser, "overview", cluster.home()).await?;

    browser.open(&format!("https://{marathon}/ui/apps/shop/web")).await?;
    browser.shows("3 healthy").await?;
    browser.shows(REQUEST).await?;
    until("all instances are measured", async || (!browser.text().await.ok()?.contains("— of")).then_some(())).await?;
    save(&browser, "app", cluster.home()).await?;

    browser.open(&format!("https://{batch}/ui/")).await?;
    browser.shows("limited to 4 at a time").await?;
    save(&browser, "queue", cluster.home()).await?;

    browser.open(&format!("https://{master}/ui/tasks")).await?;
    browser.click("//tbody//a[contains(@href, '/ui/tasks/')][contains(@href, 'shop_web')]").await?;
    browser.has(&format!("//pre[contains(., '{REQUEST}')]")).await?;
    save(&browser, "task", cluster.home()).await
}

/// Gives the agents the names and sizes of real machines.
fn name_agents(plan: &mut Plan) {
    for (number, flags) in (1..).zip(&mut plan.agents) {
        flags[1] = flags[1].replace("cpus:4;mem:1024;disk:1024", "cpus:16;mem:65536;disk:102400");
        flags[3] = format!("node{number}");
        flags.push("--usage-interval=1s".to_owned());
    }
}

async fn start_work(services: &Services, batch: &Batch) -> Result<()> {
    let marathon = &services.marathon.api;
    let serve = format!("while sleep 1; do echo $(date +%T) {REQUEST}; done");
    let check = json!({"protocol": "COMMAND", "command": {"value": "true"}, "intervalSeconds": 1, "delaySeconds": 0});
    for (id, instances) in [("/shop/web", 3), ("/shop/search", 2)] {
        let app = json!({"id": id, "cmd": serve, "cpus": 0.5, "mem": 256, "instances": instances,
                         "constraints": [["hostname", "UNIQUE"]], "healthChecks": [check]});
        marathon.post("/v2/apps", &app).await?;
    }
    marathon.settles().await?;
    marathon.post("/v2/apps", &crash_loop()).await?;
    // A whole number of CPUs would take exclusive cores of the machine, which other tests need.
    for mut job in [
        json!({"name": "train-model", "cpus": 7.5, "mem": 16384, "time_limit_seconds": 14400}),
        json!({"name": "render-frames", "cpus": 2.5, "mem": 4096, "array": "1-40%4"}),
        json!({"name": "evaluate-model", "cpus": 1.5, "mem": 2048, "dependency": "afterok:1"}),
        json!({"name": "clean-archive", "cpus": 0.5, "mem": 512, "held": true}),
    ] {
        job["command"] = json!(["sleep", "600"]);
        batch.api.post("/v1/jobs", &job).await?;
    }
    Ok(())
}

/// A picture must not show the test's directory or the machine's name.
async fn save(browser: &Browser, name: &str, home: &Path) -> Result<()> {
    let first_screen = "return [...document.querySelectorAll('main > *')]
        .filter(row => row.getBoundingClientRect().bottom <= innerHeight).map(row => row.innerText).join(' ')";
    let text: String = serde_json::from_value(browser.run(first_screen, json!([])).await?)?;
    ensure!(!text.contains(&home.display().to_string()), "the page {name} shows a path of the test:\n{text}");
    if std::env::var_os("PROFFER_TEST_UPDATE_DOCS").is_none() {
        return Ok(());
    }
    let machine = fs::read_to_string("/proc/sys/kernel/hostname")?;
    ensure!(text.split_whitespace().all(|word| word != machine.trim()), "the page {name} names this machine:\n{text}");
    let images = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/images");
    fs::create_dir_all(&images)?;
    browser.save_first_screen(&images.join(format!("console-{name}.png"))).await
}
