use swarm_facts::app::{Origin, Setting};
use swarm_model::apps::app_member::{Member, members};
use swarm_model::apps::host_scope::{HostScope, scope_of_literal};
use swarm_model::remedies::app_naming;
use swarm_model::{CheckContext, CheckResult, Findings, Remedy, ServiceChange, Step, Target};

check! {
    /// Two members of an application's cluster have the same identity.
    ///
    /// ## Why it matters
    /// A node address, a broker id or a server number must be unique in its cluster. Where two members have the same, by a
    /// copied line or by `replicas:` with a fixed value, the cluster takes them for one member: the later replaces the
    /// earlier, they alternate, or neither joins.
    ///
    /// ## How to fix it
    /// Give each member a unique value. With several replicas a template such as `{{.Task.Slot}}` makes one for each.
    ///
    /// ## When it is wrong
    /// The image makes the value unique when it starts.
    ///
    /// Source: `NodeClusterCoordinator` of NiFi; `myid` of ZooKeeper; `node.id` of Kafka.
    "apps/shared-identity": Error, "two members of an application's cluster have the same identity";
    healthy "every cluster member has a unique identity";
    needs Services, Apps;
    explains Advertise;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = members(ctx, out);
    let mut reported = Vec::new();
    for (at, member) in members.iter().enumerate() {
        let alike = hostname_for_all(member);
        let setting = alike.as_ref().or(member.config.identity.as_ref());
        let Some(setting) = setting else { continue };
        if !member.is_clustered() {
            continue;
        }
        if reported.contains(&member.service) {
            continue;
        }
        let twin = members
            .iter()
            .skip(at + 1)
            .find(|other| is_twin(member, other, setting));
        let title = member.program.title;
        let summary = match twin {
            Some(twin) => {
                format!(
                    "{title} in {} and {} has the same {setting}",
                    member.name(),
                    twin.name()
                )
            }
            None if alike.is_some() || is_repeated(member, setting) => {
                let tasks = match member.replicas() {
                    Some(u64::MAX) | None => "a task on every node".to_owned(),
                    Some(replicas) => format!("{replicas} tasks"),
                };
                format!(
                    "{title} in {} uses the same {setting} in {tasks}",
                    member.service
                )
            }
            None => continue,
        };
        reported.push(member.service);
        let finding = out.report(member.subject(), summary, member.evidence(setting));
        if let Some(twin) = twin {
            reported.push(twin.service);
            finding.with(twin.evidence(twin.config.identity.as_ref().unwrap_or(setting)));
        }
        for line in member
            .app
            .iter()
            .flat_map(|app| &app.log)
            .filter(|line| line.contains("conflicts with"))
            .take(1)
        {
            finding.with(member.shown(format!("its log: {line}")));
        }
        // The member to change is the one with another name.
        let wrong = [twin, Some(member)].into_iter().flatten();
        let numbered = wrong.clone().find_map(|it| {
            Some((
                it,
                app_naming::number(it).filter(|number| *number != setting.value)?,
            ))
        });
        if let Some((other, number)) = numbered {
            finding.remedy(app_naming::own_number(other, number));
            continue;
        }
        let other = wrong
            .clone()
            .find(|it| app_naming::name(it) != setting.value);
        finding.remedy(remedy(other.unwrap_or(member), setting));
    }
    Ok(())
}

/// Whether both are members of one cluster and go by the same value.
fn is_twin(one: &Member<'_>, other: &Member<'_>, setting: &Setting) -> bool {
    let same = other
        .config
        .identity
        .as_ref()
        .is_some_and(|it| it.value == setting.value);
    let peers = &one.config.peers;
    // A container that exited is an earlier one of the running task.
    let beside = one.service == other.service && runs(one) && runs(other);
    let together = beside
        || one.service != other.service
            && other.config.peers.iter().any(|peer| peers.contains(peer));
    one.program.name == other.program.name
        && other.config.clustered
        && same
        && together
        && !setting.value.contains("{{")
}

/// One hostname for several tasks, where the program takes its name from it.
fn hostname_for_all(member: &Member<'_>) -> Option<Setting> {
    let goes_by_it = matches!(member.program.name, "nifi" | "rabbitmq");
    let hostname = member
        .spec?
        .hostname
        .as_ref()
        .filter(|name| goes_by_it && !name.contains("{{"))?;
    let several = member.replicas().is_some_and(|replicas| replicas > 1);
    several.then(|| Setting {
        name: "hostname".into(),
        value: hostname.clone(),
        origin: Origin::Environment,
    })
}

fn runs(member: &Member<'_>) -> bool {
    member.app.is_some_and(|app| app.running)
}

/// Whether one service gives a fixed value to several tasks. Only the containers show what a template became.
fn is_repeated(member: &Member<'_>, setting: &Setting) -> bool {
    let fixed = member
        .written(&setting.name)
        .is_some_and(|value| !value.contains("{{"));
    fixed && member.replicas().is_some_and(|replicas| replicas > 1)
}

fn remedy(member: &Member<'_>, setting: &Setting) -> Remedy {
    let number = setting.value.parse::<u32>().is_ok();
    let several = member.replicas().is_some_and(|replicas| replicas > 1);
    let variable = setting
        .name
        .chars()
        .all(|char| char.is_ascii_uppercase() || char == '_' || char.is_ascii_digit());
    let set = |value: String| ServiceChange::Environment {
        name: setting.name.clone(),
        value,
    };
    let own = || "give each member a unique value".to_owned();
    // In ZooKeeper's list the entry with 0.0.0.0 is the member's own, and the tasks of one service share the list.
    let has_own_entry = member.bound().any(|(endpoint, setting)| {
        endpoint.what.starts_with("server.")
            && scope_of_literal(&setting.host) == Some(HostScope::AnyAddress)
    }) || member
        .written("ZOO_SERVERS")
        .is_some_and(|list| list.contains("=0.0.0.0:"));
    let step = match (variable, number, several) {
        // The slot of a global task is the ID of its node, and no number.
        (_, true, true) if member.spec.is_some_and(|spec| spec.replicas.is_none()) => {
            step!("apps/split-global-service", Target::AnyManager)
        }
        (_, true, true) if has_own_entry => {
            step!(
                "apps/one-task-per-member",
                Target::AnyManager,
                service = member.service
            )
        }
        (false, ..) if setting.name == "hostname" => {
            let change = ServiceChange::Hostname(app_naming::name(member));
            Step::update(
                member.service,
                "give each task a unique hostname",
                vec![change],
            )
        }
        // Only an operator knows the numbers of the other members.
        (true, true, false) => {
            step!(
                "apps/number-members",
                Target::AnyManager,
                setting = setting.name,
                service = member.service
            )
        }
        (true, true, true) => Step::update(
            member.service,
            own(),
            vec![set("{{.Task.Slot}}".to_owned())],
        ),
        (true, false, _) => {
            let name = app_naming::name(member);
            // What stands before the `@`, as in names of RabbitMQ's nodes, stays.
            let value = setting
                .value
                .split_once('@')
                .map_or(name.clone(), |(user, _)| format!("{user}@{name}"));
            let changes = vec![ServiceChange::Hostname(name), set(value)];
            Step::update(member.service, own(), changes)
        }
        (false, ..) => step!(
            "apps/unique-value-in-file",
            Target::AnyManager,
            service = member.service,
            setting = setting.name
        ),
    };
    remedy!(
        "apps/unique-identity",
        Target::AnyManager,
        service = member.service
    )
    .then([step])
}
