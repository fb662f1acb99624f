use swarm_catalogue::{ErrorMatch, ErrorSource, When};
use swarm_facts::service::{Service, Task, name_and_tag};
use swarm_facts::swarm::Node;
use swarm_facts::{NodeName, Sourced, TaskState};
use swarm_model::freshness;
use swarm_model::phrase::{because, join_names};
use swarm_model::remedies::roll_back::describe_rollback;
use swarm_model::remedy::shell_quote;
use swarm_model::tasks::task_slots::{lacks_image, nodes_of, wanted_slots};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step, Subject, Target,
};

check! {
    /// Nodes do not have the image of a service and cannot pull it.
    ///
    /// ## Why it matters
    /// Each node pulls for itself, and rejects the tasks if it cannot get a copy. That happens if the image was only built
    /// on one node, the tag does not exist, the registry cannot be reached or does not trust the node, the login was not
    /// sent along, or the image is not built for the node's platform. Swarm tries again every few seconds. Engine 29.7 does
    /// not retry after a temporary error, such as a timeout, so the task stays in the state `preparing`.
    ///
    /// ## How to fix it
    /// Pull the image by hand on one of the nodes named: docker prints the reason that the task's error leaves
    /// out. Push the image, send the login to the nodes with `--with-registry-auth`, or fix the node's trust in the
    /// registry. Replace a task that stays `preparing` with `docker service update --force`.
    ///
    /// ## When it is wrong
    /// The image arrived after the snapshot, so the next attempt will start the tasks. If other nodes took over, the finding is
    /// a warning for an hour.
    ///
    /// Source: moby `daemon/cluster/executor/container/adapter.go`; moby#34245, #32158.
    "service/image-unavailable": Error, "nodes do not have the image and cannot pull it";
    healthy "every task has its image";
    needs Services, Tasks, Nodes, EngineLog, Info;
    shows Image;
    it measures;
    for each Cluster: run
}

/// The advice if the engine logged no known error about the registry.
const DEFAULT_ADVICE: &str =
    "correct the image name, or send the registry login to the nodes with the update";

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    // Without the list of nodes, the result is unknown rather than healthy.
    ctx.snapshot.nodes.get()?;

    for service in services.iter() {
        if let Some(failure) = PullFailure::find(service, ctx) {
            failure.report(tasks, ctx, out);
        }
    }
    Ok(())
}

struct PullFailure<'a> {
    service: &'a Service,
    first_task: &'a Task,
    /// The image of the task. The service may have been rolled back to another since.
    image: &'a str,
    /// The nodes that cannot pull the image.
    nodes: Vec<NodeName>,
    /// The nodes on which tasks of the service run from its image.
    nodes_with_image: Vec<NodeName>,
    reason: Option<ErrorMatch>,
    log_evidence: Vec<Evidence>,
    /// Whether a task stays `preparing`, and is not rejected and tried again.
    is_stalled: bool,
    /// Whether other nodes have taken over all tasks.
    is_taken_over: bool,
}

impl<'a> PullFailure<'a> {
    fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        // Prefer tasks that lack the image now. If there are none, swarm may have moved them away from the nodes that lack it.
        let mut refused = tasks_without_image(service, ctx);
        let is_taken_over = refused.is_empty();
        if is_taken_over {
            refused = rejections_on_avoided_nodes(service, ctx);
        }
        let first_task = *refused.first()?;
        let image = if first_task.image.is_empty() {
            &service.image
        } else {
            &first_task.image
        };

        let (log_evidence, log_errors): (Vec<_>, Vec<_>) =
            pull_errors(&refused, ctx).into_iter().unzip();
        let task_errors = refused.iter().map(|task| &task.error);
        let errors: Vec<&str> = task_errors.chain(&log_errors).map(String::as_str).collect();

