use swarm_catalogue::{ErrorClass, ErrorMatch};
use swarm_facts::app::App;
use swarm_model::KnownRemedy as _;
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::phrase::{because, join_names};
use swarm_model::remedies::app_naming::certified_name;
use swarm_model::vitals::membership::{
    NODE_LIST, Standing, is_new, logged_by_nifi, member_standing, probe_with_wrong_certificate,
};
use swarm_model::{
    CheckContext, CheckResult, Findings, Headline, Remedy, ServiceChange, Severity, Step, Target,
};

check! {
    /// A NiFi node is not connected to its cluster, or lists nodes that are not.
    ///
    /// ## Why it matters
    /// Without a coordinator, or on a disconnected node, the flow cannot be changed and work is not distributed, although the user
    /// interface may still answer. Over HTTPS the API requires a login, so the check reads the node's output: a connected node
    /// logs a heartbeat every five seconds. A node has ten minutes to start, vote on the flow and join. Until then, the
    /// run says "Starting". A certificate that lacks the name that the node advertises is reported immediately.
    ///
    /// ## How to fix it
    /// The remedy depends on the cause in the node's output. The coordinator is elected in ZooKeeper, so check that
    /// `nifi.zookeeper.connect.string` points to ZooKeeper. A disconnected node rejoins when its task restarts.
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

const MAX_QUOTED_CHARS: usize = 160;

const HTTP_OK: u16 = 200;
const HTTP_NOT_FOUND: u16 = 404;
const HTTP_CONFLICT: u16 = 409;
const HTTP_SERVICE_UNAVAILABLE: u16 = 503;

/// A sign that the cluster is incomplete.
struct Symptom {
    /// Completes the sentence "NiFi in NAME ...".
    problem: String,
    evidence: String,
}

/// Examines each running NiFi node (a member): first whether it can serve its peers at all, then whether it has joined them.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    for member in members.iter().filter(|member| member.is_nifi()) {
        let Some(app) = member.app.filter(|app| app.running) else {
            continue;
        };
        // While the node is still starting or joining, the check cannot pass.
        if let Some(gap) = member.gap(ctx) {
            out.inconclusive(member.subject(), gap);
        }

        let is_reported = report_failed_start(member, app, ctx, out);
        if !is_reported && member.config.clustered {
            check_membership(member, app, &members, out);
        }
    }
    Ok(())
}

