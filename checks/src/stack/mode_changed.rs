use super::{Updated, quote_stack_line, stack_file_names, subject_of, updated_services};
use swarm_facts::workload::Part;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// A deployed service has another mode in the stack file: replicated, global, or one of the jobs.
    ///
    /// ## Why it matters
    /// The mode of a service cannot be changed. The managers refuse its update with "service mode change is not allowed", and
    /// the services that come after it in the deployment are not updated either.
    ///
    /// ## How to fix it
    /// Remove the service, then deploy the stack. Or keep the mode that it has.
    ///
    /// ## When it is wrong
    /// The service is removed before the deployment.
    ///
    /// Source: swarmkit `manager/controlapi/service.go`, `errModeChangeNotAllowed`; docker/cli
    /// `cli/command/stack/swarm/deploy_composefile.go`, which ends at the first refused service.
    "stack/mode-changed": Error, "a deployed service has another mode than in the stack file";
    healthy "every deployed service has the mode of the stack file";
    needs Stack, Services;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let services = ctx.snapshot.services.get()?;

    for Updated {
        plan,
        in_file: service,
        running,
    } in updated_services(ctx)?
    {
        let change = plan.changes.iter().find(|change| change.part == Part::Mode);
        let Some((now, next)) = change.and_then(|it| it.old.as_ref().zip(it.new.as_ref())) else {
            continue;
        };

        let summary = format!(
            "{} is {now} and becomes {next} in the stack file, which the managers refuse",
            running.name
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, service.name.line),
        )
        .with(Evidence::value(
            services,
            format!("{}: {now}", running.name),
        ))
        .remedy(edit!(
            "stack/keep-mode",
            &stack_file_names(stack),
            name = service.name.value,
            now
        ));
    }
    Ok(())
}
