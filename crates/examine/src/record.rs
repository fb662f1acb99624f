//! Takes the looks of one round, and judges nothing.

use crate::fleet::{self, Reach};
use crate::{Inquiry, request};
use std::sync::LazyLock;
use std::time::Duration;
use swarm_catalogue::ErrorSource;
use swarm_diagnosis::judge::ExaminedHost;
use swarm_diagnosis::policy::Policy;
use swarm_facts::NodeName;
use swarm_facts::bundle::Bundle;
use swarm_facts::other_nodes::Missing;
use swarm_model::Look;
use swarm_model::engine::regressions::REGRESSIONS;
use swarm_options::{Sites, Source};
use swarm_terminal::Progress;
use swarm_terminal::error::ExpectedError;

/// The longest capture that nobody has asked for. It ends once each peer has answered, or has had the time to.
const CAPTURE_LIMIT: Duration = Duration::from_secs(25);
/// How many reasons an error lists if no node could be examined.
const MAX_LISTED: usize = 5;

/// The facts of one round.
#[derive(Debug, Default)]
pub struct Record {
    /// The facts of each node; its bundle was dropped when it arrived.
    pub members: Vec<ExaminedHost>,
    /// The nodes that were not examined, each with the reason.
    pub missing: Vec<Missing>,
    /// Where commands for each examined host can run, by its hostname.
    pub reach: Vec<(NodeName, Reach)>,
}

impl Record {
    pub(crate) fn ensure_has_host(&self) -> Result<(), ExpectedError> {
        if !self.members.is_empty() {
            return Ok(());
        }
        let reasons = Vec::from_iter(
            self.missing
                .iter()
                .take(MAX_LISTED)
                .map(ToString::to_string),
        );
        Err(ExpectedError::usage(format!(
            "no node could be examined: {}",
            reasons.join("; ")
        )))
    }
}

impl Inquiry<'_> {
    /// Collects the facts, for a command that shows or saves them without a verdict.
    ///
    /// # Errors
    /// If the options cannot be used, or a bundle cannot be read or written.
    pub async fn record(&self, policy: &Policy) -> Result<Record, ExpectedError> {
        if !self.scope.bundle.is_empty() {
            let members = crate::read_hosts(&self.scope.bundle)?;
            return Ok(Record {
                members,
                ..Record::default()
            });
        }
        // The embedded tables are parsed in the background. If no thread can be started, each is parsed on its first use.
        let _ = std::thread::Builder::new().spawn(parse_tables);

        if self.scope.fleet.all_nodes || !self.looks.nodes().is_empty() {
            let mut source = self.source_with_looks(policy);
            source.request_at = find_entrance(&source).await;
            return Box::pin(fleet::gather(self, &source, policy)).await;
        }

        let bundle = self.bundle_of_one_host(policy).await?;
        if let Some(path) = self.save {
            swarm_bundle::write(&bundle, path)?;
        }
        Ok(Record {
            members: vec![ExaminedHost::collected(bundle)],
            ..Record::default()
        })
    }

    /// The facts of the host that the options name, before they are parsed.
    ///
    /// # Errors
    /// If the options cannot be used, or ssh brings no bundle.
    pub async fn bundle_of_one_host(&self, policy: &Policy) -> Result<Bundle, ExpectedError> {
        let _progress = Progress::start(self.shows_progress, "examining the swarm");
        let source = self.source_with_looks(policy);
        Box::pin(fleet::collect(&source, policy, self.asked.clone())).await
    }

    /// The options of the user, with the looks that the policy and earlier rounds want.
    fn source_with_looks(&self, policy: &Policy) -> Source {
        let asked = &self.scope.source;
        let wants_gossip = policy.asks_about_gossip() || self.looks.has(&Look::Gossip);
        Source {
            listed_urls: [&asked.listed_urls[..], &policy.urls].concat(),
            masked_urls: [&asked.masked_urls[..], &policy.masked_urls].concat(),
            request_sites: match policy.sites {
                Some(Sites::Brief) if self.looks.has(&Look::SlowSites) => Some(Sites::Patient),
                sites => sites.or(asked.request_sites),
            },
            listen: asked.listen.or(wants_gossip.then_some(CAPTURE_LIMIT)),
            ..asked.clone()
        }
    }
}

/// All nodes must send the request of a question to the same node, so this one chooses its address.
async fn find_entrance(source: &Source) -> Option<std::net::IpAddr> {
    source.request.as_ref()?;
    // Options that are invalid are reported when the nodes are examined.
    let options = request::options(source, request::ExtraFacts::default()).ok()?;
    swarm_collect::entrance(&swarm_collect::Session::open(options).await).await
}

/// Parses the embedded tables that every run needs, while the collectors wait for the engine.
fn parse_tables() {
    ErrorSource::Sign.rows();
    ErrorSource::EngineLog.rows();
    LazyLock::force(&REGRESSIONS);
}
