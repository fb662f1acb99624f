//! Where a run stands in relation to the engine that it examines.

use crate::{Fact, GapReason, Host};
use serde::{Deserialize, Serialize};

/// What a run can see of the engine's host. It is established once, before any fact is collected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Vantage {
    /// On the engine's host.
    #[default]
    Node,
    /// On the engine's host, for a user on another machine.
    Ssh,
    /// In a container, outside some of the engine's namespaces.
    Container,
    /// Only the engine's API is asked, because the user wants that or the engine runs elsewhere.
    Api,
    /// A copy of a host's files.
    Copy,
    /// One file, without a host.
    File,
}

impl Host {
    /// From where this host was examined.
    pub fn vantage(&self) -> Vantage {
        if let Some(recorded) = self.recorded_vantage.peek() {
            return *recorded;
        }

        // Bundles of earlier releases show a remote engine only by the files that they lack.
        let has_no_files = matches!(
            &self.daemon_json,
            Fact::Unseen(gap) if matches!(gap.why, GapReason::NotApplicable { .. })
        );
        let has_engine_answered = self.info.peek().is_some();
        if has_no_files && has_engine_answered {
            Vantage::Api
        } else {
            Vantage::Node
        }
    }
}

impl crate::bundle::Bundle {
    /// Records from where the facts in this bundle were seen.
    pub fn set_vantage(&mut self, vantage: Vantage) {
        let content = serde_json::json!(vantage).to_string().into_bytes();
        self.put_answer::<crate::artifact::RecordedVantage>("the run itself", content);
    }
}
