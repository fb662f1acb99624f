use swarm_facts::app::Requirement;
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::remedies::app_naming;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, ServiceChange, Step, Target};

check! {
    /// An application stores its data under its hostname, and its hostname changes with every task.
    ///
    /// ## Why it matters
    /// RabbitMQ keeps its database in a folder with the name of the node, `rabbit@HOSTNAME`. Without `hostname:`, the
    /// hostname is the container ID. The next task finds the volume, creates another folder in it, and starts without
    /// queues and users; the old data stays in the volume.
    ///
    /// ## How to fix it
    /// Set a fixed hostname. To keep the data, use the hostname in the name of the existing folder.
    ///
    /// ## When it is wrong
    /// Queues and users are created again at every start, for example from a file with definitions.
    ///
    /// Source: docker-library/rabbitmq#122, and its documentation, "Running the daemon".
    "apps/changing-hostname": Warning, "an application stores its data under a hostname that changes";
    healthy "no application stores its data under a hostname that changes";
    needs Services, Apps;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &app_members(ctx, out) {
        let (Some(data_folder), Some(spec)) = (data_folder_named_by_hostname(member), member.spec)
        else {
            continue;
        };
        // Without a mount the data ends with its container anyway, whatever the hostname is.
        let mount = spec
            .mounts
            .iter()
            .find(|mount| mount.target.starts_with(data_folder));
        let Some(mount) = mount else {
            continue;
        };
        if spec.hostname.is_some() || reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);

        let summary = format!(
            "{} in {} stores its data in {} under its hostname, which is the id of each new container",
            member.program.title, member.service, mount.target
        );
        let services = ctx.snapshot.services.get()?;
        let shown = format!(
            "{}: no hostname; {} is mounted at {}",
            spec.name, mount.source, mount.target
        );

        let hostname = ServiceChange::Hostname(app_naming::choose_hostname(member));
        let description = format!(
            "set a hostname; {} has a folder for each earlier one, whose name keeps its data",
            mount.target
        );
        let remedy = remedy!(
            "apps/fixed-hostname",
            Target::AnyManager,
            service = member.service
        )
        .then([Step::update(member.service, description, vec![hostname])]);
        out.report(member.subject(), summary, Evidence::value(services, shown))
            .remedy(remedy);
    }
    Ok(())
}

fn data_folder_named_by_hostname(member: &Member<'_>) -> Option<&'static str> {
    member
        .config
        .requirements
        .iter()
        .find_map(|requirement| match requirement {
            Requirement::StableHostname { data } => Some(*data),
            _ => None,
        })
}
