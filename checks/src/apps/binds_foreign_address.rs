use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::app::{Endpoint, HostSetting};
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::apps::host_scope::{HostScope, scope_inside};
use swarm_model::remedies::app_naming::{own_server_number, set_server_number, use_own_hostname};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Remedy};

check! {
    /// A clustered application is configured to listen at an address that its container does not hold.
    ///
    /// ## Why it matters
    /// A program can only bind an address of its own container. No container holds the VIP of a service, because the node's
    /// kernel distributes connections to the VIP over the tasks. So an application that listens on the name of its service,
    /// without a `hostname:` of that name, fails with `Cannot assign requested address`, and its task keeps restarting.
    /// The same happens with the fixed IP address of an earlier task, and with a name that does not resolve.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname that is not the name of a service, and configure that name. It resolves to the
    /// task's address, both inside the container and for the other containers on the overlay network.
    ///
    /// ## When it is wrong
    /// Before Docker 17.06, containers held the VIPs of their services and could bind them.
    ///
    /// Source: moby#30963; the bind of Jetty, ZooKeeper's `QuorumCnxManager.Listener`.
    "apps/binds-foreign-address": Error, "a clustered application listens at an address that its container does not hold";
    healthy "every clustered application listens at an address of its container";
    needs Services, Apps, Info;
    shows Bind;
    it infers;
    for each Cluster: run
}

const MAX_LOG_LINES: usize = 2;

/// An endpoint that is configured to listen at an address outside its container.
struct ForeignBind<'m> {
    endpoint: &'m Endpoint,
    host_setting: &'m HostSetting,
    /// What the configured host really is, such as "the VIP of its service".
    reason: String,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    let affected = first_per_service(&members, |member| find_foreign_binds(member, ctx));

    // The finding describes a member's first foreign bind, and the remedy corrects all of them.
    for (member, bind, other_binds) in affected {
        let summary = summarize(member, &bind);
        let evidence = member.evidence(&bind.host_setting.setting);
        let settings = settings_to_correct(member, &bind, other_binds);

        let finding = out.report(member.subject(), summary, evidence);
        finding.with_all(container_evidence(member));
        finding.remedy(choose_remedy(member, &settings, ctx));
    }
    Ok(())
}

fn find_foreign_binds<'m>(member: &'m Member<'_>, ctx: &CheckContext<'_>) -> Vec<ForeignBind<'m>> {
    let mut binds = Vec::new();
    for (endpoint, host_setting) in member.bound() {
        if let Some(reason) = describe_foreign_host(&host_setting.host, member, ctx) {
            binds.push(ForeignBind {
                endpoint,
                host_setting,
                reason,
            });
        }
    }
    binds
}

/// Says why the member cannot bind `host`. Returns `None` if nothing shows that the bind fails.
fn describe_foreign_host(
    host: &str,
    member: &Member<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    match scope_inside(host, member, ctx) {
        HostScope::AnyAddress | HostScope::Loopback | HostScope::Own => None,
        HostScope::Vip { what, .. } | HostScope::Foreign { what, .. } => Some(what),
        // A service's name does not resolve while its task is being replaced, so rely on the spec.
        HostScope::Unknown if member.is_behind_vip(host) => Some("the VIP of its service".into()),
        // We could not resolve the name, but the application may have logged what it resolved to.
        HostScope::Unknown => {
            let line = logged_bind_errors(member).find(|line| line.contains(host))?;
            Some(describe_host_in_bind_error(host, line))
        }
    }
}

/// Completes the sentence "..., which is ..." about `host`.
///
/// Java logs a socket address as `host/10.0.1.2:8080`, or as `host/<unresolved>:8080`.
fn describe_host_in_bind_error(host: &str, line: &str) -> String {
    let Some((_, after_host)) = line.split_once(&format!("{host}/")) else {
        return "not an address that can be bound".into();
    };
    if after_host.starts_with('<') {
        return "a name that does not resolve".into();
    }

    let address = after_host.split([':', ' ']).next().unwrap_or_default();
    format!("{address} and cannot be bound")
}

fn logged_bind_errors<'a>(member: &Member<'a>) -> impl Iterator<Item = &'a String> {
    let lines = member.app.into_iter().flat_map(|app| &app.log);
    lines.filter(|line| has_error(ErrorClass::BindFailed, line))
}

fn summarize(member: &Member<'_>, bind: &ForeignBind<'_>) -> Headline {
    let program = &member.program.title;
    let container = Headline::with_ids(member.name());
    let purpose = &bind.endpoint.what;
    let address = super::host_and_port(&bind.host_setting.host, bind.endpoint.port);
    let setting = &bind.host_setting.setting;
    headline!(
        "{program} in {} binds its {purpose} to {address} ({setting}), which is {}",
        container,
        bind.reason
    )
}

/// Quotes the container's hostname, its bind errors and its exit code.
fn container_evidence(member: &Member<'_>) -> Vec<Evidence> {
    let mut evidence = Vec::new();
    if let Some(hostname) = member.hostname() {
        evidence.push(member.shown(format!("{}: its hostname is {hostname}", member.name())));
    }
    for line in logged_bind_errors(member).take(MAX_LOG_LINES) {
        evidence.push(member.shown(format!("its log: {line}")));
    }
    if let Some(app) = member.app
        && !app.running
    {
        evidence.push(member.shown(format!("{}: exited with {}", app.name, app.exit_code)));
    }
    evidence
}

/// Lists the settings that must change together: those of the foreign binds, and those that advertise the same host as `bind`.
fn settings_to_correct<'m>(
    member: &'m Member<'_>,
    bind: &ForeignBind<'m>,
    other_binds: impl Iterator<Item = ForeignBind<'m>>,
) -> Vec<&'m HostSetting> {
    let bound = bind.host_setting;
    let mut related: Vec<&HostSetting> = other_binds.map(|other| other.host_setting).collect();
    for (_, advertised) in member.advertised() {
        if advertised.host == bound.host && advertised.setting.name != bound.setting.name {
            related.push(advertised);
        }
    }

    // Several endpoints can share a setting, so list each setting only once.
    let mut settings = vec![bound];
    for candidate in related {
        let is_listed = settings
            .iter()
            .any(|listed| listed.setting == candidate.setting);
        if !is_listed {
            settings.push(candidate);
        }
    }
    settings
}

fn choose_remedy(member: &Member<'_>, settings: &[&HostSetting], ctx: &CheckContext<'_>) -> Remedy {
    // A ZooKeeper server binds the entry that its server number selects, so the number may be what is wrong.
    match own_server_number(member) {
        Some(server_number) => set_server_number(member, server_number),
        None => use_own_hostname(member, settings, ctx),
    }
}
