use super::{as_pairs, image_of, parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_facts::stack::{Stack, StackService};
use swarm_model::apps::traefik::wrong_option;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// Traefik has an option that keeps it from starting or from finding services.
    ///
    /// ## Why it matters
    /// Version 3 has a separate provider for swarms, `providers.swarm`, and exits if `providers.docker.swarmMode` or
    /// another removed option is set. Version 2 exits if it does not know an option. An endpoint on 127.0.0.1 points to
    /// Traefik's own container, and 2377 is the swarm's manager port.
    ///
    /// ## How to fix it
    /// Use the options of the version that the image has, and the socket of the engine.
    ///
    /// ## When it is wrong
    /// The image has no version in its tag, and is an old one.
    ///
    /// Source: traefik `pkg/cli/deprecation.go`; Traefik docs, "Docker Swarm provider".
    "stack/traefik-option": Error, "an option with which Traefik exits or finds no service";
    healthy "Traefik is configured with options of its version";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let image = image_of(service);
        // `stack/variable-unset` reports a tag that has become empty, and without it the version is unknown.
        if image.ends_with(':') {
            continue;
        }
        let env = as_pairs(&service.env);
        let Some(wrong) = wrong_option(image, service.command.iter(), env) else {
            continue;
        };

        let name = &service.name.value;
        let summary = format!("{name} ({image}) has {}, {}", wrong.name, wrong.effect);
        let option = wrong.name.split('=').next().unwrap_or_default();
        let line_number = find_line_of_option(option, service, stack).unwrap_or(service.name.line);
        let finding = out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, line_number),
        );
        if !wrong.certain {
            finding.confidence(Confidence::Medium);
        }
        finding.remedy(edit!(
            "stack/correct-traefik-option",
            &stack_file_names(stack),
            option,
            name,
            edit = wrong.fix
        ));
    }
    Ok(())
}

/// Searches the text below the name of the service, for the option as a flag or as a variable.
fn find_line_of_option(option: &str, service: &StackService, stack: &Stack) -> Option<u32> {
    let flag = format!("--{option}");
    let variable = format!("traefik_{}", option.replace('.', "_"));

    let lines = (1..).zip(stack.text.0.lines());
    for (number, text) in lines.skip(service.name.line as usize) {
        let without_comment = text
            .split('#')
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase();
        if without_comment.contains(&flag) || without_comment.contains(&variable) {
            return Some(number);
        }
    }
    None
}
