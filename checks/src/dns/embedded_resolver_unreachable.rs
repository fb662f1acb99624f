use std::collections::BTreeSet;
use swarm_facts::container::{Container, DnsAnswer, Netns};
use swarm_facts::link::Outcome;
use swarm_facts::{Gap, GapReason, Host, SignedDuration, Sourced, TaskState};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Headline};

check! {
    /// The embedded DNS server of the engine does not answer a container.
    ///
    /// ## Why it matters
    /// Only the embedded DNS server knows service and task names. Each container reaches it at 127.0.0.11, through
    /// NAT rules in the network namespace of the container. If a program in the container or on the node deletes
    /// these rules, no name resolves in the container (`Temporary failure in name resolution`), and the task still
    /// counts as running.
    ///
    /// ## How to fix it
    /// Restart the task, because the engine writes the rules when it starts a container. Then find out what deletes them.
    ///
    /// ## When it is wrong
    /// The node may be so busy that two queries in a row get no answer within 0.7 s each. A task that is starting, stopping
    /// or draining is not tested with its own name. The engine does not know that name yet and forwards the query, so an
    /// unreachable upstream server would make the embedded server look dead.
    ///
    /// Source: libnetwork `resolver_unix.go`, `setupIPTable`; moby `daemon/cluster/executor/container/controller.go`
    /// (names are published while a task is healthy).
    "dns/embedded-resolver-unreachable": Error, "the embedded DNS server does not answer a container";
    healthy "the embedded DNS server answers containers";
    needs Containers, TaskNetns, Networks, Tasks;
    shows Resolver;
    it measures;
    for each Host: run
}

/// After a task has run this long, DNS must know its names.
const MIN_TASK_AGE: SignedDuration = SignedDuration::from_secs(30);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let networks = host.networks.get()?;

    let mut reported = BTreeSet::new();
    // Without an overlay every query is forwarded, so a missing answer could be the upstream server's fault.
    for container in containers
        .value
        .iter()
        .filter(|container| super::resolves_services(container, networks))
    {
        let service = &container.service_name;
        let Some(netns) = out.known(container, container.netns.get()) else {
            continue;
        };
        let is_silent =
            !netns.answers.is_empty() && netns.answers.iter().all(DnsAnswer::is_unanswered);
        if !is_silent || reported.contains(service) {
            continue;
        }

        let confidence = match out.known(container, explain_silence(netns, container, ctx)) {
            Some(Silence::NoPath) => Confidence::High,
            Some(Silence::KnownName) => Confidence::Medium,
            // Nothing proves that the embedded server is at fault.
            Some(Silence::MaybeUpstream) | None => continue,
        };
        reported.insert(service);
        report(host, container, netns, confidence, out);
    }
    Ok(())
}

fn report(
    host: &Host,
    container: &Container,
    netns: &Sourced<Netns>,
    confidence: Confidence,
    out: &mut Findings<'_>,
) {
    let service = &container.service_name;
    let name = &container.name;
    let summary = headline!(
        "the embedded DNS server 127.0.0.11 does not answer in container {}",
        Headline::with_ids(name)
    );
    let questions = netns.answers.iter().filter_map(|answer| {
        let error = answer.result.as_ref().err()?;
        Some(Evidence::value(
            netns,
            format!("DNS {}: {error}", answer.name),
        ))
    });
    let Some(finding) = out.report_all(container, summary, questions) else {
        return;
    };
    finding.confidence(confidence);
    if let Some(outcome) = &netns.resolver {
        finding.with(Evidence::value(
            netns,
            format!("127.0.0.11:53/tcp in the container: {outcome}"),
        ));
    }
    finding.on_nodes([host.name.clone()]);
    finding.remedy(remedy!(
        "dns/restore-resolver-rules",
        host,
        service,
        pid = container.pid
    ));
}

/// Why no question was answered.
enum Silence {
    /// Packets do not reach the server.
    NoPath,
    /// The server must know a name that was asked, and did not answer.
    KnownName,
    /// The server may have forwarded every question.
    MaybeUpstream,
}

fn explain_silence(
    netns: &Netns,
    container: &Container,
    ctx: &CheckContext<'_>,
) -> Result<Silence, Gap> {
    // `resolver` is the outcome of a TCP connection to 127.0.0.11:53. Older bundles lack it.
    let is_port_unreachable = !matches!(netns.resolver, Some(Outcome::Open) | None);
    if is_port_unreachable {
        return Ok(Silence::NoPath);
    }

    // The server answers the task's own name itself only while the task runs steadily. Otherwise it forwards that question too.
    let tasks = match ctx.snapshot.tasks.get() {
        Ok(tasks) => tasks,
        // A worker cannot see that a task is stopping, because its container keeps running until the grace period is over.
        Err(Gap {
            source,
            why: GapReason::NotApplicable { .. },
        }) => {
            let reason = "only a manager knows whether the task is starting or stopping".into();
            return Err(Gap {
                source,
                why: GapReason::NotApplicable { reason },
            });
        }
        Err(gap) => return Err(gap),
    };

    let now = ctx.snapshot.taken.as_second();
    let is_name_published = tasks
        .iter()
        .find(|task| task.id == container.task)
        .is_some_and(|task| {
            let since = task.since.map_or(now, |since| since.as_second());
            task.state == TaskState::Running
                && task.desired == TaskState::Running
                && now - since >= MIN_TASK_AGE.as_secs()
        });
    Ok(if is_name_published {
        Silence::KnownName
    } else {
        Silence::MaybeUpstream
    })
}
