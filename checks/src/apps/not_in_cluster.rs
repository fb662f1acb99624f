use swarm_catalogue::{ErrorMatch, Kind};
use swarm_facts::app::App;
use swarm_model::KnownRemedy as _;
use swarm_model::apps::app_member::{Member, members};
use swarm_model::phrase::{because, join_names};
use swarm_model::remedies::app_naming::certified_name;
use swarm_model::vitals::membership::{
    NODE_LIST, Standing, is_new, logged_by_nifi, standing, uncertified,
};
use swarm_model::{
    CheckContext, CheckResult, Findings, Remedy, ServiceChange, Severity, Step, Target,
};

check! {
    /// A NiFi node is not connected to its cluster, or lists nodes that are not.
    ///
    /// ## Why it matters
    /// Without a coordinator, and on a disconnected node, nothing can be changed and work is not distributed. The user
    /// interface may answer all the while. Over HTTPS the API wants a login, so the node's output decides: a connected node
    /// logs a heartbeat every five seconds. A node has ten minutes to start, vote on the flow and join. Until it has, the
    /// run says "Starting". A certificate that lacks the name which the node gives its peers is an error at once.
    ///
    /// ## How to fix it
    /// The remedy follows the cause in the output. A coordinator is elected in ZooKeeper: check that
    /// `nifi.zookeeper.connect.string` leads to it. A disconnected node joins again when its task restarts.
    ///
    /// ## When it is wrong
    /// The node was disconnected on purpose, or needs more than ten minutes to load its flow.
    ///
    /// Source: `ControllerResource`, `StandardFlowService` and `ClusterProtocolHeartbeater` of NiFi; NIFI-15833.
    "apps/not-in-cluster": Error, "a NiFi node is not connected to its cluster, or lists nodes that are not";
    healthy "every NiFi node is connected to its cluster";
    needs Services, Apps;
    shows AppCluster;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let all = members(ctx, out);
    for member in all.iter().filter(|member| member.is_nifi()) {
        let Some(app) = member.app.filter(|app| app.running) else {
            continue;
        };
        member
            .gap(ctx)
            .into_iter()
            .for_each(|gap| out.inconclusive(member.subject(), gap));
        if report_start(member, app, ctx, out) || !member.config.clustered {
            continue;
        }
        let is_new = is_new(app);
        let logged = logged_by_nifi(&app.log);
        let is_normal = |(row, _): &&(ErrorMatch, _)| {
            row.is(Kind::Connected) || is_new && row.is(Kind::Joining)
        };
        let cause = logged.as_ref().filter(|it| !is_normal(it));
        let answered = answered(member, app, &all);
        // What its API says is newer than its log.
        let is_connected = app
            .answer(NODE_LIST)
            .is_some_and(|(_, reply)| reply.status == 200);
        let cause = if is_connected { None } else { cause };
        let line = cause.map(|(_, line)| {
            (
                "is not connected to its cluster".into(),
                format!("its log: {line}"),
            )
        });
        let mut proofs = answered.into_iter().chain(line);
        let Some((what, shown)) = proofs.next() else {
            if !is_connected && !is_new && logged.is_none() {
                let what = "NiFi does not list its cluster without a login, and the last lines of its output have no heartbeat";
                out.inconclusive(member.subject(), member.undecidable(what));
            }
            continue;
        };
        let cause = cause.map(|(cause, _)| cause.clone().with("service", member.service));
        let why = cause
            .as_ref()
            .map(|cause| because(&cause.cause()))
            .unwrap_or_default();
        let summary = format!("NiFi in {} {what}{why}", app.name);
        let finding = out
            .report(member.subject(), summary, member.shown(shown))
            .known_error(&cause);
        finding.with_all(proofs.map(|(_, shown)| member.shown(shown)));
        if cause.as_ref().is_some_and(|cause| cause.row.ambiguous) {
            finding.severity(Severity::Warning);
        }
        finding.remedy(remedy(member, cause.as_ref()));
    }
    Ok(())
}