/// Looks for symptoms in the API's list of nodes, then in the log. A node that `is_new` still has time to join.
fn check_membership(
    member: &Member<'_>,
    app: &App,
    members: &[Member<'_>],
    out: &mut Findings<'_>,
) {
    let logged_message = logged_by_nifi(&app.log);
    let is_connected = app
        .answer(NODE_LIST)
        .is_some_and(|(_, reply)| reply.status == HTTP_OK);

    let mut symptoms = Vec::new();
    symptoms.extend(find_absent_nodes(member, app, members).or_else(|| find_api_error(app)));

    // The API's answer is newer than the log, so ignore the log of a connected node.
    let mut cause = None;
    if !is_connected
        && let Some((message, line)) = &logged_message
        && !is_normal_message(message, app)
    {
        cause = Some(message.clone().with("service", member.service));
        symptoms.push(Symptom {
            problem: "is not connected to its cluster".into(),
            evidence: format!("its log: {line}"),
        });
    }

    if !symptoms.is_empty() {
        report(member, app, symptoms, cause, out);
    } else if !is_connected && !is_new(app) && logged_message.is_none() {
        let reason = "NiFi does not list its cluster without a login, and the last lines of its output have no heartbeat";
        out.inconclusive(member.subject(), member.undecidable(reason));
    }
}

fn is_normal_message(message: &ErrorMatch, app: &App) -> bool {
    message.is(ErrorClass::Connected) || (is_new(app) && message.is(ErrorClass::Joining))
}

fn report(
    member: &Member<'_>,
    app: &App,
    symptoms: Vec<Symptom>,
    cause: Option<ErrorMatch>,
    out: &mut Findings<'_>,
) {
    let mut symptoms = symptoms.into_iter();
    let Some(Symptom { problem, evidence }) = symptoms.next() else {
        return;
    };
    let why = cause
        .as_ref()
        .map(|cause| because(&cause.cause()))
        .unwrap_or_default();
    let summary = headline!("NiFi in {} {problem}{why}", Headline::with_ids(&app.name));

    let finding = out
        .report(member.subject(), summary, member.shown(evidence))
        .known_error(&cause);
    finding.with_all(symptoms.map(|symptom| member.shown(symptom.evidence)));
    // An ambiguous message has other possible causes too.
    if cause.as_ref().is_some_and(|cause| cause.row.ambiguous) {
        finding.severity(Severity::Warning);
    }
    finding.remedy(reconnect(member, cause.as_ref()));
}

/// Reports a NiFi that cannot serve its peers at all. Returns whether it did.
fn report_failed_start(
    member: &Member<'_>,
    app: &App,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> bool {
    let service = member.service;
    if let Some(probe) = probe_with_wrong_certificate(member, app) {
        let name = probe.name();
        let listed = join_names(&probe.certified_instead);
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

    let has_not_started =
        member_standing(member, app, ctx) == Standing::NotStarted { is_late: true };
    if has_not_started {
        let minutes = app.running_seconds.unwrap_or_default() / 60;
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
    // If a variable contains the name, NiFi would go on using it after a change of the hostname.
    let is_in_variable = member
        .spec
        .is_some_and(|spec| spec.env.values().any(|value| value == name));

    match certified_name(member) {
        Some(listed) if member.hostname() == Some(name) && !is_in_variable => {
            let service = member.service;
            let change = ServiceChange::Hostname(listed.to_owned());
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

/// Finds the nodes that the member's API lists as disconnected or offloaded.
fn find_absent_nodes(member: &Member<'_>, app: &App, members: &[Member<'_>]) -> Option<Symptom> {
    let examined: Vec<&App> = members
        .iter()
        .filter_map(|other| other.app)
        .filter(|other| other.running && other.program == app.program)
        .collect();

    let mut absent = Vec::new();
    for node in member.nodes() {
        // An examined node gets a finding of its own.
        let is_examined = examined
            .iter()
            .flat_map(|other| &other.names)
            .any(|name| name.name == node.address);
        if !is_examined && matches!(node.status.as_str(), "DISCONNECTED" | "OFFLOADED") {
            absent.push(format!(
                "{}:{} {}",
                node.address, node.api_port, node.status
            ));
        }
    }

    // A starting node may still be listed under its former name, so wait until it has joined.
    if absent.is_empty() || examined.into_iter().any(is_starting) {
        return None;
    }
    let absent = absent.join(", ");
    Some(Symptom {
        problem: format!("lists {absent}"),
        evidence: format!("GET {NODE_LIST}: {absent}"),
    })
}

fn is_starting(app: &App) -> bool {
    is_new(app)
        && app
            .membership()
            .is_none_or(|membership| !membership.connected_to_cluster)
}

fn find_api_error(app: &App) -> Option<Symptom> {
    // A node that has not joined yet gives the same errors as one that was disconnected.
    if is_new(app) {
        return None;
    }

    let (probe, reply) = app.answer(NODE_LIST)?;
    let problem = match reply.status {
        HTTP_SERVICE_UNAVAILABLE => "finds no cluster coordinator",
        HTTP_NOT_FOUND | HTTP_CONFLICT if app.membership()?.clustered => {
            "is not connected to its cluster"
        }
        _ => return None,
    };

    let first_line = reply.body.lines().next().unwrap_or_default();
    let text = swarm_facts::redact::shorten(first_line, MAX_QUOTED_CHARS);
    Some(Symptom {
        problem: problem.into(),
        evidence: format!("GET {}: {} {text}", probe.url, reply.status),
    })
}

/// Uses the commands that the error catalogue has for the cause. Without any, sends the user to the node's log.
fn reconnect(member: &Member<'_>, cause: Option<&ErrorMatch>) -> Remedy {
    if let Some(cause) = cause.filter(|cause| !cause.row.commands.is_empty()) {
        return remedy!(
            "apps/reconnect-member",
            Target::AnyManager,
            member = member.name()
        )
        .then([cause.step(Target::AnyManager)]);
    }

    let general_advice = "check that ZooKeeper answers at nifi.zookeeper.connect.string, and why the node was disconnected";
    let text = cause.map_or_else(|| general_advice.into(), ErrorMatch::remedy);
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
