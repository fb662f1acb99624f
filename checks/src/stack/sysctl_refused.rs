use super::{file_and_line, is_on_host_network, parsed_compose, quote_stack_line, subject_of};
use swarm_catalogue::programs::{PROGRAMS, contains_word};
use swarm_facts::stack::{Compose, StackService};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A service sets a kernel setting that belongs to the node.
    ///
    /// ## Why it matters
    /// Only settings that the kernel keeps for each container can be set under `sysctls`: those of `net.`, of `fs.mqueue.`, and the
    /// ones of shared memory, semaphores and messages. For others, such as `vm.max_map_count` or `vm.overcommit_memory`, every node
    /// rejects the tasks: `sysctl "vm.max_map_count" is not in a separate kernel namespace`. On the network `host` the settings of
    /// `net.` belong to the node as well.
    ///
    /// ## How to fix it
    /// Remove the setting from the service, and set it on each node that may run it.
    ///
    /// ## When it is wrong
    /// The nodes use a runtime other than runc.
    ///
    /// Source: runc `libcontainer/configs/validate/validator.go`; moby#36640.
    "stack/sysctl-refused": Error, "a service sets a kernel setting of the node";
    healthy "every kernel setting of the stack can be set for a container";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    for service in &compose.services {
        let refused: Vec<_> = service
            .sysctls
            .iter()
            .filter(|key| belongs_to_node(&key.value, service, compose))
            .collect();
        let Some(first) = refused.first() else {
            continue;
        };

        let name = &service.name.value;
        let keys = joined(refused.iter().map(|key| key.value.as_str()));
        let summary = format!(
            "every node rejects the tasks of {name}: {keys} can be set only on the node, not in a container"
        );
        let finding = out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, first.line),
        );
        finding.with_all(
            refused
                .iter()
                .skip(1)
                .map(|key| quote_stack_line(stack, key.line)),
        );
        finding.remedy(edit!(
            "stack/sysctl-on-nodes",
            &file_and_line(stack, first.line),
            keys,
            name
        ));
    }
    Ok(())
}

/// Whether the kernel keeps the setting for the whole node. A container has its own `net.*` settings unless it is on the
/// host network, and always its own `fs.mqueue.*` and `container_sysctls`.
fn belongs_to_node(key: &str, service: &StackService, compose: &Compose) -> bool {
    if key.starts_with("net.") {
        return is_on_host_network(service, compose);
    }
    !key.starts_with("fs.mqueue.") && !contains_word(&PROGRAMS.container_sysctls, key)
}
