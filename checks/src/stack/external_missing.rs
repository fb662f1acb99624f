use super::{parsed_compose, quote_stack_line, stack_file_names, surroundings};
use std::collections::BTreeSet;
use swarm_facts::stack::{Compose, Kind, Stack, StackResource};
use swarm_facts::{Gap, GapReason, Host, Source, Sourced};
use swarm_model::remedy::shell_quote;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The swarm does not have a network, secret or config that the stack expects.
    ///
    /// ## Why it matters
    /// A resource that the file calls `external` must already exist. Otherwise the deployment stops with part of the stack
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

/// Why an external resource cannot be used, and the command that creates it.
struct Missing {
    problem: String,
    evidence: Evidence,
    command: String,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    // The check is inconclusive if the stack's surroundings could not be read.
    surroundings(stack)?;
    report_undefined(stack, compose, out);

    for resource in compose
        .resources
        .iter()
        .filter(|resource| resource.external)
    {
        // If the engine did not list its networks, the check is inconclusive for every kind of external resource.
        host.networks.get()?;
        let name = resource.name.as_ref().unwrap_or(&resource.key.value);
        let missing = match resource.kind {
            // A missing volume does not stop the deployment, because the node creates an empty one.
            Kind::Volume => None,
            Kind::Network => check_network(name, host)?,
            Kind::Secret | Kind::Config => check_secret_or_config(resource, name, stack, out)?,
        };

        if let Some(Missing {
            problem,
            evidence,
            command,
        }) = missing
        {
            let kind = resource.kind.as_str();
            let summary = format!("the external {kind} {name} {problem}");
            let remedy = remedy!("stack/create-external", Target::AnyManager, kind, name);
            out.report(
                Subject::Cluster,
                summary,
                quote_stack_line(stack, resource.key.line),
            )
            .with(evidence)
            .remedy(remedy.with_commands([command]));
        }
    }
    Ok(())
}

fn report_undefined(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    for (kind, name, line_number) in undefined_resources(compose) {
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
        out.report(
            Subject::Cluster,
            summary,
            quote_stack_line(stack, line_number),
        )
        .remedy(edit!(
            "stack/define-object",
            &stack_file_names(stack),
            kind = kind.as_str(),
            name,
            edit = text
        ));
    }
}

fn check_network(name: &str, host: &Host) -> Result<Option<Missing>, Gap> {
    let networks = host.networks.get()?;
    let found: Vec<_> = networks
        .iter()
        .filter(|network| network.name == name)
        .collect();
    let is_predefined = matches!(name, "host" | "bridge" | "none");
    if is_predefined || found.iter().any(|network| network.scope == "swarm") {
        return Ok(None);
    }

    let command = format!(
        "docker network create --driver overlay {}",
        shell_quote(name)
    );
    // A stack can use only a network with the scope `swarm`. Any that was found here is local to the node.
    let Some(network) = found.first() else {
        return Ok(Some(Missing {
            problem: "does not exist".into(),
            evidence: Evidence::absent(networks, format!("no network {name}")),
            command,
        }));
    };

    let shown = format!(
        "{}: driver {}, scope {}",
        network.name, network.driver, network.scope
    );
    Ok(Some(Missing {
        problem: format!("has scope local (driver {}) and not swarm", network.driver),
        evidence: Evidence::value(networks, shown),
        command,
    }))
}

fn check_secret_or_config(
    resource: &StackResource,
    name: &str,
    stack: &Stack,
    out: &mut Findings<'_>,
) -> Result<Option<Missing>, Gap> {
    let known = stack.surroundings.get()?;
    let kind = resource.kind.as_str();
    let (list, request) = match resource.kind {
        Kind::Secret => (&known.secrets, "GET /secrets"),
        _ => (&known.configs, "GET /configs"),
    };
    let source = Source {
        origin: request.into(),
        ..known.source.clone()
    };

    let Some(list) = list else {
        let reason = format!(
            "only a manager lists the {kind}s, where {} must exist",
            resource.key.value
        );
        let why = GapReason::NotApplicable { reason };
        out.inconclusive(Subject::Cluster, Gap { source, why });
        return Ok(None);
    };
    if list.iter().any(|existing| existing == name) {
        return Ok(None);
    }

    Ok(Some(Missing {
        problem: "does not exist".to_owned(),
        evidence: Evidence::Absent {
            source,
            what: format!("no {kind} {name}"),
        },
        command: format!("docker {kind} create {} FILE", shell_quote(name)),
    }))
}

fn is_defined(kind: Kind, name: &str, compose: &Compose) -> bool {
    let mut keys = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == kind)
        .map(|resource| &resource.key.value);
    if kind == Kind::Network {
        // Docker creates the network `default` without a definition.
        return name == "default" || keys.any(|key| key == name);
    }

    // Docker accepts a variable only in the key of a network. `stack/malformed` reports a variable in any other key,
    // so here such a key matches every name that starts with the text before the `$`.
    keys.any(|key| match key.split_once('$') {
        Some((prefix, _)) => name.starts_with(prefix),
        None => key == name,
    })
}

/// The kind, name and line of each resource that a service uses and the file does not define.
fn undefined_resources(compose: &Compose) -> Vec<(Kind, &str, u32)> {
    let uses = compose.services.iter().flat_map(|service| &service.uses);
    let named = uses.map(|(kind, name)| (*kind, name.value.as_str(), name.line));
    let volumes = compose
        .services
        .iter()
        .flat_map(|service| &service.mounts)
        // An anonymous volume has no source, and needs no definition.
        .filter(|mount| !mount.value.bind && !mount.value.source.is_empty());
    let volumes = volumes.map(|mount| (Kind::Volume, mount.value.source.as_str(), mount.line));

    let mut reported = BTreeSet::new();
    named
        .chain(volumes)
        .filter(|(kind, name, _)| {
            !is_defined(*kind, name, compose) && reported.insert((*kind, *name))
        })
        .collect()
}
