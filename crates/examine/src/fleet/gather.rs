//! Examines the nodes at the same time. A manager among them adds the nodes that only its node list has.

use super::arguments::collect_arguments;
use super::first::FirstHost;
use super::login::Login;
use super::missing::Missing;
use super::plan::{Plan, Target};
use super::progress::{Progress, Stage};
use super::transport::Transport;
use crate::request::{ExtraFacts, programs_of};
use futures_util::future::{FutureExt as _, LocalBoxFuture};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use std::collections::VecDeque;
use std::net::IpAddr;
use std::path::Path;
use swarm_bundle::Writer;
use swarm_diagnosis::judge::ExaminedHost;
use swarm_diagnosis::policy::Policy;
use swarm_facts::bundle::Bundle;
use swarm_facts::{GapReason, Host, NodeName, Snapshot};
use swarm_options::{Fleet, Source, SshArguments};
use swarm_terminal::error::ExpectedError;

/// The nodes that were examined, and those that were not.
#[derive(Debug, Default)]
pub struct Gathered {
    /// The facts of each node; its bundle was dropped when it arrived.
    pub members: Vec<ExaminedHost>,
    /// The nodes that were not examined, each with the reason.
    pub missing: Vec<Missing>,
    /// Where commands for each examined host can run, by its hostname.
    pub reach: Vec<(NodeName, Reach)>,
}

/// Where a command for a node runs.
#[derive(Clone, Debug)]
pub enum Reach {
    /// In this process.
    Here,
    /// Over ssh.
    Ssh(Login),
}

/// Settings of [`gather`] that differ between commands.
#[derive(Clone, Copy, Debug, Default)]
pub struct Wanted<'a> {
    /// Where all bundles are saved as one.
    pub save: Option<&'a Path>,
    /// How many last lines of each log are kept.
    pub log_lines: Option<usize>,
    /// Whether a terminal may show the progress.
    pub progress: bool,
}

/// What is examined besides the facts of the nodes.
#[derive(Clone, Copy, Default)]
#[doc(hidden)]
pub struct Additions<'a> {
    /// The addresses of further hosts.
    pub hosts: &'a [IpAddr],
    /// Its check programs run on this host. Every other node runs those that are installed there.
    pub policy: Option<&'a Policy>,
}

/// The outcome of collecting on one node.
struct Attempt {
    target: Target,
    /// How the node was asked, such as the ssh command.
    origin: String,
    bundle: Result<Bundle, GapReason>,
}

/// Examines all nodes.
pub async fn gather(
    source: &Source,
    fleet: &Fleet,
    asked: ExtraFacts,
    wanted: Wanted<'_>,
) -> Result<Gathered, ExpectedError> {
    gather_with(source, fleet, asked, wanted, Additions::default()).await
}

/// Examines all nodes, with these additions.
#[doc(hidden)]
pub async fn gather_with(
    source: &Source,
    fleet: &Fleet,
    asked: ExtraFacts,
    wanted: Wanted<'_>,
    additions: Additions<'_>,
) -> Result<Gathered, ExpectedError> {
    // Keeps the watchdog from ending this process while something has to be cleaned up on other hosts.
    let _guard = swarm_os::watchdog::Guard::remote();
    let arguments = collect_arguments(source, &asked, wanted.log_lines);
    let timeout = fleet
        .node_timeout
        .saturating_add(source.listen.unwrap_or_default());
    let programs = additions.policy.map(programs_of).unwrap_or_default();
    let first = FirstHost::new(source, asked, programs, &arguments, fleet.keep).await?;
    let template = choose_ssh_template(fleet, &first);
    // The debug log and the progress lines would both write to standard error.
    let logs_debug = tracing::enabled!(tracing::Level::DEBUG);
    let progress = Progress::start(wanted.progress && !logs_debug);

    let membership = first.membership_facts().await;
    let (mut plan, local) = plan_targets(fleet, &first, &membership, additions.hosts)?;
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
        running.push(collect_on_first_host(&first, target, stage, wanted.log_lines).boxed_local());
    }

    let mut writer = wanted.save.map(Writer::of_several).transpose()?;
    let mut gathered = Gathered::default();
    let mut failures = Vec::new();
    // Only a manager has the node list. With `--hosts`, the user has named all nodes.
    let has_node_list = membership.nodes.get().is_ok();
    let mut knows_all_nodes = has_node_list || fleet.hosts.is_some();
    loop {
        while running.len() < fleet.parallel.get()
            && let Some(target) = waiting.pop_front()
        {
            let stage = progress.start_node(&target.name, running.len());
            running.push(collect_on_other_node(&transport, target, stage).boxed_local());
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

        if let Some(writer) = &mut writer {
            writer.machine(&bundle)?;
        }
        let member = ExaminedHost::collected(bundle);

        // A host that turns out to be another node is judged, but no command may be sent to it.
        let hostname = member.manifest.host.clone();
        if let Some(why) = find_identity_mismatch(&target, &member) {
            failures.push((target, origin, why));
        } else if local.as_ref() == Some(&target) {
            let reach = first.login().cloned().map_or(Reach::Here, Reach::Ssh);
            gathered.reach.push((hostname, reach));
        } else {
            let login = Login {
                socket: None,
                template: template.clone(),
                target,
            };
            gathered.reach.push((hostname, Reach::Ssh(login)));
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
        gathered.members.push(member);
    }

    if let Some(writer) = writer {
        writer.end()?;
    }

    failures.sort_by_key(|(target, ..)| target.name.clone());
    for (target, origin, why) in failures {
        let node = Some(plan.name_of(&target));
        gathered.missing.push(Missing { node, origin, why });
    }
    if !knows_all_nodes {
        gathered.missing.push(Missing::node_list());
    }
    Ok(gathered)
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
    fleet: &Fleet,
    first: &FirstHost,
    membership: &Snapshot,
    further_hosts: &[IpAddr],
) -> Result<(Plan, Option<Target>), ExpectedError> {
    let mut plan = match &fleet.hosts {
        Some(path) => Plan::from_hosts_file(path, &fleet.nodes)?,
        None => Plan::new(&fleet.nodes),
    };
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

    plan.add_addresses(further_hosts);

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

async fn collect_on_other_node(transport: &Transport, target: Target, stage: Stage) -> Attempt {
    let origin = transport.describe(&target);
    let bundle = transport.fetch_bundle(&target, &stage).await;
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
