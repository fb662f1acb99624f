//! The version of an engine.

use std::fmt;
use swarm_facts::Host;
use swarm_facts::log::Log;

/// The version of an engine: `29.2.1`, `20.10.24+dfsg1`, `17.03.2-ce`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct EngineVersion(pub u16, pub u16, pub u16);

impl EngineVersion {
    /// Parses a version; `None` for one that does not begin with two numbers.
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text
            .split(|char: char| !char.is_ascii_digit())
            .map(|part| part.parse().ok());
        let major = numbers.next()??;
        let minor = numbers.next()??;
        let patch = numbers.next().flatten().unwrap_or(0);
        Some(Self(major, minor, patch))
    }

    /// The version that the host's engine reports, or the one in its log if it does not answer.
    pub fn of_host(host: &Host) -> Option<Self> {
        match host.version.get() {
            Ok(version) => Self::parse(&version.engine),
            Err(_) => Self::of_log(host.log.get().ok()?),
        }
    }

    /// The version that the engine logged when it last started, in a line such as `msg="Docker daemon" version=29.2.1`.
    pub fn of_log(log: &Log) -> Option<Self> {
        log.lines
            .iter()
            .rev()
            .filter(|line| line.message == "Docker daemon")
            .find_map(|line| Self::parse(line.fields.get("version")?))
    }
}

impl TryFrom<String> for EngineVersion {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text).ok_or_else(|| format!("{text:?} is not the version of an engine"))
    }
}

impl fmt::Display for EngineVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // From 17.03 until before 23.0, a version is a year and a month of two digits.
        let is_year_and_month = (17..=22).contains(&self.0);
        if is_year_and_month {
            write!(f, "{}.{:02}.{}", self.0, self.1, self.2)
        } else {
            write!(f, "{}.{}.{}", self.0, self.1, self.2)
        }
    }
}
