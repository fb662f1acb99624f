use swarm_catalogue::{ErrorMatch, ErrorSource, When};
use swarm_facts::service::{Service, Task, name_and_tag};
use swarm_facts::swarm::Node;
use swarm_facts::{NodeName, TaskState};
use swarm_model::freshness;
use swarm_model::phrase::{because, join_names};
use swarm_model::remedies::roll_back::reverts;
use swarm_model::remedy::shell_quote;
use swarm_model::tasks::task_slots::{lacks_image, nodes_of, slots};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step, Subject, Target,
};

check! {
    /// Nodes do not have the image of a service and cannot pull it.
    ///
    /// ## Why it matters
    /// Each node pulls for itself. The tasks are rejected on every node that has no copy: where the image was only
    /// built on one node, the tag does not exist, the registry cannot be reached or does not trust the node, the
    /// login was not sent along, or the image is not built for the node's platform. Swarm tries again every few
    /// seconds. After a temporary error, such as a timeout, engine 29.7 does not: the task stays in the state `preparing`.
    ///
    /// ## How to fix it
    /// Pull the image by hand on one of the nodes named: docker prints the reason that the task's error leaves
    /// out. Push the image, send the login to the nodes with `--with-registry-auth`, or fix the node's trust in the
    /// registry. Replace a task that stays `preparing` with `docker service update --force`.
    ///
    /// ## When it is wrong
    /// The image arrived after the snapshot: the next attempt starts the tasks. Where other nodes took over, it is a warning for an hour.
    ///
    /// Source: moby `daemon/cluster/executor/container/adapter.go`; moby#34245, #32158.
    "service/image-unavailable": Error, "nodes do not have the image and cannot pull it";
    healthy "every task has its image";
    needs Services, Tasks, Nodes, EngineLog, Info;
    shows Image;
    it measures;
    for each Cluster: run
}

/// What to do where the engine logged no error about the registry.
const UNKNOWN: &str =
    "correct the image name, or send the registry login to the nodes with the update";

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    for service in services.iter() {
        let refused: Vec<&Task> = slots(service, ctx)
            .iter()
            .flat_map(|slot| {
                slot.current()
                    .filter(|task| is_stalled(task))
                    .into_iter()
                    .chain(slot.refused(ctx))
            })
            .filter(|t| lacks_image(t))
            .collect();
        let is_served = refused.is_empty();
        let refused = if is_served {
            passed_over(service, ctx)
        } else {
            refused
        };
        let Some(first) = refused.first() else {
            continue;
        };
        let nodes = nodes_of(refused.iter().copied(), ctx);
        // What the task was created with; the service may have been rolled back since.
        let image = if first.image.is_empty() {
            &service.image
        } else {
            &first.image
        };
        let short = image
            .split_once('@')
            .map_or(image.as_str(), |(name, _)| name);
        let log = pull_errors(&refused, ctx);
        let texts = refused
            .iter()
            .map(|task| task.error.as_str())
            .chain(log.iter().map(|(_, error)| error.as_str()));
        let reason = reason(short, &texts.collect::<Vec<_>>(), ctx);
        let verb = if nodes.len() == 1 { "does" } else { "do" };
        let why = reason
            .as_ref()
            .map(|reason| because(&reason.cause()))
            .unwrap_or_default();
        let stalled = refused.iter().any(|task| is_stalled(task));
        let stall = if stalled {
            " (the task stays preparing)"
        } else {
            ""
        };
        let summary = format!(
            "{} {verb} not have image {short} of {} and cannot pull it{why}{stall}",
            join_names(&nodes),
            service.name
        );
        let shown = format!("task {}: {}: {}", first.id, first.state, first.error);
        let finding = out.report(
            Subject::Service(service.name.clone()),
            summary,
            Evidence::value(tasks, shown),
        );
        finding.on_nodes(nodes.clone()).known_error(&reason);
        if is_served {
            finding.severity(Severity::Warning);
        }
        for (evidence, _) in log {
            finding.with(evidence);
        }
        let holders = running_elsewhere(service, ctx);
        if !holders.is_empty() {
            let shown = format!(
                "tasks of {} run from this image on {}",
                service.name,
                join_names(&holders)
            );
            finding.with(Evidence::value(tasks, shown));
        }
        // A name without a registry or an owner that cannot be pulled is that of a local build.
        let is_local = !short.contains('/') && *image == service.image && !stalled;
        let is_new = service
            .previous_image
            .as_ref()
            .is_none_or(|old| old == image);
        let builder = holders.first().cloned().or_else(|| {
            ctx.manager()
                .filter(|manager| is_new && !nodes.contains(manager))
        });
        let pushed = own_registry(services).map(|port| push(short, port, service, holders.first()));
        if let Some(remedy) = pushed.or_else(|| Some(copy(short, &builder?, &nodes, ctx)))
            && is_local
        {
            let spread = step!(
                "service/spread-again",
                Target::AnyManager,
                service = service.name
            );
            finding.remedy(remedy.then(is_served.then_some(spread)));
            continue;
        }
        let node = nodes
            .into_iter()
            .next()
            .map_or(Target::AnyManager, Target::Node);
        // The engine gives an image from a registry its digest, and Docker Hub asks for no login for a name without an owner.
        let is_refused = reason
            .as_ref()
            .is_none_or(|reason| reason.row.id == "pull/denied");
        if is_local && is_new && is_refused && short == image {
            finding.remedy(remedy!(
                "service/build-image",
                node,
                image = short,
                name = name_and_tag(short).0
            ));
            continue;
        }
        let (text, service_name) = (
            reason
                .as_ref()
                .map_or_else(|| UNKNOWN.to_owned(), ErrorMatch::remedy),
            &service.name,
        );
        let mut remedy = if stalled {
            remedy!(
                "service/pull-image-again",
                node,
                image = short,
                service_name,
                text
            )
        } else {
            remedy!(
                "service/pull-image",
                node,
                image = short,
                service_name,
                text
            )
        };
        remedy.asked_way = Some(Box::new(step!(
            "service/use-other-image",
            Target::AnyManager,
            service = service_name
        )));
        let runs = |old: &&String| {
            ctx.tasks_of(service)
                .any(|task| task.state == TaskState::Running && task.image == **old)
        };
        if let Some(old) = service
            .previous_image
            .as_ref()
            .filter(|old| *old != image && *image == service.image)
            .filter(runs)
        {
            let old = old.split('@').next().unwrap_or(old);
            let back = step!(
                "service/return-to-image",
                Target::AnyManager,
                old,
                name = service.name,
                reverts = reverts(service)
            );
            let again = remedy.steps.pop().map(Step::instead);
            remedy.steps.insert(0, back);
            remedy.steps.extend(again);
        }
        finding.remedy(remedy);
    }
    Ok(())
}

