//! Emulates screens, finds layout and contrast faults, and takes screenshots.

use super::Browser;
use anyhow::{Context, Result};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;
use std::{fmt, path::Path};

/// The height of every screen, in pixels.
const HEIGHT: u32 = 900;

/// Screenshots end after so many pixels.
const SCREENSHOT_HEIGHT_MAX: u64 = 5000;

/// A screen and its user's preference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Screen {
    pub is_phone: bool,
    pub is_dark: bool,
}

impl Screen {
    /// A wide, light one. Browsers start with it.
    pub const DESKTOP: Self = Self { is_phone: false, is_dark: false };

    /// Every combination, [`Self::DESKTOP`] last.
    pub const ALL: [Self; 4] = [
        Self { is_phone: true, is_dark: false },
        Self { is_phone: true, is_dark: true },
        Self { is_phone: false, is_dark: true },
        Self::DESKTOP,
    ];

    fn width(self) -> u32 {
        if self.is_phone { 375 } else { 1360 }
    }

    fn colours(self) -> &'static str {
        if self.is_dark { "dark" } else { "light" }
    }
}

impl fmt::Display for Screen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", if self.is_phone { "phone" } else { "wide" }, self.colours())
    }
}

impl Browser {
    /// Shows pages as on this screen from now on.
    pub async fn use_screen(&self, screen: Screen) -> Result<()> {
        let size =
            json!({"width": screen.width(), "height": HEIGHT, "deviceScaleFactor": 1, "mobile": screen.is_phone});
        self.driver.devtools("Emulation.setDeviceMetricsOverride", size).await?;
        let preferences = json!({"features": [{"name": "prefers-color-scheme", "value": screen.colours()}]});
        self.driver.devtools("Emulation.setEmulatedMedia", preferences).await.map(drop)
    }

    /// Switches to this screen. Returns the page's texts with a contrast below 4.5, and whether it scrolls sideways.
    pub async fn faults_on(&self, screen: Screen) -> Result<Vec<String>> {
        self.use_screen(screen).await?;
        Ok(serde_json::from_value(self.run(include_str!("faults.js"), json!([screen.width()])).await?)?)
    }

    /// Saves the whole page as a PNG file.
    pub async fn save_screenshot(&self, file: &Path) -> Result<()> {
        let size = "return [document.documentElement.scrollWidth, document.documentElement.scrollHeight]";
        let [width, height]: [u64; 2] = serde_json::from_value(self.run(size, json!([])).await?)?;
        self.capture(file, [width, height.min(SCREENSHOT_HEIGHT_MAX)], true).await
    }

    /// Saves the top of the page as a small PNG file. It ends below the last section that fits on the screen.
    pub async fn save_first_screen(&self, file: &Path) -> Result<()> {
        let size = "const rows = [...document.querySelectorAll('main > *')];
            const ends = rows.map(row => row.getBoundingClientRect().bottom);
            const end = ends.slice(1).findLast(end => end <= innerHeight) ?? innerHeight;
            return [innerWidth, Math.ceil(end) + 24]";
        self.capture(file, serde_json::from_value(self.run(size, json!([])).await?)?, false).await
    }

    async fn capture(&self, file: &Path, [width, height]: [u64; 2], prefers_speed: bool) -> Result<()> {
        let clip = json!({"x": 0, "y": 0, "width": width, "height": height, "scale": 1});
        let request = json!({"clip": clip, "captureBeyondViewport": true, "optimizeForSpeed": prefers_speed});
        let taken = self.driver.devtools("Page.captureScreenshot", request).await?;
        let image = BASE64_STANDARD.decode(taken["data"].as_str().context("the screenshot has no data")?)?;
        std::fs::write(file, image).with_context(|| format!("write {}", file.display()))
    }
}
