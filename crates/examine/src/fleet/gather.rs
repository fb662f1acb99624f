//! Examines the nodes at the same time. A manager among them adds the nodes that only its node list has.

use super::arguments::collect_arguments;
use super::first::FirstHost;
use super::login::Login;
use super::plan::{Plan, Target};
use super::progress::{Progress, Stage};
use super::transport::Transport;
use crate::request::{ExtraFacts, programs_of};
use crate::{Inquiry, Record};
use futures_util::future::{FutureExt as _, LocalBoxFuture};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use glob::Pattern;
use std::collections::VecDeque;
use std::time::Duration;
use swarm_bundle::Writer;
use swarm_diagnosis::judge::ExaminedHost;
use swarm_diagnosis::policy::Policy;
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::Bundle;
use swarm_facts::other_nodes::{Missing, OtherNodes};
use swarm_facts::{GapReason, Host, Snapshot};
use swarm_options::{Fleet, Source, SshArguments};
use swarm_terminal::error::ExpectedError;

/// How long a login may take on a node that answers none of the first host's probes.
const SILENT_NODE_LIMIT: Duration = Duration::from_secs(2);

/// Where a command for a node runs.
#[derive(Clone, Debug)]
pub enum Reach {
    /// In this process.
    Here,
    /// Over ssh.
    Ssh(Login),
}

/// The outcome of collecting on one node.
struct Attempt {
    target: Target,
    /// How the node was asked, such as the ssh command.
    origin: String,
    bundle: Result<Bundle, GapReason>,
}

/// Examines all nodes, or else this one and those at which its findings have pointed. The check programs of the policy run on this
/// host, and every other node runs those that are installed there.
pub(crate) async fn gather(
    inquiry: &Inquiry<'_>,
    source: &Source,
    policy: &Policy,
) -> Result<Record, ExpectedError> {
    let fleet = &inquiry.scope.fleet;
    let asked = ExtraFacts {
        clocks: true,
        ..inquiry.asked.clone()
    };
    // Keeps the watchdog from ending this process while something has to be cleaned up on other hosts.
    let _guard = swarm_os::watchdog::Guard::remote();
    let arguments = collect_arguments(source, &asked, inquiry.log_lines);
    let timeout = fleet
        .node_timeout
        .saturating_add(source.listen.unwrap_or_default());
    let programs = programs_of(policy);
    let first = FirstHost::new(source, asked, programs, &arguments, fleet.keep).await?;
    let template = choose_ssh_template(fleet, &first);
    // The debug log and the progress lines would both write to standard error.
    let logs_debug = tracing::enabled!(tracing::Level::DEBUG);
    let progress = Progress::start(inquiry.shows_progress && !logs_debug);

    let membership = first.membership_facts().await;
    let (mut plan, local) = plan_targets(inquiry, &first, &membership)?;
    progress.add_expected(plan.targets().len());

    let mut remote = plan.targets().to_vec();
    remote.retain(|target| Some(target) != local.as_ref());
    let transport = Transport::choose(
        fleet,
        &template,
        &first,
        &membership,
        &remote,
        timeout,
        arguments,
    )
    .await?;

    let mut waiting = VecDeque::from(remote);
    let mut running: FuturesUnordered<LocalBoxFuture<'_, Attempt>> = FuturesUnordered::new();
    if let Some(target) = local.clone() {
        let stage = progress.start_node(&target.name, running.len());
        running.push(collect_on_first_host(&first, target, stage, inquiry.log_lines).boxed_local());
    }

    let mut writer = inquiry.save.map(Writer::of_several).transpose()?;
    let mut record = Record::default();
    let mut failures = Vec::new();
    // Only a manager has the node list. With `--hosts`, the user has named all nodes.
    let has_node_list = membership.nodes.get().is_ok();
    let mut knows_all_nodes = has_node_list || fleet.hosts.is_some() || !fleet.all_nodes;
    // The first bundle is written last, with the list of the nodes that are missing.
    let mut first_bundle = None;
    loop {
        while running.len() < fleet.parallel.get()
            && let Some(target) = waiting.pop_front()
        {
            let stage = progress.start_node(&target.name, running.len());
            running.push(collect_on_other_node(&transport, &first, target, stage).boxed_local());
        }

        let Some(Attempt {
            target,
            origin,
            bundle,
        }) = running.next().await
        else {
            break;
        };
        progress.finish_node();
        let bundle = match bundle {
            Ok(bundle) => bundle,
            Err(why) => {
                failures.push((target, origin, why));
                continue;
            }
        };

        match &mut writer {
            Some(_) if first_bundle.is_none() => first_bundle = Some(bundle.clone()),
            Some(writer) => writer.machine(&bundle)?,
            None => {}
        }
        let member = ExaminedHost::collected(bundle);

        // A host that turns out to be another node is judged, but no command may be sent to it.
        let hostname = member.manifest.host.clone();
        if let Some(why) = find_identity_mismatch(&target, &member) {
            failures.push((target, origin, why));
        } else if local.as_ref() == Some(&target) {
            let reach = first.login().cloned().map_or(Reach::Here, Reach::Ssh);
            record.reach.push((hostname, reach));
        } else {
            let login = Login {
                socket: None,
                template: template.clone(),
                target,
            };
            record.reach.push((hostname, Reach::Ssh(login)));
        }

        // A manager's node list may add targets. But a former manager may lead another swarm by now, whose nodes are not wanted.
        if let Ok(nodes) = member.snapshot.nodes.get()
            && !are_different_swarms(&membership, &member.snapshot)
        {
            knows_all_nodes = true;
            let new_targets = plan.add_nodes(nodes);
            progress.add_expected(new_targets.len());
            waiting.extend(new_targets);
        }
        record.members.push(member);
    }

    failures.sort_by_key(|(target, ..)| target.name.clone());
    for (target, origin, why) in failures {
        let node = Some(plan.name_of(&target));
        record.missing.push(Missing { node, origin, why });
    }
    if !knows_all_nodes {
        record.missing.push(Missing::node_list());
    }

    let tried = OtherNodes {
        are_all_asked: fleet.all_nodes,
        examined: record.members.len(),
        missing: record.missing.clone(),
    };
    let note_tried = |mut bundle: Bundle| {
        let content = serde_json::json!(tried).to_string().into_bytes();
        bundle.put_answer::<artifact::OtherNodes>("the logins to other nodes", content);
        bundle
    };
    if let Some(ExaminedHost { snapshot, manifest }) = record.members.first_mut()
        && let Some(host) = snapshot.hosts.first_mut()
    {
        let empty = Bundle {
            manifest: manifest.clone(),
            artifacts: Default::default(),
        };
        host.other_nodes = artifact::OtherNodes::read(&note_tried(empty));
    }
    if let Some(mut writer) = writer {
        if let Some(bundle) = first_bundle {
            writer.machine(&note_tried(bundle))?;
        }
        writer.end()?;
    }
    Ok(record)
}

