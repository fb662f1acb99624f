use swarm_facts::app::{Requirement, Setting};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::remedies::app_naming;
use swarm_model::{CheckContext, CheckResult, Findings, ServiceChange, Step, Target};

check! {
    /// RabbitMQ's node name does not fit the name by which its peers look for it.
    ///
    /// ## Why it matters
    /// With `RABBITMQ_USE_LONGNAME=true` the node name contains the full hostname. A container's default hostname is its
    /// short ID, which has no domain, so RabbitMQ does not start or its peers cannot resolve the name. Peer discovery by
    /// DNS looks up each node's name from its address. The engine's DNS server returns the task name, such as
    /// `queue.1.ID.NETWORK`, which does not match any RabbitMQ node.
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
    for member in &app_members(ctx, out) {
        if reported.contains(&member.service) {
            continue;
        }

        if let Some(setting) = find_broken_dns_discovery(member) {
            report_dns_discovery(member, setting, ctx, out);
            reported.push(member.service);
        } else if let Some(setting) = find_broken_long_names(member) {
            report_long_names(member, setting, out);
            reported.push(member.service);
        }
    }
    Ok(())
}

/// Finds the setting for peer discovery by DNS, if it cannot work. That discovery yields task names such as
/// `queue.1.ID.NETWORK`, which can match only a hostname with a template such as `{{.Task.Name}}`.
fn find_broken_dns_discovery<'m>(member: &'m Member<'_>) -> Option<&'m Setting> {
    let is_named_after_task = member
        .spec
        .and_then(|spec| spec.hostname.as_deref())
        .is_some_and(|name| name.contains(".Task."));
    let has_peers = member.has_twins();
    if is_named_after_task || !has_peers {
        return None;
    }

    member
        .config
        .requirements
        .iter()
        .find_map(|requirement| match requirement {
            Requirement::TaskName { setting } => Some(setting),
            _ => None,
        })
}

/// Finds the setting for long node names, if the hostname has no domain.
fn find_broken_long_names<'m>(member: &'m Member<'_>) -> Option<&'m Setting> {
    if member.hostname().is_some_and(|name| name.contains('.')) {
        return None;
    }

    member
        .config
        .requirements
        .iter()
        .find_map(|requirement| match requirement {
            Requirement::FullHostname { setting } => Some(setting),
            _ => None,
        })
}

fn report_long_names(member: &Member<'_>, setting: &Setting, out: &mut Findings<'_>) {
    let problem = match member.hostname() {
        Some(hostname) => format!("its hostname {hostname} has no domain"),
        None => "its hostname is the container id, without a domain".to_owned(),
    };
    let summary = format!(
        "RabbitMQ in {} uses long node names ({setting}), but {problem}",
        member.name()
    );

    let short_names = ServiceChange::Environment {
        name: setting.name.clone(),
        value: "false".into(),
    };
    let hostname = ServiceChange::Hostname(app_naming::choose_hostname(member));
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
                vec![hostname, short_names],
            )]),
        );
}

fn report_dns_discovery(
    member: &Member<'_>,
    setting: &Setting,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "RabbitMQ in {} derives the names of its peers from their addresses ({setting}), which gives names of tasks and not \
         their hostnames",
        member.name()
    );

    let name = app_naming::choose_hostname(member);
    // The advice shows the hostname of the first task as an example.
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
