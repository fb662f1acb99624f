use super::{file_and_line, image_of, parsed_compose, quote_stack_line, subject_of};
use swarm_model::apps::stack_app::readable_mounted_files;
use swarm_model::apps::workload::base_name;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// nginx allows only some clients, and the routing mesh hides their addresses.
    ///
    /// ## Why it matters
    /// The routing mesh replaces each client's address with an ingress address (10.0.0.x). nginx checks that address
    /// against its `allow` and `deny all` list, so it refuses every client with 403.
    ///
    /// ## How to fix it
    /// Publish the port in host mode, and run nginx on each node that clients connect to.
    ///
    /// ## When it is wrong
    /// A proxy in front of the swarm passes the addresses on, and nginx takes them from a header.
    ///
    /// Source: moby#25526; nginx docs, `ngx_http_access_module`.
    "stack/client-address-hidden": Error, "a list of allowed clients sees only addresses of the routing mesh";
    healthy "every list of allowed clients sees their addresses";
    needs Stack;
    it predicts;
    for each Cluster: run
}

/// Settings with which nginx takes the address of the client from elsewhere.
const REAL_IP_SETTINGS: &[&str] = &["set_real_ip_from", "real_ip_header", "proxy_protocol"];

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let image = base_name(image_of(service));
        // Through a port in host mode, nginx does see the clients' addresses.
        let is_only_in_mesh = service.ports.iter().all(|port| port.value.ingress);
        if !image.starts_with("nginx") || !is_only_in_mesh {
            continue;
        }
        let Some(port) = service.ports.first() else {
            continue;
        };
        let found = readable_mounted_files(stack, service)
            .find_map(|file| Some((file, find_outside_allow_rule(&file.text.0)?)));
        let Some((file, (line_number, range))) = found else {
            continue;
        };

        let name = &service.name.value;
        let published = port.value.published.unwrap_or(port.value.target);
        let summary = format!(
            "{name} allows only clients from {range}, but the routing mesh hides client addresses on port {published}"
        );
        let evidence = Evidence::line(
            file,
            line_number,
            file.text.line(line_number).unwrap_or_default().trim(),
        );
        let finding = out.report(subject_of(service), summary, evidence);
        finding
            .with(quote_stack_line(stack, port.line))
            .confidence(Confidence::Medium)
            .remedy(edit!(
                "stack/see-clients",
                &file_and_line(stack, port.line),
                name,
                target = port.value.target,
                published
            ));
    }
    Ok(())
}

/// Returns the line number and the range of an `allow` rule that no address of the routing mesh matches.
fn find_outside_allow_rule(config: &str) -> Option<(u32, &str)> {
    let denies_others = config.lines().any(|line| line.trim() == "deny all;");
    let gets_real_address = REAL_IP_SETTINGS
        .iter()
        .any(|setting| config.contains(setting));
    if !denies_others || gets_real_address {
        return None;
    }

    (1..)
        .zip(config.lines())
        .filter_map(|(number, line)| Some((number, parse_allowed_range(line)?)))
        .find(|(_, range)| is_outside_range(range))
}

/// The ingress network is in 10.0.0.0/8 by default, and a rule for loopback is not meant for outside clients.
fn is_outside_range(range: &str) -> bool {
    range != "all" && !range.starts_with("10.") && !range.starts_with("127.")
}

fn parse_allowed_range(line: &str) -> Option<&str> {
    let range = line.trim().strip_prefix("allow ")?.strip_suffix(';')?;
    Some(range.trim())
}
