//! `--force-new-cluster`: the user asks for the last resort. The guards of its operation still decide.

use super::Swarm;
use crate::error::{FixError, Result};
use std::net::IpAddr;
use swarm_catalogue::{Kind, shows};
use swarm_facts::Host;
use swarm_facts::engine::Info;
use swarm_model::remedies::new_cluster::on_request;
use swarm_model::{CheckContext, Confidence, Step};

/// The check whose remedy it is.
pub(crate) const LOST_QUORUM: &str = "swarm/lost-quorum";

impl Swarm {
    /// Makes a new cluster on this node the remedy of the lost quorum.
    ///
    /// # Errors
    /// If the swarm has a leader, or this node is no manager.
    pub(super) fn ask_for_new_cluster(&mut self) -> Result<()> {
        let refused = |why: &str| {
            FixError::Refused(format!(
                "{why}, so --force-new-cluster is refused. Nothing was changed"
            ))
        };
        if self.snapshot.nodes.peek().is_some() {
            return Err(refused("the swarm has a leader"));
        }

        let host = self.own_host();
        let remedy = host
            .and_then(on_request)
            .ok_or_else(|| refused("this node is not a manager"))?;

        let mut all = self.diagnosis.all_findings();
        let mut finding = all.find(|finding| finding.check == LOST_QUORUM).cloned().ok_or_else(|| {
            refused("the doctor has not seen yet that the leader is lost, and an election can take two minutes")
        })?;
        drop(all);

        // A host that answers at the manager port lowers the check's confidence. The operation finds out who that is.
        let says_so = |info: &Info| shows(Kind::Leaderless, &info.swarm.error);
        if host.and_then(|host| host.info.peek()).is_some_and(says_so) {
            finding.confidence = Confidence::High;
        }

        // The check's own step names the managers that it has seen to be gone.
        let mut steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
        if !steps.any(|step| matches!(step, Step::ForceNewCluster { node, .. } if self.here().is_some_and(|here| node.is(here)))) {
            finding.remedy = Some(remedy);
        }

        // Another finding, such as a stopped engine elsewhere, may be shown as its cause.
        let mut causes = self.diagnosis.findings.iter_mut();
        let is_its = |cause: &&mut swarm_diagnosis::judge::Cause| {
            std::iter::once(&cause.finding)
                .chain(&cause.consequences)
                .any(|other| other.check == LOST_QUORUM)
        };
        if let Some(cause) = causes.find(is_its) {
            cause.finding = finding;
        }
        Ok(())
    }

    /// A manager without a leader knows the others only by their addresses. This adds the names of those that were examined.
    pub(crate) fn with_hostnames(&self, managers: &[String]) -> Vec<String> {
        let mut names = managers.to_vec();
        for node in CheckContext::new(&self.snapshot).roster().nodes() {
            if node
                .present
                .is_some_and(|addr| managers.contains(&addr.to_string()))
            {
                names.push(node.name.to_string());
            }
        }
        names
    }

    fn own_host(&self) -> Option<&Host> {
        let here = self.here()?;
        self.snapshot.hosts.iter().find(|host| host.name == *here)
    }

    /// The addresses of the examined hosts whose own engine says that it is not in this swarm.
    pub(super) fn departed(&self) -> Vec<IpAddr> {
        let swarm = self.own_host().and_then(Host::swarm_id);
        let roster = CheckContext::new(&self.snapshot).roster();
        let present = roster.nodes().iter().filter_map(|node| node.present);
        present
            .filter(|addr| roster.outsider_at(*addr, swarm).is_some())
            .collect()
    }
}
