//! The state of one run of `--fix`, and the services that its conversations use: examining the swarm, preparing and
//! applying jobs, and asking for secrets. The `driver` module decides what happens next.

mod addresses;
mod closing;
mod dry_run;
mod forced;
mod job;
mod move_offer;
mod moved;
mod one_update;
mod recheck;
mod rejoin;
mod safeguards;
mod secrets;
mod swarm;
mod tally;

use crate::context::FixContext;
use crate::decision::ConsentTerms;
use crate::error::{Expected, Result};
use crate::lock::StateLock;
use crate::node_changes::{LocalExecutor, NodeChanges};
use crate::ops::PlannedOperations;
use crate::permission::Permission;
use crate::signals::Interrupts;
use crate::stack_file::{self, Origin};
use crate::system::System;
use crate::system::real::RealSystem;
use crate::system::replay::Replay;
use std::cell::{Cell, OnceCell};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_diagnosis::policy::Policy;
use swarm_facts::NodeName;
use swarm_model::Finding;
use swarm_model::members::moved_host::MovedHost;
use swarm_options::{Fixing, Level, Run, Via};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, MessageKind};

pub(crate) use forced::LOST_QUORUM;
pub(crate) use job::Job;
pub(crate) use move_offer::Move;
pub(crate) use moved::AgreedMove;
pub(crate) use swarm::{ReachableNode, Swarm};
pub(crate) use tally::{Applied, Tally};

/// How long the effects of a fix on other checks may take to settle.
pub(crate) const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

/// One run of `--fix`.
pub(super) struct Session<'a> {
    /// The options that say what to examine. They gain `--all-nodes` if the user agrees to follow a cause to another node.
    pub(super) run_options: Run,
    pub(super) fix_options: &'a Fixing,
    pub(super) permission: Permission<'a>,
    /// The ID of the only check whose findings are fixed.
    pub(super) only_check: Option<&'a str>,
    /// `--force-new-cluster`.
    pub(super) forces_cluster: bool,
    pub(super) mode: Mode<'a>,
    pub(super) policy: &'a Policy,
    pub(super) console: &'a Console,
    pub(super) interrupts: Interrupts,
    /// Whether the user can still be asked to go to other nodes.
    pub(super) may_offer_ssh: bool,
    /// The user is asked only once.
    pub(super) has_declined_ssh: Cell<bool>,
    /// The hosts that the user has agreed to log in to, although the swarm may not list them.
    pub(super) further_hosts: Vec<IpAddr>,
    /// The nodes that were looked for at new addresses.
    pub(super) moved_hosts: Vec<MovedHost>,
    /// The further looks that its examinations have taken.
    pub(super) looks: swarm_examine::Looks,
    pub(super) stack_file: Option<StackFile>,
    /// The lock on the receipts, taken on first use. A host that is not a node needs it only to edit a stack file.
    pub(super) state_lock: OnceCell<StateLock>,
    /// Set once the user has been asked for the unlock key. It holds `None` if they gave no key.
    pub(super) unlock_key: OnceCell<Option<swarm_collect::Secret>>,
}

/// Whether a session changes real hosts or plays a recording.
#[derive(Clone, Copy)]
pub(crate) enum Mode<'a> {
    /// On this host, and perhaps on others over ssh.
    Live,
    /// On a recording. Nothing is locked, written or started.
    Recorded(&'a Replay),
}

/// The file of `--stack`.
pub(super) struct StackFile {
    /// The path with its links resolved.
    pub(super) path: PathBuf,
    pub(super) text: String,
    /// The stack that was deployed from this file, found by comparing the file with the running services.
    ///
    /// It is worked out only once, before the first repair. If two stacks match the file and one of them is then repaired,
    /// a second comparison would match only the other one.
    pub(super) origin: OnceCell<Origin>,
    /// The stack that the user has confirmed, if the origin was in doubt.
    pub(super) confirmed: OnceCell<String>,
}

