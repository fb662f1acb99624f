//! Topics: the questions that users ask, such as "ports". `topics.toml` says what belongs to each.
//!
//! A topic covers checks, their findings, and *vitals*: direct measurements of a link, a route or a service.

use serde::Deserialize;
use std::sync::LazyLock;
use swarm_facts::FactGroup;
use swarm_model::apps::app_member::visible_members;
use swarm_model::conditions::Layer;
use swarm_model::conditions::condition_of_flow;
use swarm_model::vitals::{Channel, Component, Health, Vital, Vitals};
use swarm_model::{CausalLinks, CheckContext, Condition, Finding, Flow, Meta, Subject};

#[derive(Deserialize)]
struct Table {
    topic: Vec<Topic>,
}

#[expect(
    clippy::expect_used,
    reason = "the table is embedded, and a test reads it"
)]
static TABLE: LazyLock<Table> =
    LazyLock::new(|| toml::from_str(include_str!("topics.toml")).expect("topics.toml is valid"));

/// One question about a swarm.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Topic {
    /// The word that selects the topic.
    pub name: String,
    /// A scenario in which it finds a fault.
    pub sample: String,
    aliases: Vec<String>,
    /// The names of other topics that are part of this one.
    includes: Vec<String>,
    /// IDs of checks, or whole categories.
    checks: Vec<String>,
    /// Names of [`Condition`]s. A check that finds one of them broken belongs to the topic.
    conditions: Vec<String>,
    /// The kinds of traffic between nodes that the topic is about.
    channels: Vec<Channel>,
    /// Whether a connection that fails because of a hosts file belongs to the topic.
    hosts_file: bool,
    /// The ids of rows in the catalogue. A finding about such an error belongs to the topic.
    errors: Vec<String>,
    /// Every finding about the network with this name belongs to the topic.
    network: Option<String>,
    /// Every finding about this application belongs to the topic.
    pub(crate) program: Option<String>,
    /// The check that finds the topic's own trouble. Its warnings are errors if the topic is asked.
    trouble: Option<String>,
    /// The facts without which the topic cannot pass.
    pub(crate) needs: Vec<FactGroup>,
}