/// Without `--ssh`, the other nodes are reached in the same way as the first host.
fn choose_ssh_template(fleet: &Fleet, first: &FirstHost) -> SshArguments {
    match (&fleet.ssh, first.login()) {
        (Some(template), _) => template.clone(),
        (None, Some(login)) => login.template.clone(),
        (None, None) => SshArguments::default(),
    }
}

/// Returns the nodes to examine, and the first host's entry among them.
fn plan_targets(
    inquiry: &Inquiry<'_>,
    first: &FirstHost,
    membership: &Snapshot,
) -> Result<(Plan, Option<Target>), ExpectedError> {
    let fleet = &inquiry.scope.fleet;
    let mut plan = match &fleet.hosts {
        Some(path) => Plan::from_hosts_file(path, &fleet.nodes)?,
        None if fleet.all_nodes => Plan::new(&fleet.nodes),
        None => {
            let own = membership.hosts.iter().map(|host| host.name.to_string());
            let names = own.chain(inquiry.looks.nodes());
            Plan::new(&Vec::from_iter(
                names.filter_map(|name| Pattern::new(&Pattern::escape(&name)).ok()),
            ))
        }
    };
    plan.moved = inquiry.moved_hosts.to_vec();
    // If only the API of the first host can be read, that host is examined like any other node.
    let local = if first.shows_host() {
        plan.add_local_host(membership)
    } else {
        None
    };

    if let Ok(nodes) = membership.nodes.get() {
        plan.add_nodes(nodes);
    } else {
        plan.add_peers(&swarm_facts::peers_of(membership));
    }

    plan.add_addresses(inquiry.further_hosts);

    if plan.targets().is_empty() {
        return Err(ExpectedError::usage(explain_empty_plan(fleet, membership)));
    }
    Ok((plan, local))
}

fn explain_empty_plan(fleet: &Fleet, membership: &Snapshot) -> String {
    let is_denied = membership
        .nodes
        .get()
        .is_err_and(|gap| matches!(gap.why, GapReason::Denied { .. }));

    if is_denied && fleet.hosts.is_none() {
        "cannot list the nodes: permission denied; run this command with sudo".to_owned()
    } else if !fleet.nodes.is_empty() {
        "--nodes: no node has such a name or address".to_owned()
    } else if let Some(path) = &fleet.hosts {
        format!("{} names no host", path.display())
    } else {
        "no node is known here: this host is in no swarm, and no engine lists nodes; \
         name the nodes with --hosts, or a manager with --host"
            .to_owned()
    }
}

async fn collect_on_first_host(
    first: &FirstHost,
    target: Target,
    stage: Stage,
    log_lines: Option<usize>,
) -> Attempt {
    stage.set("collecting");
    Attempt {
        target,
        origin: "this node".to_owned(),
        bundle: Ok(first.bundle(log_lines).await),
    }
}

async fn collect_on_other_node(
    transport: &Transport,
    first: &FirstHost,
    target: Target,
    stage: Stage,
) -> Attempt {
    let origin = transport.describe(&target);
    // A node that is off would hold up the answer. One that only ssh reaches has logged in by then.
    let is_off = async {
        tokio::time::sleep(SILENT_NODE_LIMIT).await;
        stage.is_connecting() && first.finds_silent(&target.addr).await && stage.is_connecting()
    };
    let bundle = tokio::select! {
        bundle = transport.fetch_bundle(&target, &stage) => bundle,
        true = is_off => Err(GapReason::Unreachable {
            what: "it answers neither ssh nor any probe".into(),
        }),
    };
    Attempt {
        target,
        origin,
        bundle,
    }
}

/// Notices that the address of a node now belongs to another one.
fn find_identity_mismatch(target: &Target, member: &ExaminedHost) -> Option<GapReason> {
    let host = member.snapshot.hosts.first()?;
    let id = &host.info.get().ok()?.swarm.node_id;
    let wanted = target.id.as_ref()?;
    // An engine that is in no swarm has no node ID, so nothing shows that it is another node.
    if id.as_str().is_empty() || id == wanted {
        return None;
    }

    let what = format!(
        "{} is now {}, which is not node {}",
        target.addr,
        host.name,
        wanted.as_str()
    );
    Some(GapReason::Undecidable { what })
}

/// Whether both snapshots have a swarm ID, and the IDs differ.
fn are_different_swarms(one: &Snapshot, other: &Snapshot) -> bool {
    let ids = [one, other].map(|snapshot| snapshot.hosts.first().and_then(Host::swarm_id));
    matches!(ids, [Some(one), Some(other)] if one != other)
}
