//! The engines that the checks were tested with.

use std::collections::BTreeSet;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::{Host, Snapshot};

/// The tested engine versions, from the oldest to the newest. docs/install.md lists them, too.
pub const TESTED: [&str; 7] = [
    "20.10",
    "26.1",
    "28.5",
    "29.7.2",
    "29.8.0-dev",
    "29.10.0-dev",
    "29.10.2",
];

const OLDEST: &str = TESTED[0];
const NEWEST: &str = TESTED[TESTED.len() - 1];

/// A note for the report if a node of the swarm has a newer or an older engine.
pub fn untested_engine_note(snapshot: &Snapshot) -> Option<String> {
    let examined = snapshot
        .hosts
        .iter()
        .filter_map(|host| host.version.peek())
        .map(|version| version.engine.as_str());
    let listed = snapshot
        .nodes
        .peek()
        .into_iter()
        .flatten()
        .map(|node| node.engine.as_str());
    describe_untested(&examined.chain(listed).collect())
}

/// Whether the host's engine is of a release line before or after all tested ones, and so may lay out its chains, namespaces and
/// devices in another way. A patch release is not expected to.
pub fn has_untested_layout(host: &Host) -> bool {
    let line = |engine: &str| EngineVersion::parse(engine).map(|version| (version.0, version.1));
    let installed = host
        .version
        .peek()
        .and_then(|version| line(&version.engine));
    installed.is_some() && !(line(OLDEST)..=line(NEWEST)).contains(&installed)
}

/// Whether the engine of a host is known to be older than this version.
pub fn predates(host: &Host, version: EngineVersion) -> bool {
    let installed = host
        .version
        .peek()
        .and_then(|installed| EngineVersion::parse(&installed.engine));
    installed.is_some_and(|installed| installed < version)
}

fn describe_untested(engines: &BTreeSet<&str>) -> Option<String> {
    let known = || {
        engines
            .iter()
            .filter(|engine| version_order(engine).is_some())
    };
    let newest = known().max_by_key(|engine| version_order(engine))?;
    let oldest = known().min_by_key(|engine| version_order(engine))?;

    let (engine, comparison) = if version_order(newest) > version_order(NEWEST) {
        (newest, "newer")
    } else if version_order(oldest) < version_order(OLDEST) {
        (oldest, "older")
    } else {
        return None;
    };
    Some(format!(
        "engine {engine} is {comparison} than any that this swarm-doctor was tested with, so a finding may be wrong"
    ))
}

/// The sort key of a version, and whether it is a release. A development build thus comes before the release with its number.
fn version_order(engine: &str) -> Option<(EngineVersion, bool)> {
    Some((EngineVersion::parse(engine)?, !engine.ends_with("-dev")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_engine_outside_the_tested_range_gets_a_note() {
        assert!(
            describe_untested(&["17.03.0-ce"].into())
                .unwrap()
                .starts_with("engine 17.03.0-ce is older")
        );
        for engine in TESTED
            .into_iter()
            .chain(["20.10.24+dfsg1", "29.7.3", "master", ""])
        {
            assert_eq!(describe_untested(&[engine].into()), None, "{engine}");
        }
        for engine in ["29.10.3", "29.10.3-dev", "29.11.0", "30.0.0-rc.1"] {
            let said = describe_untested(&["29.7.2", engine].into()).unwrap();
            assert!(
                said.starts_with(&format!("engine {engine} is newer")),
                "{said}"
            );
        }
    }

    #[test]
    fn the_manual_lists_the_tested_engines() {
        let manual = include_str!("../../../../docs/install.md");
        assert!(
            TESTED
                .iter()
                .all(|engine| manual.contains(&format!("| {engine} |")))
        );
        assert!(TESTED.is_sorted_by_key(|engine| version_order(engine)));
    }
}
