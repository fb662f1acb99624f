use super::{deployed_services, parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// A service is deployed as replicated and is global in the stack file, or the other way round.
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
    let compose = parsed_compose(stack)?;
    let services = ctx.snapshot.services.get()?;

    let mode = |global: bool| if global { "global" } else { "replicated" };
    for (service, running) in deployed_services(stack, compose, services) {
        let is_global = running.replicas.is_none();
        // A job has a mode of its own, which is neither of the two that are compared here.
        if running.job || is_global == service.global {
            continue;
        }

        let now = mode(is_global);
        let next = mode(service.global);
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
