//! Examines the nodes at the same time. A manager among them adds the nodes that only its node list has.

use super::arguments::{arguments, collecting};
use super::first::First;
use super::login::Login;
use super::missing::Missing;
use super::plan::{Plan, Target};
use super::progress::Progress;
use super::ssh::Ssh;
use super::swarm::{Job, Service};
use crate::request::ExtraFacts;
use futures_util::future::{FutureExt as _, LocalBoxFuture};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;
use swarm_bundle::Writer;
use swarm_diagnosis::judge::Member;
use swarm_facts::bundle::Bundle;
use swarm_facts::{GapReason, Host, NodeName, Snapshot};
use swarm_options::{Fleet, Source, SshArguments, Via};
use swarm_terminal::error::{ExpectedError, notice};

/// The nodes that were examined, and those that were not.
#[derive(Debug, Default)]
pub struct Gathered {
    /// The facts of each node; its bundle was dropped when it arrived.
    pub members: Vec<Member>,
    /// What is missing, and why.
    pub missing: Vec<Missing>,
    /// Where commands for each examined host can run, by its hostname.
    pub reach: Vec<(NodeName, Reach)>,
}

/// Where a command for a node runs.
#[derive(Clone, Debug)]
pub enum Reach {
    /// In this process.
    Here,
    /// Behind a login.
    Ssh(Login),
}

/// How the nodes are examined beyond the options of each command.
#[derive(Clone, Copy, Debug, Default)]
pub struct Wanted<'a> {
    /// Where all bundles are saved as one.
    pub save: Option<&'a Path>,
    /// How many last lines of each log are kept.
    pub log_lines: Option<usize>,
    /// Whether a terminal may show the progress.
    pub progress: bool,
}

/// One node that ended, with its bundle or the reason.
type Ended = (Target, String, Result<Bundle, GapReason>);

/// Examines all nodes.
pub async fn gather(
    source: &Source,
    fleet: &Fleet,
    asked: ExtraFacts,
    wanted: Wanted<'_>,
) -> Result<Gathered, ExpectedError> {
    let _guard = swarm_os::watchdog::Guard::remote();
    let arguments = arguments(source, &asked, wanted.log_lines);
    let timeout = fleet
        .node_timeout
        .saturating_add(source.listen.unwrap_or_default());
    let first = First::new(source, asked, &arguments, fleet.keep).await?;
    let template = fleet
        .ssh
        .as_ref()
        .or(first.login().map(|login| &login.template))
        .cloned()
        .unwrap_or_default();
    let progress = Progress::start(wanted.progress && !tracing::enabled!(tracing::Level::DEBUG));

    let known = first.known().await;
    let mut plan = match &fleet.hosts {
        Some(path) => Plan::of_hosts(path, &fleet.nodes)?,
        None => Plan::new(&fleet.nodes),
    };
    let local = if first.shows_host() {
        plan.local(&known)
    } else {
        None
    };
    if let Ok(nodes) = known.nodes.get() {
        plan.add_nodes(nodes);
    } else {
        plan.add_peers(&swarm_facts::peers_of(&known));
    }
    if plan.targets().is_empty() {
        return Err(none_known(fleet, &known));
    }

    let mut waiting: VecDeque<Target> = plan
        .targets()
        .iter()
        .filter(|target| Some(*target) != local.as_ref())
        .cloned()
        .collect();
    progress.expect(plan.targets().len());
    let way = Way::new(
        fleet,
        &template,
        &first,
        &known,
        waiting.make_contiguous(),
        timeout,
        arguments,
    )
    .await?;
    let mut running: FuturesUnordered<LocalBoxFuture<'_, Ended>> = FuturesUnordered::new();
    if let Some(target) = local.clone() {
        let stage = progress.node(&target.name, 0);
        let first = &first;
        let collect = async move {
            stage.set("collecting");
            (
                target,
                "this node".to_owned(),
                Ok(first.bundle(wanted.log_lines).await),
            )
        };
        running.push(collect.boxed_local());
    }
    let mut writer = wanted.save.map(Writer::of_several).transpose()?;
    let mut gathered = Gathered::default();
    let mut failed = Vec::new();
    let mut listed = known.nodes.get().is_ok() || fleet.hosts.is_some();
    loop {
        while running.len() < fleet.parallel.get() {
            let Some(target) = waiting.pop_front() else {
                break;
            };
            let stage = progress.node(&target.name, running.len());
            let way = &way;
            let fetch = async move {
                let (origin, bundle) = match way {
                    Way::Ssh(ssh) => (ssh.shown(&target), ssh.bundle(&target, &stage).await),
                    Way::Swarm(service) => {
                        ("its task".to_owned(), service.bundle(&target, &stage).await)
                    }
                };
                (target, origin, bundle)
            };
            running.push(fetch.boxed_local());
        }
        let Some((target, origin, bundle)) = running.next().await else {
            break;
        };
        progress.done();
        let bundle = match bundle {
            Ok(bundle) => bundle,
            Err(why) => {
                failed.push((target, origin, why));
                continue;
            }
        };
        if let Some(writer) = &mut writer {
            writer.machine(&bundle)?;
        }
        let member = Member::collected(bundle);
        if let Some(why) = another_node(&target, &member) {
            failed.push((target, origin, why));
        } else {
            let reach = if local.as_ref() == Some(&target) {
                first.login().cloned().map_or(Reach::Here, Reach::Ssh)
            } else {
                Reach::Ssh(Login {
                    template: template.clone(),
                    target,
                })
            };
            gathered.reach.push((member.manifest.host.clone(), reach));
        }
        if let Ok(nodes) = member.snapshot.nodes.get()
            && (fleet.hosts.is_some() || !are_different_swarms(&known, &member.snapshot))
        {
            listed = true;
            let found = plan.add_nodes(nodes);
            progress.expect(found.len());
            waiting.extend(found);
        }
        gathered.members.push(member);
    }
    if let Some(writer) = writer {
        writer.end()?;
    }
    failed.sort_by(|(one, ..), (other, ..)| one.name.cmp(&other.name));
    for (target, origin, why) in failed {
        gathered.missing.push(Missing {
            node: Some(plan.name(&target)),
            origin,
            why,
        });
    }
    if !listed {
        let what = "no manager sent a node list, so there may be more nodes than those that others remember";
        let origin = "GET /nodes".to_owned();
        gathered.missing.push(Missing {
            node: None,
            origin,
            why: GapReason::Undecidable { what: what.into() },
        });
    }
    Ok(gathered)
}

