use swarm_facts::app::Requirement;
use swarm_model::apps::app_member::{Member, members};
use swarm_model::remedies::app_naming;
use swarm_model::{CheckContext, CheckResult, Findings, ServiceChange, Step, Target};

check! {
    /// RabbitMQ's node name does not fit the name by which its peers look for it.
    ///
    /// ## Why it matters
    /// With `RABBITMQ_USE_LONGNAME=true` the node name contains the full hostname. A container's default hostname is its
    /// short id, without a domain: RabbitMQ does not start, or its peers do not resolve it. Peer discovery by DNS derives
    /// the name of each node from its address, and the engine's DNS server returns the name of the task, such as
    /// `queue.1.ID.NETWORK`, which is no node's name.
    ///
    /// ## How to fix it
    /// Use short node names with a unique hostname for each task, or set a hostname with a domain that peers resolve. List
    /// those names with `peer_discovery_backend = classic_config`.
    ///
    /// ## When it is wrong
    /// The image's start script sets a node name with a domain.
    ///
    /// Source: rabbitmq/rabbitmq-server#1454, #9191; `rabbit_peer_discovery_dns.erl`; RabbitMQ docs, "Clustering Guide", node names.
    "apps/short-hostname": Error, "the node names of RabbitMQ do not fit its hostnames";
    healthy "the node names of RabbitMQ fit its hostnames";
    needs Services, Apps;
    explains AppCluster;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &members(ctx, out) {
        by_task_name(member, &mut reported, ctx, out);
        let long = member
            .config
            .requirements
            .iter()
            .find_map(|requirement| match requirement {
                Requirement::FullHostname { setting } => Some(setting),
                _ => None,
            });
        let Some(setting) = long else { continue };
        let full = member
            .hostname()
            .is_some_and(|hostname| hostname.contains('.'));
        if full || reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);
        let own = match member.hostname() {
            Some(hostname) => format!("its hostname {hostname} has no domain"),
            None => "its hostname is the container id, without a domain".to_owned(),
        };
        let summary = format!(
            "RabbitMQ in {} uses long node names ({setting}), but {own}",
            member.name()
        );
        let short = ServiceChange::Environment {
            name: setting.name.clone(),
            value: "false".into(),
        };
        let hostname = ServiceChange::Hostname(app_naming::name(member));
        out.report(member.subject(), summary, member.evidence(setting))
            .remedy(
                remedy!(
                    "apps/short-node-names",
                    Target::AnyManager,
                    service = member.service
                )
                .then([Step::update(
                    member.service,
                    "use short node names with a unique hostname for each task",
                    vec![hostname, short],
                )]),
            );
    }
    Ok(())
}

/// Peer discovery by DNS with a hostname that is not the name of the task.
fn by_task_name<'a>(
    member: &Member<'a>,
    reported: &mut Vec<&'a str>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let found = member
        .config
        .requirements
        .iter()
        .find_map(|requirement| match requirement {
            Requirement::TaskName { setting } => Some(setting),
            _ => None,
        });
    let Some(setting) = found else {
        return;
    };
    if !member.has_twins() || reported.contains(&member.service) {
        return;
    }
    let fits = member
        .spec
        .and_then(|spec| spec.hostname.as_deref())
        .is_some_and(|name| name.contains(".Task."));
    if fits {
        return;
    }
    reported.push(member.service);
    let summary = format!(
        "RabbitMQ in {} derives the names of its peers from their addresses ({setting}), which gives names of tasks and not \
         their hostnames",
        member.name()
    );
    let name = app_naming::name(member);
    let first = name.replace("{{.Task.Slot}}", "1");
    out.report(member.subject(), summary, member.evidence(setting))
        .remedy(
            remedy!(
                "apps/list-nodes-by-hostname",
                Target::AnyManager,
                service = member.service
            )
            .then([
                step!(
                    "apps/classic-peer-discovery",
                    ctx.manager().map_or(Target::AnyManager, Target::Node),
                    first
                ),
                Step::update(
                    member.service,
                    "give each task the hostname that is listed",
                    vec![ServiceChange::Hostname(name)],
                ),
            ]),
        );
}
