//! A real Chromium that a test uses as a person would: with the address bar, the mouse and the keyboard.

mod driver;
mod screens;

pub use screens::Screen;

use crate::wait::until;
use anyhow::{Context, Result, bail, ensure};
use driver::Driver;
use serde_json::{Value, json};
use std::cell::RefCell;

/// WebDriver's code of the Enter key.
pub const ENTER: &str = "\u{E007}";

/// WebDriver's code of the Tab key.
const TAB: &str = "\u{E004}";

/// More stops of the Tab key than a person would accept.
const TABS_MAX: usize = 80;

/// The field in which WebDriver names an element.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// A browser with a new profile and one tab. It ends when this is dropped. Elements are named by XPath, which can
/// select them by their text.
#[derive(Debug)]
pub struct Browser {
    driver: Driver,
}

impl Browser {
    /// Starts one.
    ///
    /// # Errors
    /// Chromium or chromedriver is not installed, or does not start.
    pub async fn start() -> Result<Self> {
        let browser = Self { driver: Driver::start().await.context("start Chromium")? };
        browser.use_screen(Screen::DESKTOP).await?;
        Ok(browser)
    }

    /// Loads a page.
    pub async fn open(&self, url: &str) -> Result<()> {
        self.driver.post("/url", json!({"url": url})).await.map(drop).with_context(|| format!("open {url}"))
    }

    /// Answers a server's request for a password with this token. The browser remembers it, as it does after its dialog.
    pub async fn log_in(&self, address: &str, token: &str) -> Result<()> {
        self.driver.post("/url", json!({"url": format!("https://user:{token}@{address}/login")})).await?;
        // The redirect keeps the token in the address, and Chromium sends no remembered password to such addresses.
        self.open(&format!("https://{address}/")).await?;
        ensure!(self.status().await? != 401, "{address} does not accept the token");
        Ok(())
    }

    /// The address of the current page.
    pub async fn url(&self) -> Result<String> {
        Ok(serde_json::from_value(self.driver.get("/url").await?)?)
    }

    /// The HTTP status of the current page.
    pub async fn status(&self) -> Result<u64> {
        let status = self.run("return performance.getEntriesByType('navigation')[0].responseStatus", json!([])).await?;
        status.as_u64().context("the page has no status")
    }

    /// Runs the body of a function in the page, with a list of arguments. It waits for a promise that is returned.
    pub async fn run(&self, script: &str, arguments: Value) -> Result<Value> {
        self.driver.post("/execute/sync", json!({"script": script, "args": arguments})).await
    }

    /// Switches pages' own scripts on or off, from the next page on.
    pub async fn allow_scripts(&self, are_allowed: bool) -> Result<()> {
        self.driver.devtools("Emulation.setScriptExecutionDisabled", json!({"value": !are_allowed})).await.map(drop)
    }

    /// The visible text of the current page.
    pub async fn text(&self) -> Result<String> {
        Ok(serde_json::from_value(self.run("return document.body.innerText", json!([])).await?)?)
    }

    /// Waits until the page shows a text, without reloading it. Returns all its text.
    pub async fn shows(&self, wanted: &str) -> Result<String> {
        self.retry(&format!("the page shows {wanted:?}"), async || match self.text().await? {
            text if text.contains(wanted) => Ok(text),
            _ => bail!("it does not"),
        })
        .await
    }

    /// Waits until the page has an element, without reloading it.
    pub async fn has(&self, xpath: &str) -> Result<()> {
        self.retry(&format!("the page has {xpath}"), async || self.find(xpath).await.map(drop)).await
    }

    /// The number of such elements now.
    pub async fn count(&self, xpath: &str) -> Result<usize> {
        let found = self.driver.post("/elements", json!({"using": "xpath", "value": xpath})).await?;
        Ok(found.as_array().context("a list of elements")?.len())
    }

    /// Clicks the first such element, as soon as it is there and visible.
    pub async fn click(&self, xpath: &str) -> Result<()> {
        let click = async || self.driver.post(&format!("{}/click", self.find(xpath).await?), json!({})).await;
        self.retry(&format!("{xpath} can be clicked"), click).await.map(drop)
    }

    /// Replaces the text of the first such field.
    pub async fn fill(&self, xpath: &str, text: &str) -> Result<()> {
        self.retry(&format!("{xpath} can be filled in"), async || {
            let field = self.find(xpath).await?;
            self.driver.post(&format!("{field}/clear"), json!({})).await?;
            self.driver.post(&format!("{field}/value"), json!({"text": text})).await.map(drop)
        })
        .await
    }

    /// Presses one key after the other.
    pub async fn press(&self, keys: &str) -> Result<()> {
        let stroke = |key: char| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key}));
        let strokes: Vec<Value> = keys.chars().flat_map(stroke).collect();
        let keyboard = json!({"type": "key", "id": "keyboard", "actions": strokes});
        self.driver.post("/actions", json!({"actions": [keyboard]})).await.map(drop)
    }

    /// Presses Tab until the first such element has the focus.
    pub async fn tab_to(&self, xpath: &str) -> Result<()> {
        const HAS_FOCUS: &str = "return document.activeElement === document.evaluate(arguments[0], document, null, \
                                 XPathResult.FIRST_ORDERED_NODE_TYPE).singleNodeValue";
        self.has(xpath).await?;
        for _ in 0..TABS_MAX {
            if self.run(HAS_FOCUS, json!([xpath])).await? == true {
                return Ok(());
            }
            self.press(TAB).await?;
        }
        bail!("the Tab key does not reach {xpath} on {}", self.url().await?)
    }

    /// The errors since the last call: of scripts, of the content security policy, and of requests.
    pub async fn take_errors(&self) -> Result<Vec<String>> {
        let entries = self.driver.post("/se/log", json!({"type": "browser"})).await?;
        let entries = entries.as_array().context("a list of log entries")?.iter();
        Ok(entries.filter_map(|entry| entry["message"].as_str()).map(str::to_owned).collect())
    }

    /// The path of an element for further commands.
    async fn find(&self, xpath: &str) -> Result<String> {
        let found = self.driver.post("/element", json!({"using": "xpath", "value": xpath})).await?;
        Ok(format!("/element/{}", found[ELEMENT].as_str().context("the element has no id")?))
    }

    /// Live pages replace their elements at any time, so a step may need several attempts. The error shows the page.
    async fn retry<T>(&self, what: &str, attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
        let last = RefCell::new(String::new());
        let done =
            until(what, || async { attempt().await.map_err(|error| last.replace(error.to_string())).ok() }).await;
        match done {
            Ok(value) => Ok(value),
            Err(error) => {
                let url = self.url().await?;
                let text = self.text().await?;
                Err(error.context(format!("{}\n{url} shows:\n{text:.3000}", last.take())))
            }
        }
    }
}
