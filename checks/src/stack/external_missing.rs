use super::{compose, files, line, surroundings};
use swarm_facts::stack::{Compose, Kind, StackResource};
use swarm_facts::{Gap, GapReason, Host, Source};
use swarm_model::remedy::shell_quote;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The swarm does not have a network, secret or config that the stack expects.
    ///
    /// ## Why it matters
    /// A resource that the file calls `external` must exist before. Otherwise the deployment stops with part of the stack
    /// created. The same holds for a resource that a service names and the file does not define.
    ///
    /// ## How to fix it
    /// Create the resource, or correct its name.
    ///
    /// ## When it is wrong
    /// Another stack that is deployed before this one creates it.
    ///
    /// Source: docker/cli `cli/command/stack/swarm/deploy_composefile.go`.
    "stack/external-missing": Error, "an external network, secret or config does not exist";
    healthy "every external network, secret and config exists";
    needs Stack, Networks;
    it predicts;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    let known = surroundings(stack)?;
    for (kind, name, number) in undefined(compose) {
        let summary = format!(
            "a service uses {} {name}, which the file does not define",
            kind.as_str()
        );
        let text = match kind {
            Kind::Secret | Kind::Config => format!(
                "define {name} under {}s at the top of the file, with its file, or with external: true where it exists already",
                kind.as_str()
            ),
            Kind::Volume if name.contains("{{") => format!(
                "a key takes no template: mount a volume with a plain key, and define that under volumes with name: '{name}'"
            ),
            _ => {
                format!(
                    "define {name} under {}s at the top of the file, or correct the name",
                    kind.as_str()
                )
            }
        };
        out.report(Subject::Cluster, summary, line(stack, number))
            .remedy(edit!(
                "stack/define-object",
                &files(stack),
                kind = kind.as_str(),
                name,
                edit = text
            ));
    }
    for resource in compose
        .resources
        .iter()
        .filter(|resource| resource.external)
    {
        let name = resource.name.as_ref().unwrap_or(&resource.key.value);
        let networks = host.networks.get()?;
        let (evidence, problem, commands) = match resource.kind {
            // A missing volume is created on the node, empty.
            Kind::Volume => continue,
            Kind::Network => {
                let found: Vec<_> = networks
                    .iter()
                    .filter(|network| network.name == *name)
                    .collect();
                if found.iter().any(|network| network.scope == "swarm")
                    || matches!(name.as_str(), "host" | "bridge" | "none")
                {
                    continue;
                }
                let make = vec![format!(
                    "docker network create --driver overlay {}",
                    shell_quote(name)
                )];
                match found.first() {
                    Some(network) => {
                        let shown = format!(
                            "{}: driver {}, scope {}",
                            network.name, network.driver, network.scope
                        );
                        let problem =
                            format!("has scope local (driver {}) and not swarm", network.driver);
                        (Evidence::value(networks, shown), problem, make)
                    }
                    None => (
                        Evidence::absent(networks, format!("no network {name}")),
                        "does not exist".into(),
                        make,
                    ),
                }
            }
            Kind::Secret | Kind::Config => {
                let (list, path) = match resource.kind {
                    Kind::Secret => (&known.secrets, "GET /secrets"),
                    _ => (&known.configs, "GET /configs"),
                };
                let source = Source {
                    origin: path.into(),
                    ..stack.surroundings.get()?.source.clone()
                };
                let Some(list) = list else {
                    let what = format!(
                        "only a manager lists the {}s, where {} must exist",
                        resource.kind.as_str(),
                        resource.key.value
                    );
                    out.inconclusive(
                        Subject::Cluster,
                        Gap {
                            source,
                            why: GapReason::NotApplicable { reason: what },
                        },
                    );
                    continue;
                };
                if list.contains(name) {
                    continue;
                }
                let make = format!(
                    "docker {} create {} FILE",
                    resource.kind.as_str(),
                    shell_quote(name)
                );
                let what = format!("no {} {name}", resource.kind.as_str());
                (
                    Evidence::Absent { source, what },
                    "does not exist".to_owned(),
                    vec![make],
                )
            }
        };
        report(
            resource,
            name,
            problem,
            commands,
            line(stack, resource.key.line),
            evidence,
            out,
        );
    }
    Ok(())
}

fn report(
    resource: &StackResource,
    name: &str,
    problem: String,
    commands: Vec<String>,
    at: Evidence,
    evidence: Evidence,
    out: &mut Findings<'_>,
) {
    let kind = resource.kind.as_str();
    let summary = format!("the external {kind} {name} {problem}");
    out.report(Subject::Cluster, summary, at)
        .with(evidence)
        .remedy(remedy!("stack/create-external", Target::AnyManager, kind, name).running(commands));
}

/// What services name and the file does not define.
fn undefined(compose: &Compose) -> Vec<(Kind, &str, u32)> {
    let defined = |kind: Kind, name: &str| {
        // `stack/malformed` reports a variable in a key, which docker accepts only for networks.
        let is_meant = |key: &str| {
            kind != Kind::Network
                && key
                    .split_once('$')
                    .is_some_and(|(start, _)| name.starts_with(start))
        };
        (kind == Kind::Network && name == "default")
            || compose.resources.iter().any(|resource| {
                resource.kind == kind
                    && (resource.key.value == name || is_meant(&resource.key.value))
            })
    };
    let uses = compose.services.iter().flat_map(|service| &service.uses);
    let named = uses.map(|(kind, name)| (*kind, name.value.as_str(), name.line));
    let volumes = compose
        .services
        .iter()
        .flat_map(|service| &service.mounts)
        .filter(|mount| !mount.value.bind && !mount.value.source.is_empty());
    let volumes = volumes.map(|mount| (Kind::Volume, mount.value.source.as_str(), mount.line));
    let mut reported = std::collections::BTreeSet::new();
    named
        .chain(volumes)
        .filter(|(kind, name, _)| !defined(*kind, name) && reported.insert((*kind, *name)))
        .collect()
}
