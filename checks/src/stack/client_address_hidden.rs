use super::{compose, file_and_line, line, subject};
use swarm_model::apps::stack_app::mounted;
use swarm_model::apps::workload::base_name;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// nginx allows only some clients, and the routing mesh hides their addresses.
    ///
    /// ## Why it matters
    /// The routing mesh replaces the address of each client by one of the ingress network (10.0.0.x). A list with `allow` and
    /// `deny all` compares that address: every client is refused with 403.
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
const PASSED_ON: &[&str] = &["set_real_ip_from", "real_ip_header", "proxy_protocol"];

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &compose(stack)?.services {
        let image = service
            .image
            .as_ref()
            .map_or("", |image| base_name(&image.value));
        let first = if service.ports.iter().all(|port| port.value.ingress) {
            service.ports.first()
        } else {
            None
        };
        if !image.starts_with("nginx") {
            continue;
        }
        let Some(port) = first else { continue };
        let found = mounted(stack, service).find_map(|file| {
            let text = &file.text.0;
            let is_closed = text.lines().any(|line| line.trim() == "deny all;");
            let is_passed_on = PASSED_ON.iter().any(|setting| text.contains(setting));
            let allowed = (1..).zip(text.lines()).find_map(|(number, line)| {
                let range = line
                    .trim()
                    .strip_prefix("allow ")?
                    .strip_suffix(';')?
                    .trim();
                let is_inside =
                    range == "all" || range.starts_with("10.") || range.starts_with("127.");
                (!is_inside).then_some((number, range))
            })?;
            (is_closed && !is_passed_on).then_some((file, allowed))
        });
        let Some((file, (number, range))) = found else {
            continue;
        };
        let name = &service.name.value;
        let published = port.value.published.unwrap_or(port.value.target);
        let summary = format!(
            "{name} allows only clients from {range}, but the routing mesh hides client addresses on port {published}"
        );
        let shown = Evidence::line(
            file,
            number,
            file.text.line(number).unwrap_or_default().trim(),
        );
        let finding = out.report(subject(service), summary, shown);
        finding
            .with(line(stack, port.line))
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
