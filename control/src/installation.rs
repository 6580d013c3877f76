//! Finds the installed ZooKeeper, checks its version, and sets up Java and the log for it.

use crate::Error;
use proto_types::release::Release;
use std::{fs, path::Path, process::Command};

/// The oldest version that control machines run. `tests/zookeepers.sh` downloads it.
const OLDEST: &str = "3.8";

/// Where packages put it: Debian's, then those of an unpacked release.
const JARS: [&str; 3] = ["/usr/share/java/zookeeper.jar", "/usr/share/zookeeper/lib/*", "/opt/zookeeper/lib/*"];

/// Debian's ZooKeeper logs nothing without this.
const LOGGER: &str = "/usr/share/java/slf4j-simple.jar";

const MAIN: &str = "org.apache.zookeeper.server.quorum.QuorumPeerMain";

/// A server of this size starts faster and stays smaller with these.
const JAVA_OPTIONS: [&str; 5] =
    ["-Xms16m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-XX:+ExitOnOutOfMemoryError"];

/// The budgets of the stores assume a heap of a quarter of the memory. The rest lets a store open that has outgrown them.
/// The cache of answers would keep 400 entries of the logs that a new leader has read.
const HEAP_OPTIONS: [&str; 2] = ["-XX:MaxRAMPercentage=50", "-Dzookeeper.maxResponseCacheSize=0"];

/// A follower tries five times to reach a new leader, by default within half a second. A busy leader may not listen yet,
/// and then waits 20 seconds for that follower before the next election.
const FOLLOWER_PAUSE: &str = "-Dzookeeper.leaderConnectDelayDuringRetryMs=1000";

/// These packages log warnings, about slow disks and refused servers. All others only log errors, because every
/// election causes pages of warnings.
const WARNING_PACKAGES: [&str; 2] =
    ["org.apache.zookeeper.server.persistence", "org.apache.zookeeper.server.quorum.auth"];

/// Why this machine cannot run ZooKeeper.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    #[error("ZooKeeper is not installed; install it (on Debian: apt-get install zookeeper)")]
    NotInstalled,
    #[error(
        "ZooKeeper needs java, which is not in the PATH; install it (on Debian: apt-get install default-jre-headless)"
    )]
    NoJava,
    #[error(
        "ZooKeeper {version} in {classes} is not supported; install version {OLDEST} or later, for example by unpacking \
         Apache's release as /opt/zookeeper"
    )]
    TooOld { classes: &'static str, version: String },
    #[error("java cannot run the ZooKeeper in {classes}: {why}; install ZooKeeper again, or a later Java")]
    Broken { classes: &'static str, why: String },
}

/// ZooKeeper's classes on this machine.
#[derive(Debug, Clone, Copy)]
pub struct Installation(&'static str);

impl Installation {
    /// Of several installations, it prefers a supported one.
    pub fn find() -> Result<Self, Unusable> {
        let is_present = |one: &Self| Path::new(one.0.trim_end_matches("/*")).exists();
        let present: Vec<Self> = JARS.into_iter().map(Self).filter(is_present).collect();
        let path = std::env::var_os("PATH").unwrap_or_default();
        let has_java = std::env::split_paths(&path).any(|directory| directory.join("java").is_file());
        match present[..] {
            [] => Err(Unusable::NotInstalled),
            _ if !has_java => Err(Unusable::NoJava),
            [only] => Ok(only),
            [first, ..] => Ok(present.into_iter().find(|one| one.check_version().is_ok()).unwrap_or(first)),
        }
    }

    /// Asks ZooKeeper for its version, which also shows that the installed Java can run it.
    pub fn check_version(self) -> Result<(), Unusable> {
        let broken = |why| Unusable::Broken { classes: self.0, why };
        let arguments = ["-cp", self.0, "org.apache.zookeeper.Version", "--short"];
        let output = Command::new("java").args(JAVA_OPTIONS).args(arguments).output();
        let output = output.map_err(|error| broken(error.to_string()))?;
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        match printed.lines().find(|line| Release::of(line).is_some()) {
            Some(version) if Release::of(version) >= Release::of(OLDEST) => Ok(()),
            Some(version) => Err(Unusable::TooOld { classes: self.0, version: version.to_owned() }),
            None => Err(broken(printed.lines().take(3).map(str::trim).collect::<Vec<_>>().join(" "))),
        }
    }

    /// Writes the log's settings beside this `zoo.cfg`, and returns the arguments of `java` that start the server.
    pub fn prepare(self, settings: &Path) -> Result<Vec<String>, Error> {
        let logback = settings.with_file_name("logback.xml");
        fs::write(&logback, logback_settings()).map_err(Error::of_file(&logback))?;
        let mut arguments: Vec<String> =
            JAVA_OPTIONS.into_iter().chain(HEAP_OPTIONS).chain([FOLLOWER_PAUSE]).map(str::to_owned).collect();
        arguments.push(format!("-Dlogback.configurationFile={}", logback.display()));
        arguments.push("-Dorg.slf4j.simpleLogger.defaultLogLevel=error".to_owned());
        arguments.extend(WARNING_PACKAGES.map(|name| format!("-Dorg.slf4j.simpleLogger.log.{name}=warn")));
        let classes = format!("{}:{LOGGER}", self.0);
        arguments.extend(["-cp", &classes, MAIN, &settings.to_string_lossy()].map(str::to_owned));
        Ok(arguments)
    }
}

/// Apache's release logs with Logback, which prints every request unless it has settings.
fn logback_settings() -> String {
    let loggers = WARNING_PACKAGES.map(|name| format!(r#"<logger name="{name}" level="warn"/>"#)).join("\n  ");
    format!(
        r#"<configuration>
  <appender name="console" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>[%thread] %level %logger - %message%n</pattern></encoder>
  </appender>
  {loggers}
  <root level="error"><appender-ref ref="console"/></root>
</configuration>
"#
    )
}
