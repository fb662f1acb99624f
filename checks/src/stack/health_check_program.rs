use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::app::version;
use swarm_facts::stack::StackService;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// The health check of a service calls a program that its image does not have.
    ///
    /// ## Why it matters
    /// The check fails each time, although the service works. The engine kills the task as unhealthy, swarm starts the next one, and
    /// the name of the service does not resolve, because only healthy tasks are listed.
    ///
    /// ## How to fix it
    /// Change the health check to use a program that the image has, as the finding shows.
    ///
    /// ## When it is wrong
    /// The program was added to the image under the same name.
    ///
    /// Source: keycloak/keycloak#21941, ollama/ollama#9781, qdrant/qdrant#3491; the Dockerfiles of the images.
    "stack/health-check-program": Error, "a health check calls a program that its image does not have";
    healthy "no health check calls a program that its image is known to lack";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some((program, working_check)) = find_missing_program(service) else {
            continue;
        };
        let Some(test) = &service.health_test else {
            continue;
        };

        let name = &service.name.value;
        let summary =
            format!("the health check of {name} calls {program}, which is not in its image");
        let finding = out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, test.line),
        );
        finding.confidence(Confidence::Medium).remedy(edit!(
            "stack/correct-health-check",
            &file_and_line(stack, test.line),
            name,
            works = working_check
        ));
    }
    Ok(())
}

/// The program that the health check calls and the image lacks, and a health check that works.
fn find_missing_program(service: &StackService) -> Option<(&'static str, &'static str)> {
    let image = &service.image.as_ref()?.value;
    // The table names images without tag, digest or registry: `quay.io/keycloak/keycloak:26` is `keycloak/keycloak`.
    let path = image.split([':', '@']).next().unwrap_or_default();
    let path = path
        .trim_start_matches("docker.io/")
        .trim_start_matches("library/")
        .trim_start_matches("quay.io/");
    // An image without a version in its tag counts as the newest one.
    let major = version(image).map_or(u32::MAX, |(major, _)| major);
    let known = PROGRAMS
        .lacking
        .iter()
        .find(|known| known.image == path && major >= known.since)?;

    let test = &service.health_test.as_ref()?.value;
    let words = test.split(|char: char| !(char.is_ascii_alphanumeric() || "-_./".contains(char)));
    // `/usr/bin/curl` counts as `curl`.
    let file_names: Vec<&str> = words.filter_map(|word| word.rsplit('/').next()).collect();
    let program = known
        .programs
        .iter()
        .find(|program| file_names.contains(&program.as_str()))?;
    Some((program, &known.works))
}
