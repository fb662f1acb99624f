use super::{parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_facts::stack::StackService;
use swarm_model::apps::loopback_servers::loopback_server;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// A service should be reachable from outside, but its program listens only on the container's loopback address.
    ///
    /// ## Why it matters
    /// Development servers such as uvicorn, `flask run`, `manage.py runserver` and vite listen on 127.0.0.1 unless an option says
    /// otherwise. Each container has a loopback address of its own: the published port, other services and a proxy get
    /// `connection refused`, while the program and a health check on localhost work.
    ///
    /// ## How to fix it
    /// Let the program listen on 0.0.0.0.
    ///
    /// ## When it is wrong
    /// A configuration file in the image sets another address.
    ///
    /// Source: the manuals of the programs, listed in `crates/model/src/apps/loopback_servers.rs`.
    "stack/loopback-listener": Error, "a published service listens only on the loopback address of its container";
    healthy "no published service of the stack listens only on its loopback address";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some((line_number, exposure)) = find_exposure(service) else {
            continue;
        };
        let variables = service.env.keys().map(String::as_str);
        let Some(server) = loopback_server(&service.command, variables) else {
            continue;
        };

        let name = &service.name.value;
        let why = match &server.option {
            Some(option) => format!("{} is configured to listen on {option}", server.program),
            None => format!("{} listens on 127.0.0.1 by default", server.program),
        };
        let summary = format!(
            "{name} {exposure} but is unreachable from outside its container because {why}"
        );
        let finding = out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, line_number),
        );
        if !server.certain {
            finding.confidence(Confidence::Medium);
        }
        finding.remedy(edit!(
            "stack/listen-by-command",
            &stack_file_names(stack),
            name,
            fix = server.fix
        ));
    }
    Ok(())
}

/// Returns the line that exposes the service, and a phrase that says how.
fn find_exposure(service: &StackService) -> Option<(u32, String)> {
    if let Some(port) = service.ports.first() {
        return Some((port.line, format!("publishes port {}", port.value.target)));
    }

    // A label such as `traefik.http.services.web.loadbalancer.server.port` asks a proxy for a route.
    let (_, port) = service
        .labels
        .iter()
        .find(|(name, _)| name.ends_with(".port"))?;
    Some((port.line, format!("has a route to port {}", port.value)))
}