/// The recent rejections on nodes that have run no task of the service since. Its replicas crowd on the other nodes.
fn passed_over<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    let rejected = || {
        ctx.tasks_of(service)
            .filter(|it| it.template == service.template && lacks_image(it))
    };
    let is_last = |task: &&Task| {
        let mut there = ctx
            .tasks_of(service)
            .filter(|it| it.node == task.node && !lacks_image(it));
        ctx.age_of(task.since) <= freshness::EVENT
            && there.all(|it| it.created < task.created && it.state != TaskState::Running)
    };
    let is_running = ctx
        .tasks_of(service)
        .any(|task| task.state == TaskState::Running && task.template == service.template);
    if is_running && service.replicas > Some(1) {
        rejected().filter(is_last).collect()
    } else {
        Vec::new()
    }
}

/// The reason that says most about the errors of an image.
fn reason(image: &str, errors: &[&str], ctx: &CheckContext<'_>) -> Option<ErrorMatch> {
    let Some(known) = ctx.errors.find_among(ErrorSource::Pull, errors) else {
        let row = ErrorSource::Pull
            .rows()
            .iter()
            .find(|row| row.when == Some(When::LocalRegistry))?;
        return is_on_each_node(image).then(|| ErrorMatch::of(row, ""));
    };
    Some(
        known
            .when(When::OfficialName, !image.contains('/'))
            .when(When::LocalRegistry, is_on_each_node(image)),
    )
}

/// Whether the task waits for an image that is not pulled again: swarmkit retries after a temporary error, and the engine
/// answers each retry with the error of the first pull.
fn is_stalled(task: &Task) -> bool {
    task.state == TaskState::Preparing && lacks_image(task)
}

/// Whether the image names a registry on localhost, which each node looks for on itself.
fn is_on_each_node(image: &str) -> bool {
    image.starts_with("localhost:") || image.starts_with("127.0.0.1:")
}

/// What the engines logged about pulling for these tasks.
fn pull_errors(refused: &[&Task], ctx: &CheckContext<'_>) -> Vec<(Evidence, String)> {
    let mut errors = Vec::new();
    for host in &ctx.snapshot.hosts {
        // Where the log cannot be read, the tasks' own errors still count.
        let Ok(log) = host.log.get() else { continue };
        let of_task = |id: &String| refused.iter().any(|task| id == task.id.as_str());
        let pull = log.lines.iter().rev().find(|line| {
            line.message == "pulling image failed"
                && line.fields.get("task.id").is_some_and(of_task)
        });
        if let Some(line) = pull {
            let error = line.fields.get("error").cloned().unwrap_or_default();
            let mut evidence = Evidence::log(log, line);
            if let Evidence::Line { text, .. } = &mut evidence {
                *text = format!("{}: {error}", line.message);
            }
            errors.push((evidence, error));
        }
    }
    errors
}

/// The nodes on which tasks of the service run from the same image.
fn running_elsewhere(service: &Service, ctx: &CheckContext<'_>) -> Vec<NodeName> {
    let runs = |task: &&Task| {
        task.state == TaskState::Running
            && task.desired == TaskState::Running
            && task.image == service.image
    };
    nodes_of(ctx.tasks_of(service).filter(runs), ctx)
}

/// The port at which each node reaches a registry that runs in the swarm.
fn own_registry(services: &[Service]) -> Option<u16> {
    let registries = services
        .iter()
        .filter(|it| swarm_facts::service::base_name(&it.image) == "registry");
    let mut ports = registries.flat_map(|it| {
        it.ports
            .iter()
            .filter(|port| port.ingress || it.replicas.is_none())
    });
    ports.next().map(|port| port.published)
}

/// Names the image with the address of that registry.
fn push(image: &str, port: u16, service: &Service, holder: Option<&NodeName>) -> Remedy {
    let new = format!("127.0.0.1:{port}/{image}");
    remedy!(
        "service/push-image",
        Target::manager(holder.cloned()),
        image,
        port,
        new,
        service = service.name
    )
}

/// Copies an image from the node that has it.
fn copy(image: &str, from: &NodeName, to: &[NodeName], ctx: &CheckContext<'_>) -> Remedy {
    let nodes = ctx.snapshot.nodes.items().iter();
    let targets = nodes.filter(|node| to.contains(&node.name));
    let load = |node: &Node| {
        let host = node
            .addr
            .map_or_else(|| shell_quote(node.name.as_str()), |addr| addr.to_string());
        format!(
            "docker save {} | ssh {host} docker load",
            shell_quote(image)
        )
    };
    remedy!("service/copy-image", from, image, to = join_names(to)).running(targets.map(load))
}
