//! The file format of a fault of the shop.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::fault::{Step, files};
use crate::report::has_word;

/// One fault: how to make and undo it, which request it breaks, and what its true cause is.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Fault {
    /// The name of its file, without the extension.
    #[serde(skip)]
    pub name: String,
    /// The fault in one sentence.
    pub say: String,
    /// What curl requests, and `why` is asked about.
    pub(super) url: String,
    /// The node where curl runs, if that is not the client outside.
    pub(super) client: Option<String>,
    /// Further options of curl.
    #[serde(default)]
    pub(super) curl: Vec<String>,
    /// What `why --wait` is asked about, if that is not the stack.
    pub(super) service: Option<String>,
    /// Seconds between the last step and the request.
    #[serde(default)]
    pub(super) pause: u64,
    /// It runs after the others, because the logs of the engines tell of it for minutes.
    #[serde(default)]
    last: bool,
    pub(super) cause: Cause,
    pub(super) make: Vec<Step>,
    pub(super) undo: Vec<Step>,
}

/// The findings that count as the true cause.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cause {
    /// Any finding of these checks.
    #[serde(default)]
    checks: Vec<String>,
    /// Any finding whose subject and summary have all words of one of these lists.
    words: Vec<Vec<String>>,
}

impl Cause {
    pub(super) fn accepts(&self, check: &str, headline: &str) -> bool {
        self.checks.iter().any(|accepted| accepted == check)
            || self
                .words
                .iter()
                .any(|words| words.iter().all(|word| has_word(headline, word)))
    }
}

/// The faults in a folder, in the order in which they run.
pub fn faults(folder: &Path) -> Result<Vec<Fault>> {
    let mut faults = Vec::new();
    for path in files(folder)? {
        faults.push(read(&path).with_context(|| format!("failed to read {}", path.display()))?);
    }
    faults.sort_by_key(|fault| fault.last);
    Ok(faults)
}

fn read(path: &Path) -> Result<Fault> {
    let fault: Fault = toml::from_str(&fs::read_to_string(path)?)?;
    fault
        .make
        .iter()
        .chain(&fault.undo)
        .try_for_each(Step::check)?;
    ensure!(
        !fault.cause.words.iter().any(Vec::is_empty),
        "an empty list of words would accept any finding"
    );
    Ok(Fault {
        name: path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned(),
        ..fault
    })
}

#[cfg(test)]
mod tests {
    use super::{Cause, faults};
    use std::path::Path;

    #[test]
    fn every_fault_file_is_valid() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../live/shop");
        assert!(!faults(&folder).unwrap().is_empty());
    }

    #[test]
    fn a_cause_is_accepted_by_its_check_or_by_all_words_of_one_list() {
        let cause: Cause =
            toml::from_str("checks = ['a/b']\nwords = [['node2', '80'], ['MTU']]").unwrap();
        assert!(cause.accepts("a/b", "anything"));
        assert!(cause.accepts("c/d", "node2 drops 80/tcp"));
        assert!(!cause.accepts("c/d", "node2 drops 8080/tcp"));
        assert!(!cause.accepts("c/d", "node1 drops 80/tcp"));
    }
}