/// How the other nodes are reached.
enum Way {
    Ssh(Ssh),
    Swarm(Box<Service>),
}

impl Way {
    /// The way that the options name, or the one that is possible.
    async fn new(
        fleet: &Fleet,
        template: &SshArguments,
        first: &First,
        known: &Snapshot,
        targets: &[Target],
        timeout: Duration,
        arguments: Vec<String>,
    ) -> Result<Self, ExpectedError> {
        let ssh = |arguments| {
            Ok(Self::Ssh(Ssh::new(
                template.clone(),
                timeout,
                fleet.keep,
                collecting(arguments),
            )?))
        };
        let obstacle = match (&fleet.image, known.nodes.get(), first) {
            (None, ..) => "--image names no image",
            (.., First::Ssh(..)) => "the engine is reached over ssh",
            (_, Err(_), _) => "no manager with a leader answers here",
            _ if fleet.hosts.is_some() => "--hosts names hosts and not nodes",
            (Some(image), Ok(nodes), First::Direct(session)) if fleet.via != Via::Ssh => {
                let registry_auth = fleet.with_registry_auth;
                let job = Job {
                    image,
                    registry_auth,
                    timeout,
                    arguments: &arguments,
                    nodes,
                    targets,
                };
                return Ok(Self::Swarm(Box::new(
                    Service::create(&session.options, &job).await?,
                )));
            }
            _ => return ssh(arguments),
        };
        match fleet.via {
            Via::Swarm if fleet.image.is_none() => {
                return Err(ExpectedError::usage(
                    "--via swarm needs --image, with an image of swarm-doctor that all nodes can pull",
                ));
            }
            Via::Swarm => {
                return Err(ExpectedError::usage(format!(
                    "--via swarm is not possible: {obstacle}; use --via ssh"
                )));
            }
            Via::Auto if fleet.image.is_some() => notice(&format!("using ssh: {obstacle}")),
            Via::Auto | Via::Ssh => {}
        }
        ssh(arguments)
    }
}

fn none_known(fleet: &Fleet, known: &Snapshot) -> ExpectedError {
    let is_denied = known
        .nodes
        .get()
        .is_err_and(|gap| matches!(gap.why, GapReason::Denied { .. }));
    ExpectedError::usage(match (&fleet.hosts, fleet.nodes.is_empty()) {
        (None, _) if is_denied => {
            "cannot list the nodes: permission denied; run this command with sudo".to_owned()
        }
        (_, false) => "--nodes: no node has such a name or address".to_owned(),
        (Some(path), true) => format!("{} names no host", path.display()),
        (None, true) => {
            "no node is known here: this host is in no swarm, and no engine lists nodes; name the nodes with \
                         --hosts, or a manager with --host"
                .to_owned()
        }
    })
}

/// Why the host that answered is not the node that was asked for, if it is not.
fn another_node(target: &Target, member: &Member) -> Option<GapReason> {
    let host = member.snapshot.hosts.first()?;
    let id = &host.info.get().ok()?.swarm.node_id;
    let wanted = target.id.as_ref()?;
    let what = || {
        format!(
            "{} is now {}, which is not node {}",
            target.addr,
            host.name,
            wanted.as_str()
        )
    };
    (!id.as_str().is_empty() && id != wanted).then(|| GapReason::Undecidable { what: what() })
}

/// A former manager may lead another swarm by now, whose nodes nobody has asked for.
fn are_different_swarms(one: &Snapshot, other: &Snapshot) -> bool {
    let ids = [one, other].map(|snapshot| snapshot.hosts.first().and_then(Host::swarm_id));
    matches!(ids, [Some(one), Some(other)] if one != other)
}
