use swarm_facts::app::{Origin, Setting};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::apps::host_scope::{HostScope, scope_of_literal};
use swarm_model::remedies::app_naming;
use swarm_model::{
    CheckContext, CheckResult, Findings, Headline, Remedy, ServiceChange, Step, Target,
};

check! {
    /// Two members of an application's cluster have the same identity.
    ///
    /// ## Why it matters
    /// A node address, a broker id or a server number must be unique in its cluster. A copied line, or `replicas:` with a
    /// fixed value, gives two members the same one. The cluster then treats them as one member: the later replaces the
    /// earlier, they alternate, or neither joins.
    ///
    /// ## How to fix it
    /// Give each member a unique value. With several replicas, use a template such as `{{.Task.Slot}}` to give each its own
    /// value.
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

/// A member (one instance of an application) shares its identity if another member has the same value, or if its
/// service gives one fixed value to several tasks. Each service is reported once.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    let mut reported = Vec::new();
    for (index, member) in members.iter().enumerate() {
        let common_hostname = find_common_hostname(member);
        let setting = common_hostname.as_ref().or(member.config.identity.as_ref());
        let Some(setting) = setting else { continue };
        if !member.is_clustered() || reported.contains(&member.service) {
            continue;
        }

        // Earlier members have already been compared with this one.
        let duplicate = members
            .iter()
            .skip(index + 1)
            .find(|other| shares_identity(member, other, setting));
        let title = member.program.title;
        let summary = match duplicate {
            Some(duplicate) => {
                headline!(
                    "{title} in {} and {} has the same {setting}",
                    Headline::with_ids(member.name()),
                    Headline::with_ids(duplicate.name())
                )
            }
            None if common_hostname.is_some() || is_same_in_every_task(member, setting) => {
                let tasks = describe_task_count(member);
                headline!(
                    "{title} in {} uses the same {setting} in {tasks}",
                    member.service
                )
            }
            // Nothing shows that the identity is shared.
            None => continue,
        };

        reported.push(member.service);
        let finding = out.report(member.subject(), summary, member.evidence(setting));
        if let Some(duplicate) = duplicate {
            reported.push(duplicate.service);
            finding.with(duplicate.evidence(duplicate.config.identity.as_ref().unwrap_or(setting)));
        }
        if let Some(app) = member.app
            && let Some(line) = app.log.iter().find(|line| line.contains("conflicts with"))
        {
            finding.with(member.shown(format!("its log: {line}")));
        }
        finding.remedy(choose_remedy(member, duplicate, setting));
    }
    Ok(())
}

fn describe_task_count(member: &Member<'_>) -> String {
    match member.replicas() {
        // `u64::MAX` stands for a global service.
        Some(u64::MAX) | None => "a task on every node".to_owned(),
        Some(replicas) => format!("{replicas} tasks"),
    }
}

/// Whether `other` is in the same cluster as `member` and also has this identity.
fn shares_identity(member: &Member<'_>, other: &Member<'_>, identity: &Setting) -> bool {
    let has_same_value = other
        .config
        .identity
        .as_ref()
        .is_some_and(|theirs| theirs.value == identity.value);
    has_same_value && !varies_by_task(&identity.value) && is_in_same_cluster(member, other)
}

fn is_in_same_cluster(member: &Member<'_>, other: &Member<'_>) -> bool {
    if member.program.name != other.program.name || !other.config.clustered {
        return false;
    }

    if member.service == other.service {
        // An exited container is a predecessor of the running one, not its peer.
        is_running(member) && is_running(other)
    } else {
        // Members of different services are in one cluster if their lists of peers overlap.
        other
            .config
            .peers
            .iter()
            .any(|peer| member.config.peers.contains(peer))
    }
}

/// Finds a hostname that several tasks share, if the program uses its hostname as its identity.
fn find_common_hostname(member: &Member<'_>) -> Option<Setting> {
    let hostname = member.spec?.hostname.as_ref()?;
    let is_identity = matches!(member.program.name, "nifi" | "rabbitmq");
    let is_shared = !hostname.contains("{{") && has_several_replicas(member);

    (is_identity && is_shared).then(|| Setting {
        name: "hostname".into(),
        value: hostname.clone(),
        origin: Origin::Environment,
    })
}

fn is_running(member: &Member<'_>) -> bool {
    member.app.is_some_and(|app| app.running)
}

