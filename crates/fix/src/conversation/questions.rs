//! The questions of a conversation. Each is repeated until the answer is valid.

use super::{Conversation, EarlyExit, Reply};
use crate::plan::Plan;
use crate::session::{Applied, Mode};
use crate::show;
use crate::success_criteria::Verification;
use swarm_facts::Availability;
use swarm_facts::swarm::NodeState;
use swarm_model::phrase::join_names;
use swarm_model::{Change, Remedy, ServiceChange, Step, Subject};
use swarm_terminal::MessageKind;

impl Conversation<'_> {
    /// Asks until `parse` accepts the answer. `n` skips the problem, `s` shows its evidence, and `q` quits.
    async fn choose<T>(
        &self,
        question: &str,
        help: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Reply<T> {
        loop {
            let answer = self
                .session
                .interrupts
                .unless_interrupted(self.session.console.ask(question))
                .await?
                .ok_or(EarlyExit::Quit)?;
            match (parse(&answer), answer.as_str()) {
                (Some(choice), _) => return Ok(choice),
                (_, "n" | "no") => return Err(EarlyExit::Declined),
                (_, "q" | "quit") => return Err(EarlyExit::Quit),
                (_, "s" | "show") => show::evidence(self.session.console, &self.cause.finding),
                _ => self.say(&format!(
                    "{help}; n leaves this problem, s shows its evidence, and q quits."
                )),
            }
        }
    }

    /// Asks a question whose "no" ends the conversation. `help` is printed after an answer that is not valid.
    pub(super) async fn confirm(&self, question: &str, help: &str) -> Reply {
        self.choose(&format!("{question} [y/n/s/q/?]"), help, |answer| {
            matches!(answer, "y" | "yes").then_some(())
        })
        .await
    }

    /// Asks a question whose "no" does not end the conversation. Unattended, the answer is no.
    pub(super) async fn says_yes(&self, question: &str, help: &str) -> Reply<bool> {
        if self.session.permission.yes {
            return Ok(false);
        }
        match self.confirm(question, help).await {
            Err(EarlyExit::Declined) => Ok(false),
            answer => answer.map(|()| true),
        }
    }

    /// Asks for consent to a plan. A decision needs `name` in place of a yes.
    pub(super) async fn agree(&self, plan: &Plan, nodes: &str, name: Option<&str>) -> Reply {
        // Only a plan that forces a new cluster has a list of lost managers.
        let question = match plan.lost_managers() {
            None => format!("Apply this fix on {nodes}?"),
            Some(lost) => {
                let question_start = match lost {
                    [] => "Are the other managers".to_owned(),
                    [manager] => format!("Is {manager}"),
                    several => format!("Are {}", join_names(several)),
                };
                format!(
                    "{question_start} gone for good? This makes {nodes} the only manager and restarts its tasks."
                )
            }
        };

        if plan.is_later_part && name.is_none() {
            return Ok(());
        }
        // The replay of a recorded repair can answer by itself, and prints the answer that a user would type.
        if matches!(self.session.mode, Mode::Recorded(replay) if replay.agrees) {
            self.say(&format!("{question} {}", name.unwrap_or("y")));
            return Ok(());
        }

        let remedy = plan.finding.remedy.as_ref();
        let choices = remedy.map_or(&[][..], |remedy| &remedy.choices);
        for choice in choices {
            self.say_indented(&format!("Or type {} to {}.", choice.value, choice.purpose));
        }

        let (question, help) = match name {
            None => (
                format!("{question} [y/n/s/q/?]"),
                "Type y to apply it".to_owned(),
            ),
            Some(name) => (
                format!("{question} Type {name} to confirm [n/s/q/?]"),
                format!("It is your decision, so type {name} to apply it"),
            ),
        };
        let parse = |answer: &str| {
            let agrees = name.map_or(matches!(answer, "y" | "yes"), |name| answer == name);
            let mut others = choices.iter().map(|choice| &choice.value);
            match others.find(|value| *value == answer) {
                _ if agrees => Some(Ok(())),
                other => Some(Err(EarlyExit::Chosen(other?.clone()))),
            }
        };
        self.choose(&question, &help, parse).await?
    }

    /// The question whether to go on with all nodes, if the plan needs another node and the user has not been asked yet.
    pub(crate) fn question_of_ssh(&self, plan: &Plan) -> Option<String> {
        let session = self.session;
        if !session.may_ask_about_ssh() {
            return None;
        }
        let place = self.swarm.unreached_place(plan)?;
        let mut unlisted = self.swarm.unlisted_hosts(&self.cause.finding);
        unlisted.retain(|addr| !session.further_hosts.contains(addr));
        if !unlisted.is_empty() {
            let hosts = join_names(&unlisted);
            return Some(format!(
                "The next step is on {hosts}. Go on there and on all nodes, over ssh?"
            ));
        }
        let question = format!("The fix needs {place}. Go on with all nodes, over ssh?");
        session.may_offer_ssh.then_some(question)
    }

    /// Whether the user wants to look at the nodes whose tasks would confirm a fix.
    pub(super) async fn wants_confirmation(&self, fix: &Applied) -> Reply<bool> {
        let session = self.session;
        let nodes = &self.swarm.diagnosis.header.other_task_node_names;
        let is_unseen = matches!(fix.verification, Verification::Unknown(_))
            && matches!(fix.goal.problem.subject, Subject::Service(_));
        if !is_unseen || nodes.is_empty() || !session.may_offer_ssh || !session.may_ask_about_ssh()
        {
            return Ok(false);
        }
        let question =
            "Only the nodes of the tasks can confirm the fix. Go on with all nodes, over ssh?";
        let agrees = self.says_yes(question, "Type y to log in there").await?;
        session.has_declined_ssh.set(!agrees);
        Ok(agrees)
    }

    /// Lets the user choose between the main steps of the remedy and each alternative that `--fix` can apply.
    pub(super) async fn choose_way(&self, remedy: &Remedy) -> Reply<Vec<Step>> {
        let (alternatives, main): (Vec<Step>, _) = remedy
            .steps
            .iter()
            .cloned()
            .partition(|step| step.is_alternative);
        // `asked_way` is a further alternative that reports leave out, because it begins with a question.
        let others = alternatives
            .into_iter()
            .chain(remedy.asked_way.as_deref().cloned())
            .filter(|step| self.node_for_repairs(step).is_some());
        let mut ways = vec![main];
        ways.extend(others.map(|step| vec![step]));
        ways.retain(|way| !way.is_empty());
        // With one way or none, there is nothing to choose.
        if ways.len() < 2 {
            return Ok(ways.concat());
        }

        for (number, way) in (1..).zip(&ways) {
            let prefix = if self.node_for_repairs(&way[0]).is_some() {
                ""
            } else {
                "by hand: "
            };
            self.say_indented(&format!("{number}) {prefix}{}", way[0].text));
        }

        let numbers: Vec<String> = (1..=ways.len()).map(|number| number.to_string()).collect();
        let parse = |answer: &str| {
            let index = numbers.iter().position(|number| number == answer)?;
            ways.get(index).cloned()
        };
        self.choose(
            &format!("Which way? [{}/n/q]", numbers.join("/")),
            "Type its number",
            parse,
        )
        .await
    }

    /// Asks the user for the values that a change lacks.
    pub(super) async fn complete(&self, change: Change) -> Reply<Change> {
        Ok(match change {
            Change::SetVariable { service, name } => {
                let value = self.ask_for_value(&name).await?;
                Change::UpdateService {
                    service,
                    changes: vec![ServiceChange::Environment { name, value }],
                }
            }
            Change::SetImage { service } => {
                let image = self.ask_for_image(&service).await?;
                Change::UpdateService {
                    service,
                    changes: vec![ServiceChange::Image(image)],
                }
            }
            Change::LabelNode { node, label, value } => {
                let node = self.ask_for_node(&node, &label, &value).await?;
                Change::LabelNode { node, label, value }
            }
            complete => complete,
        })
    }

    async fn ask_for_image(&self, service: &str) -> Reply<String> {
        let question = format!("Image for {service} [NAME:TAG/n/q]:");
        let help = "Type a name with its tag, such as nginx:1.29";
        self.choose(&question, help, |answer| {
            is_image(answer).then(|| answer.to_owned())
        })
        .await
    }

    async fn ask_for_node(&self, default: &str, label: &str, value: &str) -> Reply<String> {
        let nodes = self.swarm.snapshot.nodes.items();
        let names: Vec<&str> = nodes
            .iter()
            .filter(|node| {
                node.state == NodeState::Ready && node.availability == Availability::Active
            })
            .map(|node| node.name.as_str())
            .collect();

        let question = format!("Which node gets the label {label}={value}? [{default}]");
        let help = format!("Type one of {}", names.join(", "));
        self.choose(&question, &help, |answer| match answer {
            "" => Some(default.to_owned()),
            name if names.contains(&name) => Some(name.to_owned()),
            _ => None,
        })
        .await
    }

    /// Asks for the value of a variable. Even "n" may be a value, so only an empty line skips the problem.
    async fn ask_for_value(&self, name: &str) -> Reply<String> {
        let console = self.session.console;
        let interrupts = &self.session.interrupts;
        loop {
            let answer = if swarm_redaction::is_secret(name) {
                interrupts
                    .unless_interrupted(
                        console.secret(&format!("Value of {name} (hidden; Enter skips):")),
                    )
                    .await?
            } else {
                interrupts
                    .unless_interrupted(console.ask(&format!("Value of {name} (Enter skips):")))
                    .await?
            };

            match answer.ok_or(EarlyExit::Quit)? {
                value if value.is_empty() => return Err(EarlyExit::Declined),
                value if value.contains(char::is_control) => console.say(
                    MessageKind::Bad,
                    "That has a control character, as an arrow key makes it. Type it again.",
                ),
                // Swarm reads `{{` as the start of a template, so it has to be escaped in a password.
                value if swarm_redaction::is_secret(name) => {
                    return Ok(value.replace("{{", "{{`{{`}}"));
                }
                value => return Ok(value),
            }
        }
    }
}

/// Whether a text has the form `NAME:TAG`. In `registry:5000/app` the colon precedes a port, so that name has no tag.
fn is_image(text: &str) -> bool {
    let has_tag = text
        .rsplit_once(':')
        .is_some_and(|(name, tag)| !name.is_empty() && !tag.is_empty() && !tag.contains('/'));
    has_tag
        && text
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || "._-/:@".contains(char))
}