        Some(Self {
            service,
            first_task,
            image,
            nodes: nodes_of(refused.iter().copied(), ctx),
            nodes_with_image: nodes_running_image(service, ctx),
            reason: explain_pull_errors(without_digest(image), &errors, ctx),
            log_evidence,
            is_stalled: refused.iter().any(|task| is_stalled(task)),
            is_taken_over,
        })
    }

    fn report(self, tasks: &Sourced<Vec<Task>>, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        let remedy = self
            .remedy_for_local_build(ctx)
            .unwrap_or_else(|| self.remedy_for_registry(ctx));
        let task = self.first_task;
        let shown = format!("task {}: {}: {}", task.id, task.state, task.error);
        let finding = out.report(
            Subject::Service(self.service.name.clone()),
            self.summary(),
            Evidence::value(tasks, shown),
        );
        finding
            .on_nodes(self.nodes)
            .known_error(&self.reason)
            .with_all(self.log_evidence)
            .remedy(remedy);

        if self.is_taken_over {
            finding.severity(Severity::Warning);
        }
        if !self.nodes_with_image.is_empty() {
            let shown = format!(
                "tasks of {} run from this image on {}",
                self.service.name,
                join_names(&self.nodes_with_image)
            );
            finding.with(Evidence::value(tasks, shown));
        }
    }

    fn summary(&self) -> String {
        let image = without_digest(self.image);
        let verb = if self.nodes.len() == 1 { "does" } else { "do" };
        let why = self
            .reason
            .as_ref()
            .map(|reason| because(&reason.cause()))
            .unwrap_or_default();
        let stall = if self.is_stalled {
            " (the task stays preparing)"
        } else {
            ""
        };
        format!(
            "{} {verb} not have image {image} of {} and cannot pull it{why}{stall}",
            join_names(&self.nodes),
            self.service.name
        )
    }

    fn first_node(&self) -> Target {
        self.nodes
            .first()
            .cloned()
            .map_or(Target::AnyManager, Target::Node)
    }

    /// The image before the last update, if that was a different one.
    fn replaced_image(&self) -> Option<&str> {
        self.service
            .replaced_image()
            .filter(|old| *old != self.image)
    }

    /// An image that cannot be pulled, and has neither a registry nor an owner in its name, is probably a local build.
    fn remedy_for_local_build(&self, ctx: &CheckContext<'_>) -> Option<Remedy> {
        let image = without_digest(self.image);
        let has_registry_or_owner = image.contains('/');
        let service_has_other_image_now = self.image != self.service.image;
        // A pull stalls after a temporary error, such as a timeout, which does not show that the registry lacks the image.
        if has_registry_or_owner || service_has_other_image_now || self.is_stalled {
            return None;
        }

        if let Some(remedy) = self.distribute_image(ctx) {
            let spread = step!(
                "service/spread-again",
                Target::AnyManager,
                service = self.service.name
            );
            return Some(remedy.then(self.is_taken_over.then_some(spread)));
        }

        // An image from a registry would have a digest, so one without it may still have to be built. A denied pull does not
        // point to a missing login, because Docker Hub requires none for a name without an owner.
        let has_digest = image != self.image;
        let is_denied_or_unexplained = self
            .reason
            .as_ref()
            .is_none_or(|reason| reason.row.id == "pull/denied");
        let update_changed_image = self.replaced_image().is_some();
        let needs_build = !update_changed_image && is_denied_or_unexplained && !has_digest;
        needs_build.then(|| {
            remedy!(
                "service/build-image",
                self.first_node(),
                image,
                name = name_and_tag(image).0
            )
        })
    }

    /// Pushes the image to a registry in the swarm, or else copies it from the node that has probably built it.
    fn distribute_image(&self, ctx: &CheckContext<'_>) -> Option<Remedy> {
        let image = without_digest(self.image);
        let node_with_image = self.nodes_with_image.first();
        if let Some(port) = swarm_registry_port(ctx.snapshot.services.items()) {
            return Some(push_to_swarm_registry(
                image,
                port,
                self.service,
                node_with_image,
            ));
        }
        if let Some(node_with_image) = node_with_image {
            return Some(copy_over_ssh(image, node_with_image, &self.nodes, ctx));
        }

        let manager = ctx.manager()?;
        let update_changed_image = self.replaced_image().is_some();
        let manager_lacks_image = self.nodes.contains(&manager);
        let manager_may_have_built_it = !update_changed_image && !manager_lacks_image;
        manager_may_have_built_it.then(|| copy_over_ssh(image, &manager, &self.nodes, ctx))
    }

    fn remedy_for_registry(&self, ctx: &CheckContext<'_>) -> Remedy {
        let node = self.first_node();
        let image = without_digest(self.image);
        let service_name = &self.service.name;
        let text = self
            .reason
            .as_ref()
            .map_or_else(|| DEFAULT_ADVICE.to_owned(), ErrorMatch::remedy);

        let mut remedy = if self.is_stalled {
            remedy!("service/pull-image-again", node, image, service_name, text)
        } else {
            remedy!("service/pull-image", node, image, service_name, text)
        };
        // Offer another image too, whose name the user has to supply.
        remedy.asked_way = Some(Box::new(step!(
            "service/use-other-image",
            Target::AnyManager,
            service = service_name
        )));

        // If the old image still runs, going back to it comes first, and another attempt is the alternative.
        if let Some(go_back) = self.return_to_running_image(ctx) {
            let try_again = remedy.steps.pop().map(Step::instead);
            remedy.steps.insert(0, go_back);
            remedy.steps.extend(try_again);
        }
        remedy
    }

    fn return_to_running_image(&self, ctx: &CheckContext<'_>) -> Option<Step> {
        let service = self.service;
        let old = self.replaced_image()?;
        let still_runs = ctx
            .tasks_of(service)
            .any(|task| task.state == TaskState::Running && task.image == old);
        let has_left_failing_image = self.image != service.image;
        if has_left_failing_image || !still_runs {
            return None;
        }
        Some(step!(
            "service/return-to-image",
            Target::AnyManager,
            old = without_digest(old),
            name = service.name,
            reverts = describe_rollback(service)
        ))
    }
}

