use super::{compose, files, line, subject};
use swarm_facts::Sourced;
use swarm_facts::stack::Stack;
use swarm_facts::swarm::Node;
use swarm_model::placement::{is_open, satisfies};
use swarm_model::workloads::Workload;
use swarm_model::workloads::engine_access::{access, flaws};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity};

check! {
    /// A service that reads or manages the swarm cannot reach the engine API that it needs.
    ///
    /// ## Why it matters
    /// Traefik's swarm provider and Portainer's agent talk to the engine through `/var/run/docker.sock`. Without the bind
    /// mount they find no service. Only managers list services: on a worker the swarm provider finds none. An agent
    /// whose cluster address is not `tasks.NAME` of its own service does not find the other agents.
    ///
    /// ## How to fix it
    /// Mount the socket, and constrain Traefik to managers with `node.role == manager`.
    ///
    /// ## When it is wrong
    /// A mounted configuration file names another endpoint. A service with a TCP endpoint is not judged.
    ///
    /// Source: Traefik docs, "Docker Swarm provider"; traefik/traefik#1545, #1361; Portainer docs, agent on swarm.
    "stack/engine-access": Error, "a service that manages the swarm cannot reach the engine API";
    healthy "every service that manages the swarm can reach the engine API";
    needs Stack, Nodes;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    super::report_flaws(flaws, ctx, out)?;
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    let nodes = ctx.snapshot.nodes.get();
    for service in &compose.services {
        let name = &service.name.value;
        let Some(access) = access(&Workload::planned(service)) else {
            continue;
        };
        let constraints: Vec<String> = service
            .constraints
            .iter()
            .map(|text| text.value.clone())
            .collect();
        // The name or the label of a node may be that of a manager.
        let may_keep = |text: &String| {
            let text = text.replace(' ', "");
            match text.strip_prefix("node.role") {
                Some(role) => matches!(role, "==manager" | "!=worker"),
                None => text.contains("==") && !text.starts_with("node.platform"),
            }
        };
        let Ok(nodes) = &nodes else {
            // Without the node list it is unknown whether the swarm has workers.
            if access.manager && !constraints.iter().any(may_keep) {
                let summary = format!(
                    "{name} runs {}, but no constraint keeps it on managers",
                    access.title
                );
                out.report(subject(service), summary, line(stack, service.name.line))
                    .severity(Severity::Warning)
                    .confidence(Confidence::Medium)
                    .remedy(constrain(stack, name));
            } else if access.manager
                && constraints
                    .iter()
                    .all(|text| text.starts_with("node.labels."))
            {
                let summary = format!(
                    "{name} runs {}, which works only if every node with its label is a manager",
                    access.title
                );
                out.report(subject(service), summary, line(stack, service.name.line))
                    .severity(Severity::Info)
                    .remedy(constrain(stack, name));
            }
            continue;
        };
        let worker =
            |node: &&Node| !node.wants_manager && is_open(node) && satisfies(&constraints, node);
        if let Some(worker) = nodes.iter().find(worker)
            && access.manager
        {
            let summary = format!(
                "{name} runs {}, but may be scheduled on worker {}",
                access.title, worker.name
            );
            out.report(subject(service), summary, line(stack, service.name.line))
                .with(Evidence::value(
                    nodes,
                    format!("{}: role worker", worker.name),
                ))
                .remedy(constrain(stack, name));
        }
    }
    nodes.map(drop)
}

fn constrain(stack: &Sourced<Stack>, name: &str) -> Remedy {
    edit!("stack/constrain-to-managers", &files(stack), name)
}
