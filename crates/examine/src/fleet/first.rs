//! The host that is asked first, and from which the other nodes are known.

use super::login::Login;
use crate::request::{ExtraFacts, options};
use swarm_bundle::{fit, shorten_logs};
use swarm_collect::{Options, Program, Session};
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::Bundle;
use swarm_facts::{FactGroup, Snapshot};
use swarm_model::links::reachability::probes_by_peer;
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;

/// The facts that name the other nodes.
const MEMBERSHIP_FACTS: [FactGroup; 8] = [
    FactGroup::DaemonJson,
    FactGroup::EngineProcess,
    FactGroup::Info,
    FactGroup::Nodes,
    FactGroup::Networks,
    FactGroup::SwarmState,
    FactGroup::Certificates,
    FactGroup::Interfaces,
];

/// The host of the engine that the options name.
pub(super) enum FirstHost {
    /// This process talks to the host's engine.
    Direct(Box<Session>),
    /// The host was examined over ssh.
    Ssh(Login, Box<Bundle>),
}

impl FirstHost {
    pub(super) async fn new(
        source: &Source,
        asked: ExtraFacts,
        programs: Vec<Program>,
        arguments: &[String],
        keep_program: bool,
    ) -> Result<Self, ExpectedError> {
        let Some(login) = Login::of(source)? else {
            let options = Options {
                programs,
                ..options(source, asked)?
            };
            let session = Session::open(options).await;
            return Ok(Self::Direct(Box::new(session)));
        };

        let bundle = login
            .bundle(source, arguments.to_vec(), keep_program)
            .await?;
        Ok(Self::Ssh(login, Box::new(bundle)))
    }

    /// Collects just enough to find the other nodes.
    pub(super) async fn membership_facts(&self) -> Snapshot {
        match self {
            Self::Direct(session) => {
                Snapshot::from_bundle(&session.partial(&MEMBERSHIP_FACTS).await)
            }
            Self::Ssh(_, bundle) => Snapshot::from_bundle(bundle),
        }
    }

    /// Whether the host has probed this address, and has got no answer at all.
    pub(super) async fn finds_silent(&self, addr: &str) -> bool {
        let sent;
        let probes = match self {
            Self::Direct(session) => session.fact::<artifact::Probes>().await,
            Self::Ssh(_, bundle) => {
                sent = artifact::Probes::read(bundle);
                &sent
            }
        };
        let mut peers = probes_by_peer(probes.items()).into_iter();
        peers.any(|reach| addr.parse() == Ok(reach.peer.addr) && !reach.host_answers())
    }

    /// Whether the host's files and kernel can be read, and not only its engine's API.
    pub(super) fn shows_host(&self) -> bool {
        match self {
            Self::Direct(session) => session.vantage != swarm_facts::Vantage::Api,
            Self::Ssh(..) => true,
        }
    }

    pub(super) fn login(&self) -> Option<&Login> {
        match self {
            Self::Direct(_) => None,
            Self::Ssh(login, _) => Some(login),
        }
    }

    /// Collects all facts of the host.
    pub(super) async fn bundle(&self, log_lines: Option<usize>) -> Bundle {
        let mut bundle = match self {
            Self::Direct(session) => session.bundle().await,
            // The other host has already applied the limits below.
            Self::Ssh(_, bundle) => return (**bundle).clone(),
        };

        if let Some(lines) = log_lines {
            shorten_logs(&mut bundle, lines);
        }
        // This drops the artifacts that exceed the size limits of a bundle.
        fit(&mut bundle);
        bundle
    }
}
