use super::{file_and_line, parsed_compose, quote_stack_line, surroundings};
use swarm_facts::stack::Kind;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// A config of the stack exists already with other content.
    ///
    /// ## Why it matters
    /// The content of a config cannot be changed. When the file of a config changed and its name did not, the managers
    /// refuse the deployment with "only updates to Labels are allowed", and part of the stack is updated.
    ///
    /// ## How to fix it
    /// Give the config a new name for each content, such as `name: app_conf_v2`, and remove the old one later.
    ///
    /// ## When it is wrong
    /// The old config is removed before the deployment. Secrets have the same limit, but their content cannot be read.
    ///
    /// Source: swarmkit `manager/controlapi/config.go`, `UpdateConfig`; docker/cli `cli/command/stack/swarm/deploy_composefile.go`.
    "stack/config-changed": Error, "a config of the stack exists with other content";
    healthy "every existing config of the stack has the content of its file";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let known = surroundings(stack)?;

    let configs = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Config && !resource.external);
    for config in configs {
        // Without an explicit `name` or the name of the stack, the config's name in the swarm is unknown.
        let Some(name) = config.name_in(stack.deployed_name()) else {
            continue;
        };
        let Some(file) = config.file.as_ref() else {
            continue;
        };
        if !known.changed_configs.contains(&name) {
            continue;
        }

        let summary = format!(
            "{} differs from the deployed config {name}, and a config cannot be changed",
            file.value
        );
        let version = name
            .rsplit_once("_v")
            .and_then(|(_, number)| number.parse::<u32>().ok());
        let next = format!(
            "{}_v{}",
            config.key.value,
            version.unwrap_or(1).saturating_add(1)
        );
        out.report(
            Subject::Cluster,
            summary,
            quote_stack_line(stack, file.line),
        )
        .with(Evidence::value(
            stack.surroundings.get()?,
            format!("{name}: its content differs from {}", file.value),
        ))
        .remedy(edit!(
            "stack/rename-config",
            &file_and_line(stack, config.key.line),
            key = config.key.value,
            next
        ));
    }
    Ok(())
}
