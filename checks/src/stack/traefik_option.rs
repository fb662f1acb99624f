use super::{compose, files, line, subject};
use swarm_model::apps::traefik::wrong_option;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// Traefik has an option with which it does not start, or finds no service.
    ///
    /// ## Why it matters
    /// Version 3 has a provider of its own for swarms, `providers.swarm`, and exits where `providers.docker.swarmMode` or another
    /// removed option is set; version 2 exits where it does not know an option. An endpoint on 127.0.0.1 is the container of
    /// Traefik itself, and port 2377 is that of the managers.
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
    for service in &compose(stack)?.services {
        let image = service
            .image
            .as_ref()
            .map_or("", |image| image.value.as_str());
        // `stack/variable-unset` reports a tag that has become empty, and without it the version is unknown.
        if image.ends_with(':') {
            continue;
        }
        let env = service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.value.as_str()));
        let Some(wrong) = wrong_option(image, service.command.iter(), env) else {
            continue;
        };
        let name = &service.name.value;
        let summary = format!("{name} ({image}) has {}, {}", wrong.name, wrong.effect);
        let option = wrong.name.split('=').next().unwrap_or_default();
        let own_lines = (1..)
            .zip(stack.text.0.lines())
            .skip(service.name.line as usize);
        let mut settings = own_lines.map(|(number, text)| {
            (
                number,
                text.split('#')
                    .next()
                    .unwrap_or_default()
                    .to_ascii_lowercase(),
            )
        });
        let spellings = [
            format!("--{option}"),
            format!("traefik_{}", option.replace('.', "_")),
        ];
        let at = settings
            .find(|(_, text)| spellings.iter().any(|spelling| text.contains(spelling)))
            .map(|(number, _)| number);
        let finding = out.report(
            subject(service),
            summary,
            line(stack, at.unwrap_or(service.name.line)),
        );
        if !wrong.certain {
            finding.confidence(Confidence::Medium);
        }
        finding.remedy(edit!(
            "stack/correct-traefik-option",
            &files(stack),
            option,
            name,
            edit = wrong.fix
        ));
    }
    Ok(())
}
