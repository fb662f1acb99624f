//! Whether each node of a clustered application has started and joined.
//!
//! Such a node is a [`Member`]. This module turns its [`Standing`] into a [`Vital`], which is a health with its evidence.

use super::{Component, Health, Vital};
use crate::apps::app_member::{Member, visible_members};
use crate::conditions::State;
use crate::conditions::observe::Observer;
use crate::phrase::join_names;
use crate::vitals::membership::{self, Standing};
use crate::{CheckContext, Condition};
use swarm_facts::app::{App, HttpProbe};

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<Vital> {
    let mut ignore_gap = |_, _| ();
    let mut members = visible_members(ctx, &mut ignore_gap);
    // NiFi gets a vital even without a cluster, because its web port shows whether it has started.
    members.retain(|member| member.is_nifi() || member.is_clustered());
    members.retain(|member| member.app.is_none_or(|app| app.running));
    members
        .iter()
        .map(|member| member_vital(member, ctx))
        .collect()
}

fn member_vital(member: &Member<'_>, ctx: &CheckContext<'_>) -> Vital {
    let name = member.name().to_owned();
    let program = member.program.title;
    let observer = member
        .host(ctx)
        .map_or_else(|| Observer::of_swarm(ctx.snapshot), Observer::on);
    let part = Component::Member {
        service: member.service.to_owned(),
        name,
        program,
    };
    let mut vital = Vital::new(part, observer, member.source());
    let Some(app) = member.app else {
        return vital.with_health(Health::NotTried, "its tasks were not examined");
    };
    note_answers(&mut vital, member, app);

    let service = member.service;
    let (health, evidence) = match membership::member_standing(member, app, ctx) {
        Standing::Serves => {
            return vital.with_health(Health::Holds, format!("{program} listens on its web port"));
        }
        Standing::Joined => (Health::Holds, describe_cluster(app)),
        Standing::NotStarted { is_late: false } => (
            Health::Starting,
            format!("{program} in {service} has not started yet"),
        ),
        Standing::NotStarted { is_late: true } => {
            (Health::Broken, "it has not opened its web port".to_owned())
        }
        Standing::NotJoined { is_late: false } => (
            Health::Starting,
            format!("{program} in {service} has not joined its cluster yet"),
        ),
        Standing::NotJoined { is_late: true } => {
            (Health::Broken, "it has not joined its cluster".to_owned())
        }
        Standing::Uncertified { name } => (
            Health::Broken,
            format!("its certificate does not list {name}"),
        ),
        Standing::Unknown => {
            return vital.with_health(
                Health::NotTried,
                "neither its API nor its output says if it has joined",
            );
        }
    };

    let state = if health == Health::Holds {
        State::Holds
    } else {
        State::Broken
    };
    vital.record_hop(
        Condition::AppCluster,
        member.subject(),
        state,
        evidence.clone(),
    );
    vital
        .with_health(health, evidence)
        .blocking_if(health == Health::Starting)
}

fn describe_cluster(app: &App) -> String {
    match app.membership().filter(|cluster| cluster.clustered) {
        Some(cluster) => {
            format!(
                "{} of {} nodes are connected",
                cluster.connected_node_count, cluster.total_node_count
            )
        }
        None => "its output says that it has joined".to_owned(),
    }
}

/// The part after the third slash: `nifi-api/flow/about` for `http://nifi1:8080/nifi-api/flow/about`.
fn url_path(probe: &HttpProbe) -> Option<&str> {
    probe.url.splitn(4, '/').nth(3)
}

/// Notes at which of its names and addresses the member answers over HTTP.
fn note_answers(vital: &mut Vital, member: &Member<'_>, app: &App) {
    // To compare the addresses, keep only the probes that ask for the same path and send no other `Host` header.
    let first_path = app.http_probes.first().and_then(url_path);
    let probes = app
        .http_probes
        .iter()
        .filter(|probe| probe.host.is_none() && url_path(probe) == first_path);

    let mut silent_addresses = Vec::new();
    for probe in probes {
        match &probe.result {
            Ok(reply) => {
                let evidence = format!("{}: HTTP {}", probe.target, reply.status);
                let hop =
                    vital.record_hop(Condition::Serving, member.subject(), State::Holds, evidence);
                hop.object = Some(probe.authority().to_owned());
            }
            Err(_) => silent_addresses.push(probe.authority()),
        }
    }

    if !silent_addresses.is_empty() {
        // A busy server answers too late, and one that wants a client certificate never does. So silence is no fault.
        // The only hops so far are the answers from above. If there is one, the member does listen.
        let has_answered = !vital.raw_hops().is_empty();
        let (condition, state) = if has_answered {
            (Condition::Listening, State::Holds)
        } else {
            (Condition::Serving, State::Unknown)
        };
        vital.record_hop(
            condition,
            member.subject(),
            state,
            format!("no answer at {}", join_names(&silent_addresses)),
        );
    }
}

impl Member<'_> {
    /// The reason why a run cannot pass yet, while this member starts or joins.
    pub fn gap(&self, ctx: &CheckContext<'_>) -> Option<swarm_facts::Gap> {
        let is_own = |part: &Component| matches!(part, Component::Member { name, .. } if name == self.name());
        ctx.member_vitals()
            .iter()
            .find(|vital| is_own(&vital.component))?
            .gap()
    }
}
