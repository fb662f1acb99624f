use super::{known_members, parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_facts::app::HostCheck;
use swarm_facts::stack::{StackPort, WithLine};
use swarm_model::apps::stack_app::Member;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity};

check! {
    /// NiFi will refuse the requests that reach it through its published port.
    ///
    /// ## Why it matters
    /// Over HTTPS NiFi checks the `Host` header of each request. Up to 2.2 it accepts its own hostname and localhost, so a
    /// browser that calls a node of the swarm gets `The request contained an invalid host header`. From 2.3 on, a name that
    /// is not in NiFi's certificate gets `400 Invalid SNI`. The certificate that NiFi generates also lists only its
    /// hostname and localhost. A port that is published under another number gets `421 Invalid Port Requested`.
    ///
    /// ## How to fix it
    /// List the hosts and ports that browsers use in `NIFI_WEB_PROXY_HOST`, separated by commas.
    ///
    /// ## When it is wrong
    /// All browsers may run on the node itself, a proxy may set a different `Host`, or a mounted keystore may have a
    /// certificate for the name that browsers use.
    ///
    /// Source: `HostHeaderHandler` and `HostPortValidatorHandler` of NiFi.
    "stack/request-refused": Error, "requests through the published port of NiFi are refused";
    healthy "NiFi accepts requests through its published port";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for member in known_members(stack, parsed_compose(stack)?, out) {
        // Only NiFi has a `host_check`, and its first endpoint is the web interface.
        let web_port = member.config.endpoints.first().and_then(|web| web.port);
        let mut ports = member
            .service
            .ports
            .iter()
            .filter(|port| Some(port.value.target) == web_port);
        let Some(port) = ports.find(|port| is_refused(&member, port)) else {
            continue;
        };

        let name = member.name();
        let target = port.value.target;
        let outside = port.value.published.unwrap_or(target);
        // With `HostCheck::Names`, NiFi checks only the name in the `Host` header. The other kinds check the port.
        let is_refused_for_port =
            outside != target && !matches!(member.config.host_check, Some(HostCheck::Names(_)));
        let why = if is_refused_for_port {
            format!("but NiFi accepts requests only for port {target}")
        } else {
            "but NiFi accepts requests only for its own hostname".to_owned()
        };
        let summary = format!("{name} publishes its port {target} as {outside}, {why}");

        let finding = out.report(
            subject_of(member.service),
            summary,
            quote_stack_line(stack, port.line),
        );
        // A wrong port fails for every browser, but a wrong name depends on the URL that browsers use.
        if !is_refused_for_port {
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Medium);
        }
        finding.remedy(edit!(
            "stack/proxy-host",
            &stack_file_names(stack),
            name,
            outside
        ));
    }
    Ok(())
}

/// Whether NiFi refuses requests through a published port. `listed` is the value of `NIFI_WEB_PROXY_HOST`.
fn is_refused(member: &Member<'_>, port: &WithLine<StackPort>) -> bool {
    let Some(outside) = port.value.published else {
        return false;
    };
    match &member.config.host_check {
        Some(HostCheck::Ports(listed)) => {
            let is_listed = listed
                .split(',')
                .any(|host| host.trim().ends_with(&format!(":{outside}")));
            outside != port.value.target && !is_listed
        }
        Some(HostCheck::Names(listed)) => listed.trim().is_empty(),
        // The generated certificate has only NiFi's hostname and localhost, so no name of a node is accepted.
        Some(HostCheck::Certificate) => true,
        None => false,
    }
}
