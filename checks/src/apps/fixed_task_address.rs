use std::net::IpAddr;
use swarm_facts::TaskState;
use swarm_facts::app::{HostSetting, Origin};
use swarm_facts::service::Service;
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::remedies::app_naming::use_own_hostname;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A clustered application is configured with the address that its present task happens to have.
    ///
    /// ## Why it matters
    /// Swarm gives each new task another address on its overlay network. The application works until its next restart.
    /// Then it cannot bind the old address, or sends its peers to it.
    ///
    /// ## How to fix it
    /// Give the service a hostname, and configure that name in place of the address.
    ///
    /// ## When it is wrong
    /// A start script writes the address into the settings again at each start. Only variables of the service, and files
    /// that it mounts, are reported.
    ///
    /// Source: swarmkit `manager/allocator` (addresses belong to tasks); moby#24170.
    "apps/fixed-task-address": Warning, "an application is configured with the address of its present task";
    healthy "no application is configured with the address of its present task";
    needs Services, Apps, Tasks;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    if members.is_empty() {
        return Ok(());
    }
    // The addresses come from the task list, so the check cannot pass without it.
    ctx.snapshot.tasks.listed()?;

    for (member, first, rest) in
        first_per_service(&members, |member| find_fixed_addresses(member, ctx))
    {
        let summary = format!(
            "{} in {} will fail after its next restart, because {} is the address of its present task ({})",
            member.program.title, member.service, first.host, first.setting
        );
        let settings: Vec<&HostSetting> = std::iter::once(first).chain(rest).collect();
        out.report(member.subject(), summary, member.evidence(&first.setting))
            .remedy(use_own_hostname(member, &settings, ctx));
    }
    Ok(())
}

fn find_fixed_addresses<'m>(
    member: &'m Member<'_>,
    ctx: &CheckContext<'_>,
) -> Vec<&'m HostSetting> {
    let Some(spec) = member.spec else {
        return Vec::new();
    };

    let mut fixed: Vec<&HostSetting> = Vec::new();
    for (_, host_setting) in member.bound().chain(member.advertised()) {
        if is_running_task_address(&host_setting.host, spec, ctx)
            && outlasts_task(host_setting, member, spec)
            && !fixed.contains(&host_setting)
        {
            fixed.push(host_setting);
        }
    }
    fixed
}

fn is_running_task_address(host: &str, spec: &Service, ctx: &CheckContext<'_>) -> bool {
    let Ok(addr) = host.parse::<IpAddr>() else {
        return false;
    };
    ctx.tasks_of(spec)
        .any(|task| task.state == TaskState::Running && task.addresses.contains(&addr))
}

/// Whether the next task gets the same setting, because it comes from the service or from a mounted file.
fn outlasts_task(host_setting: &HostSetting, member: &Member<'_>, spec: &Service) -> bool {
    match &host_setting.setting.origin {
        Origin::File { path, .. } => {
            spec.mounts.iter().any(|mount| mount.target == *path)
                || spec.configs.iter().any(|config| config.path == *path)
        }
        // The service's own definition must contain the address. Otherwise a start script may compute it for each task.
        _ => member
            .written(&host_setting.setting.name)
            .is_some_and(|value| value.contains(&host_setting.host)),
    }
}