impl Topic {
    /// Every topic.
    pub fn all() -> &'static [Self] {
        &TABLE.topic
    }

    /// The topic that this word asks about.
    pub fn named(word: &str) -> Option<&'static Self> {
        let word = word.to_ascii_lowercase();
        Self::all()
            .iter()
            .find(|topic| topic.name == word || topic.aliases.contains(&word))
    }

    /// This topic, and those that it includes.
    pub(crate) fn with_included(&'static self) -> impl Iterator<Item = &'static Self> {
        std::iter::once(self).chain(self.includes.iter().filter_map(|name| Self::named(name)))
    }

    /// Whether a check looks for problems of this topic.
    pub(crate) fn has_check(&self, check: &Meta) -> bool {
        self.covers_check(&check.id, check.links)
    }

    pub(crate) fn has_channel(&self, channel: Channel) -> bool {
        self.channels.contains(&channel)
    }

    pub(crate) fn is_trouble(&self, check: &str) -> bool {
        self.trouble.as_deref() == Some(check)
    }

    /// Whether a finding belongs to this topic, whichever check made it.
    pub(crate) fn has_finding(
        &self,
        finding: &Finding,
        vitals: &Vitals,
        ctx: &CheckContext<'_>,
    ) -> bool {
        if self.is_about_other_ports(finding) {
            return false;
        }

        let mut broken = vitals.iter().filter(|vital| vital.health == Health::Broken);
        self.covers_check(&finding.check, finding.links)
            || self.has_stopped_join(finding)
            || self.errors.iter().any(|id| finding.known_error == Some(id))
            || self.is_about_network(finding)
            || self.is_about_program(finding, ctx)
            || broken.any(|vital| self.has_vital(vital) && vital.is_explained_by(finding))
    }

    /// Whether this vital answers the topic's question.
    pub(crate) fn has_vital(&self, vital: &Vital) -> bool {
        match &vital.component {
            Component::Link { channel, .. } => self.channels.contains(channel),
            Component::Route(_) | Component::Dependency(_) => {
                let is_about_vip = self.has_condition(Condition::Vip)
                    && vital.hops().any(|hop| hop.condition == Condition::Vip);
                is_about_vip || (self.hosts_file && vital.fails_by_hosts_file)
            }
            Component::Control => self.has_condition(Condition::Quorum),
            Component::Member { program, .. } => self
                .program
                .as_ref()
                .is_some_and(|name| name.eq_ignore_ascii_case(program)),
            _ => false,
        }
    }

    /// Whether a vital keeps the topic from passing, although no check blames the topic for it.
    pub(crate) fn is_doubted_by(&self, vital: &Vital) -> bool {
        match &vital.component {
            // A manager cannot probe its own port from a worker. It only sees that the heartbeats have stopped.
            Component::Node(_) => {
                self.channels.contains(&Channel::Manager)
                    && vital.state() == swarm_model::conditions::State::Broken
            }
            // /etc/hosts and DNS disagree, but no probe has shown whether the connection works.
            Component::Route(_) | Component::Dependency(_) => {
                self.hosts_file && vital.fails_by_hosts_file && vital.health == Health::NotTried
            }
            // The port fails on a node that was not examined, so the rules of that node may be at fault.
            Component::Port { .. } => {
                self.has_condition(Condition::ForwardRules) && vital.fails_on_unexamined_node()
            }
            // A step on the way has failed, but the vital as a whole is not known to be broken.
            _ => {
                self.has_vital(vital)
                    && vital.health != Health::Broken
                    && vital.failed_hops().next().is_some()
            }
        }
    }

    fn covers_check(&self, check: &str, links: CausalLinks) -> bool {
        let category = check.split('/').next();
        self.checks
            .iter()
            .any(|listed| listed == check || Some(listed.as_str()) == category)
            || links
                .broken()
                .any(|condition| self.has_condition(condition))
    }

    /// Whether the topic is about a condition of a host or its engine that a node needs to take part in the swarm.
    pub(crate) fn may_cause_on_node(&self, broken: Condition) -> bool {
        if broken.layer() != Layer::Control {
            return false;
        }
        let trouble = swarm_checks::built_in().find(|check| self.is_trouble(&check.meta.id));
        let shown = trouble.map_or(&[][..], |check| check.meta.links.shows);
        broken.all_needs().into_iter().any(|need| {
            need.layer() <= Layer::Engine && (self.has_condition(need) || shown.contains(&need))
        })
    }

    fn has_condition(&self, condition: Condition) -> bool {
        self.conditions
            .iter()
            .any(|name| Condition::named(name) == Some(condition))
    }

    /// Whether the topic is about certain traffic between nodes, and the finding only about other traffic.
    /// One check reports the firewall rules for all ports, and a rule that blocks 4789 does not belong to a topic about 2377.
    fn is_about_other_ports(&self, finding: &Finding) -> bool {
        let is_of_topic = |flow: &Flow| self.has_condition(condition_of_flow(*flow));
        !self.channels.is_empty()
            && !finding.flows.is_empty()
            && !finding.flows.iter().any(is_of_topic)
    }

    /// Whether a join has failed at one of the topic's ports.
    fn has_stopped_join(&self, finding: &Finding) -> bool {
        let mut flows = finding.flows.iter();
        finding.links.shows.contains(&Condition::Join)
            && flows.any(|flow| self.has_condition(condition_of_flow(*flow)))
    }

    fn is_about_network(&self, finding: &Finding) -> bool {
        finding.affected_subjects().any(
            |place| matches!(place, Subject::Network(name) if Some(name) == self.network.as_ref()),
        )
    }

    fn is_about_program(&self, finding: &Finding, ctx: &CheckContext<'_>) -> bool {
        let Some(program) = &self.program else {
            return false;
        };

        // An error that only this program logs identifies the program, whatever its image is called.
        let is_its_error = finding
            .known_error
            .is_some_and(|error_id| error_id.split(['/', '-']).any(|word| word == program));
        let app_instances = visible_members(ctx, &mut |_, _| ());
        is_its_error
            || app_instances.iter().any(|instance| {
                instance.program.name == program
                    && finding
                        .affected_subjects()
                        .any(|place| *place == instance.subject())
            })
    }
}

#[cfg(test)]
mod tests {
    use super::{Condition, Topic};

    #[test]
    fn each_name_in_the_table_exists() {
        for topic in Topic::all() {
            for name in &topic.includes {
                assert!(Topic::named(name).unwrap().includes.is_empty(), "{name}");
            }
            for name in &topic.conditions {
                assert!(Condition::named(name).is_some(), "{name}");
            }
            for name in topic.checks.iter().chain(&topic.trouble) {
                let mut ids = swarm_checks::built_in().map(|check| &check.meta.id);
                assert!(
                    ids.any(|id| id == name || id.starts_with(&format!("{name}/"))),
                    "{name}"
                );
            }
        }
    }
}