impl StackFile {
    /// Refuses a file that could not be edited, so that this is known before anything is changed.
    pub(crate) fn read(given: &Path) -> Expected<Self> {
        let refused = |why: &dyn std::fmt::Display| {
            ExpectedError::usage(format!("cannot edit {}: {why}", given.display()))
        };

        let path = given
            .canonicalize()
            .map_err(|error| ExpectedError::file("read", given, &error))?;
        let content = RealSystem::of_files()
            .config(&path)
            .map_err(|error| ExpectedError::usage(error.to_string()))?;
        let text = String::from_utf8(content.unwrap_or_default())
            .map_err(|_| refused(&"it is not UTF-8"))?;
        stack_file::validate(&text).map_err(|obstacle| refused(&obstacle))?;

        Ok(Self {
            path,
            text,
            origin: OnceCell::new(),
            confirmed: OnceCell::new(),
        })
    }
}

impl Session<'_> {
    pub(crate) async fn context<'s>(
        &self,
        system: &'s dyn System,
        here: NodeName,
        swarm: &Swarm,
    ) -> FixContext<'s> {
        FixContext {
            cluster: swarm.diagnosis.header.cluster_id.clone(),
            manager_addr: self.fix_options.manager.clone(),
            lost_addresses: self.fix_options.lost.clone(),
            bundles_to_compare: self.fix_options.compare.clone(),
            advertise_addr: self.fix_options.advertise_addr.clone(),
            ..FixContext::new(system, here, self.interrupts.clone()).await
        }
    }

    pub(crate) fn may_ask_about_ssh(&self) -> bool {
        !self.permission.yes && !self.has_declined_ssh.get() && matches!(self.mode, Mode::Live)
    }

    /// Switches the run to `--all-nodes` and replaces `swarm` with a new examination, provided that ssh reaches another host.
    pub(crate) async fn extend_to_all_nodes(&mut self, swarm: &mut Swarm) {
        let had_all_nodes = self.run_options.fleet.all_nodes;
        self.may_offer_ssh = false;
        self.run_options.fleet.all_nodes = true;
        self.run_options.fleet.via = Via::Ssh;

        let why = match self.examine().await {
            // `uses_ssh` is false if ssh has reached only hosts of another swarm, because no fix is applied on those. Their
            // facts are still kept, because they prove that these hosts have left our swarm.
            Ok(fleet) if fleet.uses_ssh() || fleet.snapshot.hosts.len() > 1 => {
                *swarm = fleet;
                return;
            }
            Ok(fleet) => match fleet.diagnosis.not_examined().next() {
                Some((node, gap)) => format!("{node}: {}", gap.why),
                None => "none is known".to_owned(),
            },
            Err(error) => error.to_string(),
        };
        self.console.say(
            MessageKind::Bad,
            &format!("ssh reaches no other node: {why}."),
        );
        self.run_options.fleet.all_nodes = had_all_nodes;
    }

    /// Whether the command line leaves room for a fix of this check at this level.
    pub(crate) fn may_apply(&self, level: Level, check: &str, context: &FixContext<'_>) -> bool {
        let terms = ConsentTerms::new(self.permission, check, context);
        terms.ensure_level(level).is_ok()
    }

    /// The executor that changes this host. The first call takes the lock.
    pub(crate) fn executor<'w>(&'w self, context: &'w FixContext<'w>) -> Result<LocalExecutor<'w>> {
        let lock = match self.state_lock.get() {
            Some(lock) => lock,
            None => {
                let locked = StateLock::lock(&self.fix_options.receipts.state_dir)?;
                self.state_lock.get_or_init(|| locked)
            }
        };
        Ok(LocalExecutor {
            context,
            receipts: &lock.receipts,
            console: self.console,
        })
    }

    /// Plans work for this host. A dry run or a recording takes no lock, because that would create the state directory.
    pub(crate) async fn plan_here(
        &self,
        work: &NodeChanges,
        context: &FixContext<'_>,
    ) -> Result<PlannedOperations> {
        if !self.fix_options.dry_run && matches!(self.mode, Mode::Live) {
            return self.executor(context)?.plan(work).await;
        }

        let receipts = &self.fix_options.receipts.state_dir.join("receipts");
        let executor = LocalExecutor {
            context,
            receipts,
            console: self.console,
        };
        executor.plan(work).await
    }

    pub(crate) fn is_in_scope(&self, finding: &Finding) -> bool {
        self.only_check
            .is_none_or(|only_check| finding.check == only_check)
    }
}
