use swarm_model::networks::network_names::names_are_known;
use swarm_model::workloads::{RULES, Workload};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step, Subject, Target};

check! {
    /// A running service has a setting that cannot work.
    ///
    /// ## Why it matters
    /// The service is at 1/1 and does not do its job. The check applies rules from `preflight --stack` to deployed
    /// services. It finds Traefik or Portainer's agent without the engine's socket, a Caddy route without a shared network,
    /// a secret that a service reads but is not given, and a volume that misses a database's data folder. The last two are
    /// warnings.
    ///
    /// ## How to fix it
    /// Update the service as the remedy says, and make the same change in the stack file.
    ///
    /// ## When it is wrong
    /// The image was changed, or a mounted configuration file overrides the setting.
    ///
    /// Source: the pages of `stack/engine-access`, `stack/caddy-route`, `stack/secret-path` and `stack/data-folder-unmounted`.
    "service/setting-wrong": Error, "a running service has a setting that cannot work";
    healthy "the settings of the services fit their programs";
    needs Services, Networks;
    explains Proxy;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let running = services
        .iter()
        .filter(|service| service.replicas != Some(0));
    let workloads: Vec<_> = running
        .map(|service| Workload::running(service, ctx))
        .collect();

    for workload in &workloads {
        let name = workload.name.value;
        for (rule, severity) in RULES {
            for flaw in rule(workload, &workloads) {
                let (text, options) = flaw.update;
                let step = Step::update_by_hand(
                    name,
                    format!("{text}, and make the same change in the stack file"),
                    options,
                );
                let remedy = remedy!(
                    "shared/with-task-restart",
                    Target::AnyManager,
                    title = flaw.title
                )
                .then([step]);

                let subject = Subject::Service(name.to_owned());
                let evidence = flaw
                    .settings
                    .iter()
                    .map(|setting| Evidence::value(services, format!("{name}: {}", setting.value)));
                if let Some(finding) = out.report_all(subject, flaw.summary, evidence) {
                    finding
                        .severity(severity)
                        .confidence(flaw.confidence)
                        .remedy(remedy);
                }
            }
        }
    }

    // The rules compare networks by name, so the check cannot pass if no node has listed the networks.
    names_are_known(ctx)
}
