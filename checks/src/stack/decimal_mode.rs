use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// The mode of a secret or config is a decimal number.
    ///
    /// ## Why it matters
    /// Without a leading zero, YAML reads 400 as a decimal number. That is mode 0620, which lets the group write to the
    /// file. Programs that check the permissions of a key, such as MongoDB and ssh, refuse it, and others cannot read it.
    ///
    /// ## How to fix it
    /// Write a leading zero: `mode: 0400`.
    ///
    /// ## When it is wrong
    /// The decimal number may be intended.
    ///
    /// Source: Docker docs, compose file, "configs" (long syntax); moby/swarmkit#3190.
    "stack/decimal-mode": Warning, "the mode of a secret or config is a decimal number";
    healthy "every mode of the stack file is an octal number";
    needs Stack;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some(mode) = service.decimal_modes.first() else {
            continue;
        };

        let name = &service.name.value;
        let summary = format!(
            "{name} mounts a secret or config with mode: {0}, which is decimal and means 0{0:o}",
            mode.value
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, mode.line),
        )
        .remedy(edit!(
            "stack/octal-mode",
            &file_and_line(stack, mode.line),
            name,
            mode = mode.value
        ));
    }
    Ok(())
}
