//! `--force-new-cluster`: the user asks for the last resort explicitly. The operation's own guards still apply.

use super::Swarm;
use crate::error::{FixError, Result};
use crate::plan::forces_cluster_on;
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_diagnosis::judge::Cause;
use swarm_facts::Host;
use swarm_model::remedies::new_cluster::on_request;
use swarm_model::{CheckContext, Confidence, Finding};

/// The check whose remedy is a new cluster.
pub(crate) const LOST_QUORUM: &str = "swarm/lost-quorum";

impl Swarm {
    /// Makes a new cluster on this node the remedy of the lost quorum.
    ///
    /// # Errors
    /// If the swarm has a leader, or this node is not a manager.
    pub(crate) fn ask_for_new_cluster(&mut self) -> Result<()> {
        // The node list can be read only while the swarm has a leader.
        let has_leader = self.snapshot.nodes.peek().is_some();
        if has_leader {
            return Err(refused("the swarm has a leader"));
        }

        let host = self.own_host();
        let new_cluster_remedy = host
            .and_then(on_request)
            .ok_or_else(|| refused("this node is not a manager"))?;

        let Some(mut finding) = self
            .diagnosis
            .all_findings()
            .find(|finding| finding.check == LOST_QUORUM)
            .cloned()
        else {
            return Err(refused(
                "the doctor has not seen yet that the leader is lost, and an election can take two minutes",
            ));
        };

        // The check lowers its confidence if some host answers at the port of a lost manager. The operation probes that host
        // itself before it changes anything, so it is enough here that the engine reports having no leader.
        if let Some(host) = host
            && let Some(info) = host.info.peek()
            && has_error(ErrorClass::Leaderless, &info.swarm.error)
        {
            finding.confidence = Confidence::High;
        }

        // If the check already offers a new cluster here, keep its remedy, because that names the managers that are gone.
        if !self.offers_new_cluster_here(&finding) {
            finding.remedy = Some(new_cluster_remedy);
        }

        // The lost quorum may be listed under another root cause, such as a stopped engine. It takes the place of that cause.
        let mut causes = self.diagnosis.findings.iter_mut();
        if let Some(cause) = causes.find(|cause| involves_lost_quorum(cause)) {
            cause.finding = finding;
        }
        Ok(())
    }

    fn offers_new_cluster_here(&self, finding: &Finding) -> bool {
        let (Some(remedy), Some(here)) = (&finding.remedy, self.here()) else {
            return false;
        };
        remedy
            .steps
            .iter()
            .any(|step| forces_cluster_on(step, here))
    }

    /// A manager without a leader knows the others only by their addresses. This adds the names of those that were examined.
    pub(crate) fn with_hostnames(&self, managers: &[String]) -> Vec<String> {
        let mut names = managers.to_vec();
        for node in CheckContext::new(&self.snapshot).roster().nodes() {
            let current_addr = node.present;
            if current_addr.is_some_and(|addr| managers.contains(&addr.to_string())) {
                names.push(node.name.to_string());
            }
        }
        names
    }

    pub(super) fn own_host(&self) -> Option<&Host> {
        let here = self.here()?;
        self.snapshot.hosts.iter().find(|host| host.name == *here)
    }

    /// The addresses of the examined hosts whose own engine says that it is not in this swarm.
    pub(crate) fn departed(&self) -> Vec<IpAddr> {
        let swarm_id = self.own_host().and_then(Host::swarm_id);
        let roster = CheckContext::new(&self.snapshot).roster();
        let current_addresses = roster.nodes().iter().filter_map(|node| node.present);
        current_addresses
            .filter(|addr| roster.non_member_at(*addr, swarm_id).is_some())
            .collect()
    }
}

fn involves_lost_quorum(cause: &Cause) -> bool {
    cause.finding.check == LOST_QUORUM
        || cause
            .consequences
            .iter()
            .any(|finding| finding.check == LOST_QUORUM)
}

fn refused(why: &str) -> FixError {
    FixError::Refused(format!(
        "{why}, so --force-new-cluster is refused. Nothing was changed"
    ))
}