fn without_digest(image: &str) -> &str {
    image.split_once('@').map_or(image, |(name, _)| name)
}

fn tasks_without_image<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    let mut tasks = Vec::new();
    for slot in wanted_slots(service, ctx) {
        tasks.extend(slot.current().filter(|task| is_stalled(task)));
        tasks.extend(slot.refused(ctx));
    }
    tasks.retain(|task| lacks_image(task));
    tasks
}

/// Recent rejections on nodes that have run no task of the service since, so that its replicas crowd on the other nodes.
fn rejections_on_avoided_nodes<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    let is_running = ctx
        .tasks_of(service)
        .any(|task| task.state == TaskState::Running && task.template == service.template);
    let has_several_replicas = service.replicas > Some(1);
    if !is_running || !has_several_replicas {
        return Vec::new();
    }

    ctx.tasks_of(service)
        .filter(|task| task.template == service.template && lacks_image(task))
        .filter(|task| ctx.age_of(task.since) <= freshness::EVENT)
        .filter(|task| is_node_unused_since(task, service, ctx))
        .collect()
}

/// Whether the node runs no task of the service, and every task that it got after `rejected` lacked the image too.
fn is_node_unused_since(rejected: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    ctx.tasks_of(service)
        .filter(|task| task.node == rejected.node && !lacks_image(task))
        .all(|task| task.created < rejected.created && task.state != TaskState::Running)
}

/// Finds the catalogue entry that best explains the errors.
fn explain_pull_errors(image: &str, errors: &[&str], ctx: &CheckContext<'_>) -> Option<ErrorMatch> {
    let Some(known) = ctx.errors.find_among(ErrorSource::Pull, errors) else {
        // No error is known, but a registry on localhost is a likely cause in itself.
        let row = ErrorSource::Pull
            .rows()
            .iter()
            .find(|row| row.when == Some(When::LocalRegistry))?;
        return uses_localhost_registry(image).then(|| ErrorMatch::of(row, ""));
    };

    // The same error has a more specific explanation for some image names.
    Some(
        known
            .when(When::OfficialName, !image.contains('/'))
            .when(When::LocalRegistry, uses_localhost_registry(image)),
    )
}

/// Whether the task waits for an image that is not pulled again: swarmkit retries after a temporary error, and the engine
/// answers each retry with the error of the first pull.
fn is_stalled(task: &Task) -> bool {
    task.state == TaskState::Preparing && lacks_image(task)
}

/// Whether the image names a registry on localhost, which each node looks for on itself.
fn uses_localhost_registry(image: &str) -> bool {
    image.starts_with("localhost:") || image.starts_with("127.0.0.1:")
}

/// The last error that each engine logged while pulling for these tasks.
fn pull_errors(refused: &[&Task], ctx: &CheckContext<'_>) -> Vec<(Evidence, String)> {
    let mut errors = Vec::new();
    for host in &ctx.snapshot.hosts {
        // If the log cannot be read, the tasks' own errors still count.
        let Ok(log) = host.log.get() else { continue };
        let is_refused_task = |id: &String| refused.iter().any(|task| id == task.id.as_str());
        let pull = log.lines.iter().rev().find(|line| {
            line.message == "pulling image failed"
                && line.fields.get("task.id").is_some_and(is_refused_task)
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

fn nodes_running_image(service: &Service, ctx: &CheckContext<'_>) -> Vec<NodeName> {
    let runs = |task: &&Task| {
        task.state == TaskState::Running
            && task.desired == TaskState::Running
            && task.image == service.image
    };
    nodes_of(ctx.tasks_of(service).filter(runs), ctx)
}

/// The port at which each node reaches a registry that runs in the swarm.
fn swarm_registry_port(services: &[Service]) -> Option<u16> {
    let registries = services
        .iter()
        .filter(|service| swarm_facts::service::base_name(&service.image) == "registry");
    for registry in registries {
        // A port in host mode is open on every node only if the service is global.
        let is_global = registry.replicas.is_none();
        if let Some(port) = registry.ports.iter().find(|port| port.ingress || is_global) {
            return Some(port.published);
        }
    }
    None
}

fn push_to_swarm_registry(
    image: &str,
    port: u16,
    service: &Service,
    node_with_image: Option<&NodeName>,
) -> Remedy {
    let new = format!("127.0.0.1:{port}/{image}");
    remedy!(
        "service/push-image",
        Target::manager(node_with_image.cloned()),
        image,
        port,
        new,
        service = service.name
    )
}

fn copy_over_ssh(image: &str, from: &NodeName, to: &[NodeName], ctx: &CheckContext<'_>) -> Remedy {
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
    remedy!("service/copy-image", from, image, to = join_names(to)).with_commands(targets.map(load))
}
