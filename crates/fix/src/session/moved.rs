//! After the only manager has moved to another address, lets its workers join again over ssh.

use super::{Expected, Session};
use crate::consent::confirmed;
use crate::error::{FixError, Result};
use crate::journal::{Outcome, Shown};
use crate::ops::{items, text};
use crate::order::Order;
use crate::sequence::Heading;
use crate::work::{Preview, Rejoin, Work};
use crate::{Ended, FixContext};
use serde_json::Value;
use std::time::Duration;
use swarm_examine::fleet::{Login, Reach};
use swarm_facts::NodeName;
use swarm_model::conditions::State;
use swarm_model::{Repair, Step};
use swarm_terminal::MessageKind;
use swarm_terminal::exit::ExitCode;

/// How long a worker that has joined may take to become Ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

impl Session<'_> {
    /// `check` is the one whose remedy the move was.
    pub(super) async fn finish_move(
        &mut self,
        check: &str,
        context: &FixContext<'_>,
    ) -> Expected<Ended> {
        let nodes = context.get("/nodes").await?;
        let workers = Vec::from_iter(items(&nodes).filter(|node| node["Spec"]["Role"] == "worker"));
        let mut swarm = self.examine().await?;
        let question = "Log in to the workers over ssh, and run those steps there and";
        let is_agreed = if self.permission.yes || workers.is_empty() {
            self.run.fleet.all_nodes
        } else {
            confirmed(
                self.console,
                &self.interrupts,
                question,
                &context.here,
                None,
            )
            .await?
        };
        if is_agreed && !self.run.fleet.all_nodes {
            self.reach_out(&mut swarm).await;
        }

        let (mut left, mut goes_on) = (Vec::new(), is_agreed);
        for worker in workers {
            let name = hostname(worker);
            if goes_on && let Some((_, Reach::Ssh(login))) = swarm.find(&(&name).into()) {
                context.ensure_not_interrupted().await?;
                self.console.say(
                    MessageKind::Plain,
                    &format!("... {name} leaves and joins again"),
                );
                let Err(why) = Box::pin(self.rejoin(worker, login, check, context)).await else {
                    continue;
                };
                self.console.say(
                    MessageKind::Bad,
                    &format!("Failed on {name}: {why}. No further node is changed."),
                );
                goes_on = false;
            }
            left.push(format!(
                "Left: {name} has to join again, with the commands above this report."
            ));
        }
        let diagnosis = if left.is_empty() {
            self.after_start(context).await?
        } else {
            self.examine().await?
        }
        .diagnosis;
        let verdict = if !left.is_empty() {
            "The swarm has moved."
        } else if diagnosis.is_settled()
            && diagnosis
                .vitals
                .iter()
                .all(|vital| vital.state() != State::Broken)
        {
            "Fixed. The swarm has moved, and each worker has joined it again."
        } else {
            "Not confirmed: the swarm has moved with its workers, but the report above does not show that all works."
        };
        left.insert(0, verdict.to_owned());
        let exit = (is_agreed && !goes_on).then_some(ExitCode::Refused);
        Ok(Ended {
            exit,
            diagnosis: Some(diagnosis),
            summary: left.join("\n"),
            ..Ended::default()
        })
    }

    async fn rejoin(
        &self,
        old: &Value,
        login: &Login,
        check: &str,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let nodes = context.get("/nodes").await?;
        let rejoin = Rejoin {
            id: text(&old["ID"]).to_owned(),
            availability: text(&old["Spec"]["Availability"]).to_owned(),
            manager: items(&nodes)
                .find_map(|node| node["ManagerStatus"]["Addr"].as_str())
                .unwrap_or_default()
                .to_owned(),
            token: text(&context.get("/swarm").await?["JoinTokens"]["Worker"]).to_owned(),
        };
        let work = Work {
            rejoin: Some(rejoin),
            ..Work::default()
        };
        let Preview {
            digest, changes, ..
        } = Order::Preview(work.clone()).send(login).await?;
        let receipt = Order::Apply {
            work,
            digest,
            heading: heading(check, old, changes),
        }
        .send(login)
        .await?;
        let new_id = new_entry(old, context).await;
        // The old state leads nowhere, so it is not put back.
        let outcome = if new_id.is_ok() {
            Outcome::Fixed
        } else {
            Outcome::Unverified
        };
        Order::Close {
            receipt,
            is_fixed: true,
            outcome: Some(outcome),
        }
        .send::<Value>(login)
        .await?;
        self.replace_entry(old, &new_id?, check, context).await
    }

    /// Copies the labels of the old entry, and then removes it.
    async fn replace_entry(
        &self,
        old: &Value,
        new_id: &str,
        check: &str,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let labels = old["Spec"]["Labels"].as_object().into_iter().flatten();
        let repairs = labels.map(|(label, value)| Repair::LabelNode {
            node: new_id.to_owned(),
            label: label.clone(),
            value: text(value).to_owned(),
        });
        let worker = self.worker(context)?;
        let mut planned = worker
            .plan(&Work {
                repairs: repairs.collect(),
                ..Work::default()
            })
            .await?;
        let removal = Step::RemoveNode {
            node: (&context.here).into(),
            id: text(&old["ID"]).to_owned(),
            manager: false,
        };
        planned.step(&removal, context).await?;
        let heading = heading(check, old, planned.changes());
        let receipt = worker.apply(planned, heading).await?;
        worker
            .sequence()
            .close(&receipt, Ok(Outcome::Fixed))
            .await
            .map(drop)
    }
}

fn hostname(node: &Value) -> NodeName {
    text(&node["Description"]["Hostname"]).into()
}

fn heading(check: &str, worker: &Value, changes: Vec<String>) -> Heading {
    let (subject, shown) = (
        hostname(worker).to_string(),
        Shown {
            changes,
            ..Shown::default()
        },
    );
    Heading {
        check: check.to_owned(),
        title: format!("Let {subject} join again"),
        subject,
        is_shared: false,
        shown,
    }
}

/// The ID of the worker, once it is Ready and its old entry is down.
async fn new_entry(old: &Value, context: &FixContext<'_>) -> Result<String> {
    let deadline = context.system.uptime() + READY_TIMEOUT;
    while context.system.uptime() < deadline {
        let nodes = context.get("/nodes").await?;
        let alive = items(&nodes)
            .filter(|node| hostname(node) == hostname(old) && node["Status"]["State"] != "down");
        if let [new] = Vec::from_iter(alive)[..]
            && new["ID"] != old["ID"]
            && new["Status"]["State"] == "ready"
        {
            return Ok(text(&new["ID"]).to_owned());
        }
        context
            .interrupts
            .unless_caught(context.system.sleep(Duration::from_secs(1)))
            .await?;
    }
    Err(FixError::Failed(
        "it has joined, but the manager does not list it as Ready".into(),
    ))
}
