//! The one examination: take the first looks, judge, and take the looks that the findings want until none is left or allowed.

use crate::ExtraFacts;
use crate::fleet::{Login, Reach};
use crate::looks::{Logins, Looks};
use futures_util::future::LocalBoxFuture;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use swarm_diagnosis::Examination;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::Question;
use swarm_facts::connection::Connection;
use swarm_facts::{Host, NodeName, Vantage};
use swarm_model::Findings;
use swarm_model::members::moved_host::MovedHost;
use swarm_options::{Run, Scope, Source};
use swarm_terminal::error::ExpectedError;

/// What a command wants to have examined.
#[derive(Clone, Default)]
pub struct Inquiry<'a> {
    /// Where the facts come from.
    pub scope: Scope,
    /// What is examined beyond what every run examines.
    pub asked: ExtraFacts,
    /// Where the facts are saved as a bundle.
    pub save: Option<&'a Path>,
    /// How many last lines of each log other nodes send.
    pub log_lines: Option<usize>,
    /// Hosts to examine beside all nodes, although the swarm may not list them.
    pub further_hosts: &'a [IpAddr],
    /// The nodes that are reached at new addresses.
    pub moved_hosts: &'a [MovedHost],
    /// Whether the examination keeps all facts of each node, as a question about one of them needs.
    pub keeps_node_facts: bool,
    /// Whether a terminal may show the progress.
    pub shows_progress: bool,
    /// Whether it may log in to a node at which a finding points.
    pub logins: Logins<'a>,
    /// The looks of the examinations before this one.
    pub looks: Looks,
    /// Where interrupted fixes are found.
    pub receipts: Option<Receipts>,
}

/// The receipts of this host's fixes. Only the crate that writes them can read them.
#[derive(Clone)]
pub struct Receipts {
    /// The folder that holds them.
    pub state_dir: PathBuf,
    /// Reports the interrupted fixes in that folder, and those that other hosts have named.
    pub find_interrupted: fn(&[Host], &Source, &Path) -> Option<Findings<'static>>,
}

/// The result of an [`Inquiry`].
pub struct Examined {
    /// The facts and their diagnosis.
    pub examination: Examination,
    /// Where commands for each host can run, by its hostname. Empty unless other nodes were tried.
    pub reach: Vec<(NodeName, Reach)>,
}

impl<'a> Inquiry<'a> {
    /// Examines what these options name.
    pub fn of(scope: Scope) -> Self {
        Self {
            scope,
            ..Self::default()
        }
    }

    /// Examines what the options of `run` name.
    pub fn of_run(run: &'a Run) -> Self {
        Self {
            save: run.save.as_deref(),
            ..Self::of(Scope {
                source: run.source.clone(),
                fleet: run.fleet.clone(),
                bundle: run.bundle.clone(),
            })
        }
    }

    /// Adds the probe, the request or the details that a question needs.
    #[must_use]
    pub fn about(mut self, question: Question) -> Self {
        let source = &mut self.scope.source;
        match question {
            Question::Connection { client, host, port } => {
                source.connections.push(Connection { client, host, port })
            }
            Question::Url(url) => source.request = Some(url),
            Question::Name(name) => {
                source.focus = Some(name.trim_start_matches("service/").to_owned())
            }
            Question::Port(_) => {}
        }
        self
    }

    /// Whether this host alone is examined as it is now, rather than a bundle, another host or the files of another system.
    pub fn is_about_this_host(&self) -> bool {
        let Scope {
            source,
            fleet,
            bundle,
        } = &self.scope;
        let is_without_ssh = || matches!(Login::of(source), Ok(None));
        bundle.is_empty() && !fleet.all_nodes && source.root == Path::new("/") && is_without_ssh()
    }

    /// The policy for a gate: without root on the engine's host, it asks only the API, which is all that deploy credentials allow.
    pub async fn within_rights(&self, policy: Policy) -> Policy {
        let Scope {
            source,
            fleet,
            bundle,
        } = &self.scope;
        let mut coverage = policy.selection.coverage();
        if coverage.api_only
            || fleet.all_nodes
            || !bundle.is_empty()
            || source.root != Path::new("/")
        {
            return policy;
        }
        coverage.api_only = match Login::of(source) {
            Ok(Some(login)) => login.lacks_root().await,
            Ok(None) => !nix::unistd::geteuid().is_root(),
            Err(_) => false,
        };
        policy.covering(coverage)
    }

    /// Examines the swarm. Each round collects all facts anew, so that no verdict mixes two moments.
    ///
    /// # Errors
    /// If the options cannot be used, or no facts can be had at all.
    pub fn examine<'s>(
        &'s self,
        policy: &'s Policy,
    ) -> LocalBoxFuture<'s, Result<Examined, ExpectedError>> {
        Box::pin(async move {
            // A bundle has only the looks that its run has taken.
            if !self.scope.bundle.is_empty() {
                let examination = self.judge_bundles(policy)?;
                return Ok(Examined {
                    examination,
                    reach: Vec::new(),
                });
            }

            let mut examined = self.examine_once(policy).await?;
            while self
                .looks
                .add_wanted(&examined.examination, self, policy)
                .await
            {
                examined = self.examine_once(policy).await?;
            }
            self.looks.end_examination(&examined.examination.diagnosis);
            Ok(examined)
        })
    }

    fn judge_bundles(&self, policy: &Policy) -> Result<Examination, ExpectedError> {
        if self.keeps_node_facts {
            Examination::with_policy(crate::read_hosts(&self.scope.bundle)?, policy)
        } else {
            Examination::of_bundles(&self.scope.bundle, policy)
        }
    }

    async fn examine_once(&self, policy: &Policy) -> Result<Examined, ExpectedError> {
        let record = self.record(policy).await?;
        record.ensure_has_host()?;
        let mut examination = if self.keeps_node_facts {
            Examination::with_policy(record.members, policy)?
        } else {
            Examination::for_report(record.members, policy)?
        };

        // Receipts are files on a host, which its API does not show.
        if examination.diagnosis.header.vantage != Vantage::Api
            && let Some(Receipts {
                state_dir,
                find_interrupted,
            }) = &self.receipts
            && let Some(findings) =
                find_interrupted(&examination.snapshot.hosts, &self.scope.source, state_dir)
        {
            examination.diagnosis = examination.diagnosis.with_first(findings, policy);
        }
        Ok(Examined {
            examination,
            reach: record.reach,
        })
    }
}