/// Reports a NiFi that cannot serve its peers at all. Returns whether it did.
fn report_start(
    member: &Member<'_>,
    app: &App,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> bool {
    let (service, minutes) = (member.service, app.running_seconds.unwrap_or_default() / 60);
    if let Some(probe) = uncertified(member, app) {
        let (name, listed) = (probe.name(), join_names(&probe.certified_instead));
        let summary = format!(
            "the peers of NiFi in {service} call it {name}, but its certificate lists only {listed}"
        );
        let evidence = member.shown(format!(
            "the certificate at {} is for {listed}",
            probe.authority()
        ));
        out.report(member.subject(), summary, evidence)
            .remedy(match_certificate(member, name));
        return true;
    }
    let has_not_started = standing(member, app, ctx) == Standing::NotStarted { is_late: true };
    if has_not_started {
        let summary = format!(
            "NiFi in {service} has not opened its web port {minutes} minutes after its start"
        );
        let evidence = member.shown(format!("{}: no socket listens on that port", app.name));
        out.report(member.subject(), summary, evidence)
            .remedy(remedy!(
                "service/read-output",
                Target::AnyManager,
                name = service
            ));
    }
    has_not_started
}

/// Gives a node a hostname that its certificate lists, or else a certificate with its `name`.
fn match_certificate(member: &Member<'_>, name: &str) -> Remedy {
    let certify = step!("apps/certify-name", Target::AnyManager, name);
    let is_configured = member
        .spec
        .is_some_and(|spec| spec.env.values().any(|value| value == name));
    match certified_name(member) {
        Some(listed) if member.hostname() == Some(name) && !is_configured => {
            let (service, change) = (member.service, ServiceChange::Hostname(listed.to_owned()));
            let rename = Step::update(service, format!("set the hostname {listed}"), [change]);
            remedy!(
                "apps/use-certified-name",
                Target::AnyManager,
                service,
                listed
            )
            .then([rename, certify.instead()])
        }
        _ => remedy!("apps/accept-host", Target::AnyManager, host = name).then([certify]),
    }
}

/// The problem that its API shows, and the proof.
fn answered(member: &Member<'_>, app: &App, all: &[Member<'_>]) -> Option<(String, String)> {
    // A node that was examined has a verdict of its own. One that starts may still be listed under its former name.
    let examined = || {
        all.iter()
            .filter_map(|it| it.app)
            .filter(|it| it.running && it.program == app.program)
    };
    let is_examined =
        |address: &str| examined().any(|it| it.names.iter().any(|name| name.name == address));
    let nodes = member
        .nodes()
        .into_iter()
        .filter(|node| !is_examined(&node.address));
    let away = nodes.filter(|node| ["DISCONNECTED", "OFFLOADED"].contains(&node.status.as_str()));
    let away: Vec<String> = away
        .map(|it| format!("{}:{} {}", it.address, it.api_port, it.status))
        .collect();
    let starts = |it: &App| is_new(it) && it.membership().is_none_or(|it| !it.connected_to_cluster);
    if !away.is_empty() && !examined().any(starts) {
        let away = away.join(", ");
        return Some((format!("lists {away}"), format!("GET {NODE_LIST}: {away}")));
    }
    let (probe, reply) = app.answer(NODE_LIST)?;
    let what = match reply.status {
        503 if !is_new(app) => "finds no cluster coordinator",
        // A node that has not joined yet answers the same as one that was disconnected.
        404 | 409 if !is_new(app) && app.membership()?.clustered => {
            "is not connected to its cluster"
        }
        _ => return None,
    };
    let text: String = reply
        .body
        .lines()
        .next()
        .unwrap_or_default()
        .chars()
        .take(160)
        .collect();
    Some((
        what.into(),
        format!("GET {}: {} {text}", probe.url, reply.status),
    ))
}

fn remedy(member: &Member<'_>, cause: Option<&ErrorMatch>) -> Remedy {
    if let Some(cause) = cause.filter(|cause| !cause.row.commands.is_empty()) {
        return remedy!(
            "apps/reconnect-member",
            Target::AnyManager,
            member = member.name()
        )
        .then([cause.step(Target::AnyManager)]);
    }
    let otherwise = "check that ZooKeeper answers at nifi.zookeeper.connect.string, and why the node was disconnected";
    let text = cause.map_or_else(|| otherwise.into(), ErrorMatch::remedy);
    let step = step!(
        "apps/read-member-log",
        Target::Described("the node of the task"),
        advice = text,
        member = member.name()
    );
    remedy!(
        "apps/find-disconnection",
        Target::AnyManager,
        member = member.name()
    )
    .then([step])
}
