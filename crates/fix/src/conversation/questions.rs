//! Asks for what only the user knows. A bad answer is asked again.

use super::{Conversation, Halt, Reply};
use crate::session::Stage;
use crate::{Plan, show};
use swarm_facts::Availability;
use swarm_facts::swarm::NodeState;
use swarm_model::phrase::join_names;
use swarm_model::{Remedy, Repair, ServiceChange, Step};
use swarm_terminal::MessageKind;

impl Conversation<'_> {
    /// Asks until `read` accepts the answer. `n` leaves the cause, and `q` quits.
    async fn choose<T>(
        &self,
        question: &str,
        help: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Reply<T> {
        loop {
            let answer = self
                .session
                .interrupts
                .unless_caught(self.session.console.ask(question))
                .await?
                .ok_or(Halt::Quit)?;
            match (read(&answer), answer.as_str()) {
                (Some(choice), _) => return Ok(choice),
                (_, "n" | "no") => return Err(Halt::Declined),
                (_, "q" | "quit") => return Err(Halt::Quit),
                (_, "s" | "show") => show::evidence(self.session.console, &self.cause.finding),
                _ => self.say(&format!(
                    "{help}; n leaves this problem, s shows its evidence, and q quits."
                )),
            }
        }
    }

    pub(super) async fn confirm(&self, question: &str, meaning: &str) -> Reply {
        self.choose(
            &format!("{question} [y/n/s/q/?]"),
            &format!("Type y {meaning}"),
            |answer| matches!(answer, "y" | "yes").then_some(()),
        )
        .await
    }

    /// For a question after which the talk goes on either way. Unattended, the answer is no.
    pub(super) async fn says_yes(&self, question: &str, meaning: &str) -> Reply<bool> {
        if self.session.permission.yes {
            return Ok(false);
        }
        match self.confirm(question, meaning).await {
            Err(Halt::Declined) => Ok(false),
            answer => answer.map(|()| true),
        }
    }

    /// Asks for consent to a plan. A destructive one needs the `name` of the node in place of a yes.
    pub(super) async fn agree(&self, plan: &Plan, nodes: &str, name: Option<&str>) -> Reply {
        let question = match plan.lost_managers() {
            None => format!("Apply this fix on {nodes}?"),
            Some(lost) => {
                let who = match lost {
                    [] => "Are the other managers".to_owned(),
                    [one] => format!("Is {one}"),
                    several => format!("Are {}", join_names(several)),
                };
                format!(
                    "{who} gone for good? This makes {nodes} the only manager and restarts its tasks."
                )
            }
        };
        if matches!(self.session.stage, Stage::Recorded(replay) if replay.agrees) {
            self.say(&format!("{question} {}", name.unwrap_or("y")));
            return Ok(());
        }

        let Some(name) = name else {
            return self.confirm(&question, "to apply it").await;
        };
        let (question, help) = (
            format!("{question} Type {name} to confirm [n/s/q/?]"),
            format!("It is destructive, so type {name} to apply it"),
        );
        self.choose(&question, &help, |answer| (answer == name).then_some(()))
            .await
    }

    /// Offers to go on with all nodes, where the remedy begins on another one.
    pub(super) async fn wants_other_nodes(&self) -> Reply<bool> {
        match self.swarm.unexamined_node(&self.cause.finding) {
            Some(node) if self.session.may_offer_ssh => {
                self.says_yes(
                    &format!("The next step is on {node}. Go on with all nodes, over ssh?"),
                    "to log in there",
                )
                .await
            }
            _ => Ok(false),
        }
    }

    /// The steps of the remedy, or an alternative that `--fix` can apply.
    pub(super) async fn choose_way(&self, remedy: &Remedy) -> Reply<Vec<Step>> {
        let (alternatives, main): (Vec<Step>, _) =
            remedy.steps.iter().cloned().partition(Step::is_alternative);
        let others = alternatives
            .into_iter()
            .chain(remedy.asked_way.as_deref().cloned())
            .filter(|step| self.place_of(step).is_some());
        let mut ways = vec![main];
        ways.extend(others.map(|step| vec![step]));
        ways.retain(|way| !way.is_empty());
        if ways.len() < 2 {
            return Ok(ways.concat());
        }
        for (number, way) in (1..).zip(&ways) {
            let who = if self.place_of(&way[0]).is_some() {
                ""
            } else {
                "by hand: "
            };
            self.indented(&format!("{number}) {who}{}", way[0].text()));
        }
        let numbers: Vec<String> = (1..=ways.len()).map(|number| number.to_string()).collect();
        let read = |answer: &str| {
            ways.get(numbers.iter().position(|number| number == answer)?)
                .cloned()
        };
        self.choose(
            &format!("Which way? [{}/n/q]", numbers.join("/")),
            "Type its number",
            read,
        )
        .await
    }

    /// The repair with the values that the user gives.
    pub(super) async fn answered(&self, repair: Repair) -> Reply<Repair> {
        Ok(match repair {
            Repair::SetVariable { service, name } => {
                let value = self.value_of(&name).await?;
                Repair::Update {
                    service,
                    changes: vec![ServiceChange::Environment { name, value }],
                }
            }
            Repair::SetImage { service } => {
                let read = |answer: &str| is_image(answer).then(|| answer.to_owned());
                let image = self
                    .choose(
                        &format!("Image for {service} [NAME:TAG/n/q]:"),
                        "Type a name with its tag, such as nginx:1.29",
                        read,
                    )
                    .await?;
                Repair::Update {
                    service,
                    changes: vec![ServiceChange::Image(image)],
                }
            }
            Repair::LabelNode { node, label, value } => {
                let open = self.swarm.snapshot.nodes.items().iter().filter(|other| {
                    other.state == NodeState::Ready && other.availability == Availability::Active
                });
                let names: Vec<&str> = open.map(|other| other.name.as_str()).collect();
                let read = |answer: &str| {
                    if answer.is_empty() {
                        Some(node.clone())
                    } else {
                        names.contains(&answer).then(|| answer.to_owned())
                    }
                };
                let question = format!("Which node gets the label {label}={value}? [{node}]");
                let node = self
                    .choose(
                        &question,
                        &format!("Type one of {}", names.join(", ")),
                        read,
                    )
                    .await?;
                Repair::LabelNode { node, label, value }
            }
            complete => complete,
        })
    }

    /// Any text may be a value, so only an empty line leaves the cause.
    async fn value_of(&self, name: &str) -> Reply<String> {
        let (console, interrupts) = (self.session.console, &self.session.interrupts);
        loop {
            let answer = if swarm_redaction::is_secret(name) {
                interrupts
                    .unless_caught(
                        console.secret(&format!("Value of {name} (hidden; Enter skips):")),
                    )
                    .await?
            } else {
                interrupts
                    .unless_caught(console.ask(&format!("Value of {name} (Enter skips):")))
                    .await?
            };
            match answer.ok_or(Halt::Quit)? {
                value if value.is_empty() => return Err(Halt::Declined),
                value if value.contains(char::is_control) => console.say(
                    MessageKind::Bad,
                    "That has a control character, as an arrow key makes it. Type it again.",
                ),
                // Swarm reads two braces as a template, which no password is.
                value if swarm_redaction::is_secret(name) => {
                    return Ok(value.replace("{{", "{{`{{`}}"));
                }
                value => return Ok(value),
            }
        }
    }
}

fn is_image(text: &str) -> bool {
    let has_tag = text
        .rsplit_once(':')
        .is_some_and(|(name, tag)| !name.is_empty() && !tag.is_empty() && !tag.contains('/'));
    has_tag
        && text
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || "._-/:@".contains(char))
}
