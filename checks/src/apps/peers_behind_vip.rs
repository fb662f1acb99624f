use swarm_facts::app::{Origin, Requirement, Setting};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::phrase::joined;
use swarm_model::remedies::app_naming::{self, replace_host};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, ServiceChange, Step, Target};

check! {
    /// A clustered application lists its members by a name that resolves to a VIP.
    ///
    /// ## Why it matters
    /// Galera and Hazelcast connect to each address of the names in their list. The VIP of a service leads to one of its
    /// tasks, which may be the caller itself. MinIO looks for its own address among its endpoints. If its name resolves to
    /// the VIP, MinIO finds no match and does not start.
    ///
    /// ## How to fix it
    /// List `tasks.NAME`, which resolves to every task. For MinIO give each service the hostname that the endpoints
    /// list.
    ///
    /// ## When it is wrong
    /// A cluster that has formed stays together until its members restart.
    ///
    /// Source: minio/minio#6240, #19439; moby#26568; hazelcast/hazelcast#9963.
    "apps/peers-behind-vip": Error, "a clustered application lists its members by a name that resolves to a VIP";
    healthy "no clustered application lists its members by a VIP";
    needs Services, Apps;
    explains AppCluster;
    it infers;
    for each Cluster: run
}

/// A list of members that does not work behind a VIP.
struct BrokenList<'m> {
    setting: &'m Setting,
    summary: String,
    /// The fix, if one change to the service is enough.
    change: Option<ServiceChange>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &app_members(ctx, out) {
        let behind_vip = member
            .spec
            .is_some_and(|spec| !spec.dnsrr && !spec.vips.is_empty());
        if !behind_vip || reported.contains(&member.service) {
            continue;
        }
        let mut requirements = member.config.requirements.iter();
        let Some(list) = requirements.find_map(|requirement| find_broken_list(member, requirement))
        else {
            continue;
        };
        reported.push(member.service);

        let step = step_to_fix(member, list.change);
        let finding = out.report(
            member.subject(),
            list.summary,
            member.evidence(list.setting),
        );
        if let Some(spec) = member.spec {
            let vips = joined(spec.vips.iter().map(|(_, vip)| vip));
            finding.with(member.shown(format!("{}: VIP {vips}", member.service)));
        }
        finding.confidence(Confidence::Medium).remedy(
            remedy!(
                "apps/find-peers",
                Target::AnyManager,
                service = member.service
            )
            .then([step]),
        );
    }
    Ok(())
}

fn step_to_fix(member: &Member<'_>, change: Option<ServiceChange>) -> Step {
    let text = match &change {
        None => {
            return step!(
                "apps/list-tasks-name",
                Target::AnyManager,
                service = member.service
            );
        }
        // Several tasks would all get the same hostname, so the user has to list a unique one for each.
        Some(ServiceChange::Hostname(name)) if member.has_twins() => {
            return step!(
                "apps/list-unique-hostnames",
                Target::AnyManager,
                hostname = app_naming::choose_hostname(member),
                name
            );
        }
        Some(ServiceChange::Hostname(_)) => {
            "set the hostname that the list has, which resolves to the task itself"
        }
        Some(_) => "list the name that resolves to every task",
    };
    Step::update(member.service, text, Vec::from_iter(change))
}

fn find_broken_list<'m>(
    member: &Member<'_>,
    requirement: &'m Requirement,
) -> Option<BrokenList<'m>> {
    let title = member.program.title;
    match requirement {
        // The program needs the address of each peer, but `host` names its own service, whose VIP hides several tasks.
        Requirement::EachPeer { setting, host } if member.has_twins() && member.goes_by(host) => {
            let summary = format!(
                "{title} in {} finds only one task, possibly itself, because it looks for peers at {host} ({setting}), the VIP of its own service",
                member.name()
            );
            let value = replace_host(&setting.value, host, &format!("tasks.{host}"));
            let change = ServiceChange::Environment {
                name: setting.name.clone(),
                value,
            };
            Some(BrokenList {
                setting,
                summary,
                // This change sets a variable, so it does not help if the list is in a file or an argument.
                change: (setting.origin == Origin::Environment).then_some(change),
            })
        }
        // The program must find its own address among `hosts`. Its hostname resolves to that address, but its service's name does not.
        Requirement::OwnEntry { setting, hosts } => {
            let own_entry = hosts.iter().find(|host| member.goes_by(host))?;
            let lists_hostname = member
                .hostname()
                .is_some_and(|hostname| hosts.iter().any(|host| host == hostname));
            if lists_hostname {
                return None;
            }

            let summary = format!(
                "{title} in {} lists itself as {own_entry}, which resolves to the VIP of its service and not to its \
                 address",
                member.name()
            );
            Some(BrokenList {
                setting,
                summary,
                change: Some(ServiceChange::Hostname(own_entry.clone())),
            })
        }
        _ => None,
    }
}