/// Whether one service gives a fixed value, which is one without a `{{...}}` template, to several tasks.
fn is_same_in_every_task(member: &Member<'_>, setting: &Setting) -> bool {
    let fixed = member
        .written(&setting.name)
        .is_some_and(|value| !varies_by_task(&value));
    fixed && has_several_replicas(member)
}

/// Swarm fills in a template such as `{{.Task.Slot}}` for each task, and a shell does so with `$HOSTNAME`.
fn varies_by_task(value: &str) -> bool {
    value.contains("{{") || value.contains('$')
}

fn has_several_replicas(member: &Member<'_>) -> bool {
    member.replicas().is_some_and(|replicas| replicas > 1)
}

/// Chooses which member to change. If servers 1 and 2 both have the identity 1, then server 2 is the one that is wrong.
/// The same holds for a member whose hostname differs from the shared name.
fn choose_remedy(member: &Member<'_>, duplicate: Option<&Member<'_>>, setting: &Setting) -> Remedy {
    let candidates: Vec<&Member<'_>> = [duplicate, Some(member)].into_iter().flatten().collect();
    for candidate in &candidates {
        if let Some(number) = app_naming::own_server_number(candidate)
            && number != setting.value
        {
            return app_naming::set_server_number(candidate, number);
        }
    }

    let to_change = candidates
        .into_iter()
        .find(|candidate| app_naming::choose_hostname(candidate) != setting.value)
        .unwrap_or(member);
    let step = step_to_make_unique(to_change, setting);
    remedy!(
        "apps/unique-identity",
        Target::AnyManager,
        service = to_change.service
    )
    .then([step])
}

fn step_to_make_unique(member: &Member<'_>, setting: &Setting) -> Step {
    let service = member.service;
    let is_number = setting.value.parse::<u32>().is_ok();
    if is_number && has_several_replicas(member) {
        // The slot of a global task is the ID of its node, so it cannot serve as a number.
        if member.spec.is_some_and(|spec| spec.replicas.is_none()) {
            return step!("apps/split-global-service", Target::AnyManager);
        }
        // In ZooKeeper's list, 0.0.0.0 marks the server's own entry, so tasks cannot share that list.
        if has_wildcard_server_entry(member) {
            return step!("apps/one-task-per-member", Target::AnyManager, service);
        }
    }

    if setting.name == "hostname" {
        let change = ServiceChange::Hostname(app_naming::choose_hostname(member));
        return Step::update(service, "give each task a unique hostname", vec![change]);
    }
    if !is_variable_name(&setting.name) {
        return step!(
            "apps/unique-value-in-file",
            Target::AnyManager,
            service,
            setting = setting.name
        );
    }
    // Only an operator knows the numbers of the other members.
    if is_number && !has_several_replicas(member) {
        return step!(
            "apps/number-members",
            Target::AnyManager,
            setting = setting.name,
            service
        );
    }

    let changes = if is_number {
        vec![set_variable(setting, "{{.Task.Slot}}".to_owned())]
    } else {
        name_after_hostname(member, setting)
    };
    Step::update(service, "give each member a unique value", changes)
}

fn name_after_hostname(member: &Member<'_>, setting: &Setting) -> Vec<ServiceChange> {
    let name = app_naming::choose_hostname(member);
    // Keep a prefix such as the `rabbit@` of RabbitMQ's node names.
    let value = match setting.value.split_once('@') {
        Some((user, _)) => format!("{user}@{name}"),
        None => name.clone(),
    };
    vec![ServiceChange::Hostname(name), set_variable(setting, value)]
}

fn set_variable(setting: &Setting, value: String) -> ServiceChange {
    ServiceChange::Environment {
        name: setting.name.clone(),
        value,
    }
}

fn is_variable_name(name: &str) -> bool {
    name.chars()
        .all(|char| char.is_ascii_uppercase() || char == '_' || char.is_ascii_digit())
}

fn has_wildcard_server_entry(member: &Member<'_>) -> bool {
    let binds_wildcard = member.bound().any(|(endpoint, setting)| {
        endpoint.what.starts_with("server.")
            && scope_of_literal(&setting.host) == Some(HostScope::AnyAddress)
    });
    binds_wildcard
        || member
            .written("ZOO_SERVERS")
            .is_some_and(|list| list.contains("=0.0.0.0:"))
}
