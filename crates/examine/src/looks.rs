//! The further looks that an examination takes, and which of the wanted ones it may take.

use crate::Inquiry;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_facts::{NodeName, Snapshot, Vantage};
use swarm_model::phrase::join_names;
use swarm_model::{Look, Subject};
use swarm_terminal::Console;

/// The most nodes that one examination logs in to by itself.
const MAX_LOGINS: usize = 8;

/// Whether a command may log in to a node at which a finding points.
#[derive(Clone, Copy, Default)]
pub enum Logins<'a> {
    /// It never does.
    #[default]
    Never,
    /// It does if the configuration allows it.
    IfConfigured,
    /// Likewise. If the configuration does not say, it asks once.
    AfterQuestion(&'a Console),
}

/// The looks that were taken. Its clones share them, so that a command which examines again repeats them. Otherwise a finding
/// would be gone only because nobody has looked.
#[derive(Clone, Default)]
pub struct Looks(Arc<Mutex<Taken>>);

#[derive(Default)]
struct Taken {
    looks: BTreeSet<Look>,
    /// The names or addresses of the nodes to examine beside this one.
    nodes: Vec<String>,
    /// The nodes that could not be examined. Further logins might get this host banned there.
    failed: BTreeSet<NodeName>,
    /// The user's answer to the question about logins.
    answer: Option<bool>,
}

impl Looks {
    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn has(&self, look: &Look) -> bool {
        self.taken().looks.contains(look)
    }

    pub(crate) fn nodes(&self) -> Vec<String> {
        self.taken().nodes.clone()
    }

    /// Adds the wanted looks that are new and allowed. Returns whether there are any. A look counts as taken even if it fails.
    pub(crate) async fn add_wanted(
        &self,
        examination: &Examination,
        inquiry: &Inquiry<'_>,
        policy: &Policy,
    ) -> bool {
        let Examination {
            snapshot,
            diagnosis,
            ..
        } = examination;
        let wanted = diagnosis.leads().map(|wanted| wanted.look.clone());
        let (mut elsewhere, here): (Vec<_>, Vec<_>) = wanted
            .filter(|look| !self.has(look))
            .partition(Look::is_on_other_node);

        let mut nodes = Vec::new();
        {
            let taken = self.taken();
            let is_new = |node: &String| {
                !taken.nodes.contains(node) && !taken.failed.contains(&NodeName(node.clone()))
            };
            for node in elsewhere
                .iter()
                .flat_map(|look| nodes_for(look, snapshot))
                .filter(is_new)
            {
                if !nodes.contains(&node) && taken.nodes.len() + nodes.len() < MAX_LOGINS {
                    nodes.push(node);
                }
            }
        }
        let is_on_node = inquiry.is_about_this_host() && diagnosis.header.vantage == Vantage::Node;
        if nodes.is_empty()
            || !is_on_node
            || !self
                .may_log_in(&nodes, diagnosis, inquiry.logins, policy)
                .await
        {
            elsewhere.clear();
            nodes.clear();
        }

        let has_new = !here.is_empty() || !elsewhere.is_empty();
        let mut taken = self.taken();
        taken.looks.extend(here.into_iter().chain(elsewhere));
        taken.nodes.extend(nodes);
        has_new
    }

    async fn may_log_in(
        &self,
        nodes: &[String],
        diagnosis: &Diagnosis,
        logins: Logins<'_>,
        policy: &Policy,
    ) -> bool {
        let console = match (logins, policy.allows_ssh) {
            (Logins::Never, _) | (Logins::IfConfigured, None) => return false,
            (_, Some(is_allowed)) => return is_allowed,
            (Logins::AfterQuestion(console), None) => console,
        };
        if let Some(answer) = self.taken().answer {
            return answer;
        }

        if let Some(cause) = diagnosis.findings.first() {
            console.say(
                swarm_terminal::MessageKind::Bad,
                &format!("So far: {}.", cause.finding.summary),
            );
        }
        let question = format!(
            "{} may show more. Look there over ssh? [y/n]",
            join_names(nodes)
        );
        let answer = console.ask(&question).await;
        let agrees =
            answer.is_some_and(|answer| ["y", "yes"].contains(&answer.to_lowercase().as_str()));
        self.taken().answer = Some(agrees);
        agrees
    }

    /// Keeps the looks for the next examination while there is a finding, except those at nodes that could not be examined.
    pub(crate) fn end_examination(&self, diagnosis: &Diagnosis) {
        let mut taken = self.taken();
        if !taken.nodes.is_empty() {
            for (subject, _) in diagnosis.not_examined() {
                if let Subject::Node(node) = subject {
                    taken.failed.insert(node.clone());
                }
            }
        }

        let Taken {
            looks,
            nodes,
            failed,
            ..
        } = &mut *taken;
        nodes.retain(|node| !failed.contains(&NodeName(node.clone())));
        if diagnosis.worst_severity() < Some(swarm_model::Severity::Warning) {
            // A slow site stays slow, and each brief request to it would be wasted.
            looks.retain(|look| *look == Look::SlowSites);
            nodes.clear();
        }
    }
}

/// The nodes for a look, as this node knows them: by name, or else by address.
fn nodes_for(look: &Look, snapshot: &Snapshot) -> Vec<String> {
    let peers = swarm_facts::peers_of(snapshot).into_iter();
    let is_meant = |peer: &swarm_facts::link::Peer| match look {
        Look::Node(name) => peer.label() == name.as_str() || peer.addr.to_string() == name.as_str(),
        Look::Manager => peer.manager_port.is_some(),
        Look::AllNodes => true,
        Look::Gossip | Look::SlowSites => false,
    };
    peers.filter(is_meant).map(|peer| peer.label()).collect()
}
