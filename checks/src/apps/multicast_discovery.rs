use swarm_facts::app::Requirement;
use swarm_model::apps::app_member::app_members;
use swarm_model::remedies::app_address::configure_app_address;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// A clustered application looks for its peers by multicast, which overlay networks do not carry.
    ///
    /// ## Why it matters
    /// Every task starts and works alone. Keycloak servers then do not share sessions, so a login is lost as soon as a
    /// request reaches a different task.
    ///
    /// ## How to fix it
    /// Let the servers find each other in their database, or by the name `tasks.SERVICE`.
    ///
    /// ## When it is wrong
    /// The tasks are meant to be independent, or a mounted file configures another discovery.
    ///
    /// Source: Docker docs, "Overlay network driver"; Keycloak docs, "Configuring distributed caches", transport stacks.
    "apps/multicast-discovery": Error, "a clustered application looks for its peers by multicast";
    healthy "no clustered application looks for its peers by multicast";
    needs Services, Apps;
    explains AppCluster;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &app_members(ctx, out) {
        for requirement in &member.config.requirements {
            let Requirement::Multicast {
                setting,
                fix,
                variables,
            } = requirement
            else {
                continue;
            };
            // A single task has no peers to find.
            let has_several_tasks = member.has_twins();
            if !has_several_tasks || reported.contains(&member.service) {
                continue;
            }
            reported.push(member.service);

            let summary = format!(
                "{} in {} looks for its peers by multicast ({setting}), which overlay networks do not carry",
                member.program.title, member.service
            );
            // The advice has `NAME` in place of the service, as in `dns_query=tasks.NAME`.
            let fix = fix.replace("NAME", member.service);
            out.report(member.subject(), summary, member.evidence(setting))
                .confidence(Confidence::Medium)
                .remedy(configure_app_address(
                    member.service,
                    "uses to find its peers",
                    &fix,
                    variables,
                ));
        }
    }
    Ok(())
}
