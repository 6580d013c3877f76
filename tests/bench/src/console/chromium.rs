//! What a person sees in a real browser: the first paint, and the time until a change appears.

use crate::harness::figures::{Figures, median, percentile};
use anyhow::{Context, Result};
use e2e::{browser::Browser, clients::scheduler::Scheduler, cluster::Cluster};
use serde_json::json;
use std::time::Duration;

const SAMPLES: usize = 9;

/// Between two changes. The script slows down when they come faster.
const PAUSE: Duration = Duration::from_secs(1);

/// The milliseconds from the start of the navigation to the first paint with content.
const FIRST_PAINT: &str = "return new Promise(done => new PerformanceObserver(list => \
    list.getEntriesByName('first-contentful-paint').forEach(entry => done(entry.startTime))) \
    .observe({type: 'paint', buffered: true}))";

/// Notes the time of the first frame in which a task's row is gone or no longer says that it runs.
const AWAIT_END: &str = "const runs = () => [...document.querySelectorAll('tr')].some(row => \
    row.textContent.includes(arguments[0]) && /running/i.test(row.textContent));
    window.ended = new Promise(done => new MutationObserver(() => runs() || requestAnimationFrame(() => done(Date.now())))
        .observe(document.body, {subtree: true, childList: true, characterData: true}));
    return runs()";

pub(super) async fn run(figures: &Figures, cluster: &Cluster, scheduler: &mut Scheduler) -> Result<()> {
    let browser = Browser::start().await?;
    let master = &cluster.address;
    browser.log_in(master, &cluster.auth.tokens().context("the cluster is secured")?.administrator.reveal()).await?;
    for (figure, path) in [("first_page_paint", "/"), ("task_list_paint", "/ui/tasks")] {
        let mut times = Vec::new();
        for _ in 0..SAMPLES {
            browser.open(&format!("https://{master}{path}")).await?;
            times.push(browser.run(FIRST_PAINT, json!([])).await?.as_f64().context("the time of the first paint")?);
        }
        figures.print(figure, median(&mut times), "ms");
    }
    let mut times = Vec::new();
    for _ in 0..SAMPLES {
        tokio::time::sleep(PAUSE).await;
        times.push(kill_shown_task(&browser, scheduler).await?);
    }
    figures.print("change_visible", median(&mut times), "ms");
    figures.print("change_visible_slowest", percentile(&mut times, 1.0), "ms");
    Ok(())
}

/// The milliseconds from the scheduler's request to kill a task until the open task list shows that.
async fn kill_shown_task(browser: &Browser, scheduler: &mut Scheduler) -> Result<f64> {
    let running = "return [...document.querySelectorAll('tr')].find(row => /running/i.test(row.textContent)) \
                   .textContent.match(/task-\\d+-\\d/)[0]";
    let task: String = serde_json::from_value(browser.run(running, json!([])).await?)?;
    anyhow::ensure!(browser.run(AWAIT_END, json!([task])).await? == true, "{task} is not shown as running");
    let start = proffer_client::datetime::now();
    scheduler.kill(&task).await?;
    let shown = browser.run("return window.ended", json!([])).await?.as_f64().context("the time of the change")?;
    Ok(shown - start as f64)
}
