//! Lets one worker leave and join again after its manager has moved to another address.
//!
//! The worker gets a new entry in the node list. Safeguards, which are extra jobs that prevent a forecast loss, hand its labels
//! and the constraints that name its ID over to that entry.

use super::moved::SCRIPT_HINT;
use super::{Job, Session, Swarm};
use crate::api::{items, text};
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::decision::{Approval, Change, ConsentTerms, PlanForecast};
use crate::error::{FixError, Result};
use crate::journal::Outcome;
use crate::lasting::RevertReason;
use crate::node_changes::{HostSteps, NodeChanges, Rejoin};
use crate::permission::ask_at_terminal;
use crate::sequence::{FixDescription, ShownChanges};
use crate::show;
use crate::waiting::PollTimer;
use serde_json::Value;
use std::time::Duration;
use swarm_examine::fleet::Reach;
use swarm_facts::NodeId;
use swarm_facts::swarm::Node;
use swarm_forecast::Impact;
use swarm_model::tasks::local_data::rejoined_entry;
use swarm_model::{CheckContext, Step};
use swarm_terminal::{Console, MessageKind};

/// How long a worker that has joined may take to become Ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

impl Session<'_> {
    pub(super) async fn rejoin(
        &self,
        old: &Node,
        check: &str,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<StateBeforeFix> {
        let title = format!("Let {} join again", old.name);
        let mut comparison = StateBeforeFix::default();

        // An earlier run may have been interrupted after the join, before it removed the old entry.
        let has_joined = rejoined_entry(old, &CheckContext::new(&swarm.snapshot)).is_some();
        if !has_joined && let Some(place) = swarm.find(&(&old.name).into()) {
            self.console.say(
                MessageKind::Plain,
                &format!("... {} leaves and joins again", old.name),
            );
            let work = NodeChanges {
                further_impacts: vec![Impact::HandOver],
                ..rejoin_work(&old.id, &old.availability.to_string(), context).await?
            };
            let job = Job::new(place.clone(), work);
            comparison = self.carry_out(job, check, &title, swarm, context).await?;
        }
        wait_for_new_entry(old, context, self.console).await?;

        // The safeguards of the removal move the labels and the constraints to the new entry.
        let job = removal_job(old, check, context);
        self.carry_out(job, check, &title, swarm, context).await?;
        Ok(comparison)
    }

    /// Applies a part of a move. The user has agreed to the move, so only a further loss needs an answer.
    async fn carry_out(
        &self,
        job: Job,
        check: &str,
        title: &str,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<StateBeforeFix> {
        let mut jobs = vec![job];
        let facts = self
            .prepare_with_safeguards(&mut jobs, swarm, context)
            .await?;
        let assessment = PlanForecast::of_jobs(&jobs, &facts).assess(&Change::Rejoin);
        show::forecast(self.console, assessment.forecast());
        self.show_safeguards(&jobs);

        let ask = async |name: Option<&str>| self.confirm_loss(name, context).await;
        let terms = ConsentTerms {
            is_asked_for: true,
            ..ConsentTerms::new(self.permission, check, context)
        };
        let clearance = assessment.decide(&terms, ask).await?;

        for job in &mut jobs {
            self.apply_and_close(job, check, title, &clearance, context)
                .await?;
        }
        Ok(StateBeforeFix::of_jobs(&jobs, facts, clearance.accepted()))
    }

    /// Asks the user to accept a loss by typing the `name` of the object at risk. `None` means that no loss is forecast.
    async fn confirm_loss(&self, name: Option<&str>, context: &FixContext<'_>) -> Result<()> {
        if name.is_none() {
            return Ok(());
        }
        ask_at_terminal(
            "Go on with the move",
            name,
            SCRIPT_HINT,
            context,
            self.console,
        )
        .await
    }

    pub(super) fn show_safeguards(&self, jobs: &[Job]) {
        for preview in jobs
            .iter()
            .filter(|job| job.work.is_safeguard)
            .map(|job| &job.preview)
        {
            self.console.lines(&preview.changes);
            for note in &preview.notes {
                self.console.say(MessageKind::Plain, note);
            }
            show::to_make_it_last(
                self.console,
                &Vec::from_iter(preview.services.iter().filter_map(RevertReason::of_service)),
            );
        }
    }

    /// Applies a job and closes its receipt without verifying it. A finished part of a move is never rolled back, because the
    /// swarm did not work before the move.
    pub(super) async fn apply_and_close(
        &self,
        job: &mut Job,
        check: &str,
        title: &str,
        clearance: &Approval,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let shown = ShownChanges {
            changes: job.preview.changes.clone(),
            ..ShownChanges::default()
        };
        let heading = FixDescription {
            check: check.to_owned(),
            title: title.to_owned(),
            subject: job.node.to_string(),
            is_shared: true,
            shown,
        };

        job.apply(heading, clearance, self, context).await?;
        job.close(Ok(Outcome::DoneHere), self, context).await?;
        self.interrupts.clear_duties();
        Ok(())
    }
}

fn removal_job(old: &Node, check: &str, context: &FixContext<'_>) -> Job {
    let removal = Step::RemoveNode {
        node: (&context.here).into(),
        id: old.id.to_string(),
        manager: false,
    };
    let host = HostSteps {
        check: check.to_owned(),
        object: None,
        may_disrupt: true,
        choice: None,
        kinds: vec![removal.kind().to_owned()],
        steps: vec![removal],
    };
    let work = NodeChanges {
        host: Some(host),
        ..NodeChanges::default()
    };
    Job::new((context.here.clone(), Reach::Here), work)
}

/// Lets the worker with this ID leave its swarm, and join the one that this host manages.
pub(crate) async fn rejoin_work(
    id: &NodeId,
    availability: &str,
    context: &FixContext<'_>,
) -> Result<NodeChanges> {
    let nodes = context.get("/nodes").await?;
    let leader = items(&nodes).find(|node| node["ManagerStatus"]["Leader"] == true);
    let rejoin = Rejoin {
        id: id.to_string(),
        availability: availability.to_owned(),
        manager: leader
            .map_or("", |node| text(&node["ManagerStatus"]["Addr"]))
            .to_owned(),
        token: text(&context.get("/swarm").await?["JoinTokens"]["Worker"]).to_owned(),
    };
    Ok(NodeChanges {
        rejoin: Some(rejoin),
        ..NodeChanges::default()
    })
}

/// Waits until the worker is Ready, and its old entry is down.
async fn wait_for_new_entry(old: &Node, context: &FixContext<'_>, console: &Console) -> Result<()> {
    let mut waiting = PollTimer::begin(context, console);
    let why = format!(
        "{} is not yet listed as Ready in place of its old entry",
        old.name
    );
    let deadline = context.system.uptime() + READY_TIMEOUT;
    while context.system.uptime() < deadline {
        let nodes = context.get("/nodes").await?;
        if has_only_new_entry(&nodes, old) {
            return Ok(());
        }
        waiting.pause(Duration::from_secs(1), &why).await?;
    }
    Err(FixError::Failed(
        "it has joined, but the manager does not list it as Ready".into(),
    ))
}

fn has_only_new_entry(nodes: &Value, old: &Node) -> bool {
    let live_entries = items(nodes)
        .filter(|node| node["Description"]["Hostname"] == old.name.as_str())
        .filter(|node| node["Status"]["State"] != "down");
    swarm_facts::only(live_entries)
        .is_some_and(|new| new["ID"] != old.id.as_str() && new["Status"]["State"] == "ready")
}
