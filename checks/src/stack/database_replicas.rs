use super::{as_pairs, image_of, parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_facts::stack::StackService;
use swarm_model::apps::single_server::is_single_server;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A database has several tasks that share nothing.
    ///
    /// ## Why it matters
    /// `replicas: 3` starts three servers that know nothing of each other. Each has its own data, and the VIP sends each connection to
    /// a different one, so rows seem to appear and vanish. If the tasks share one folder, the servers damage each other's files.
    ///
    /// ## How to fix it
    /// Run one task. For more than one use the replication of the database, with one service or slot for each member.
    ///
    /// ## When it is wrong
    /// An image or a file configures the replication.
    ///
    /// Source: Docker docs, "Deploy services to a swarm"; the manuals of the databases on replication.
    "stack/database-replicas": Error, "several tasks of a database share nothing";
    healthy "every database has one task, or replicates its data";
    needs Stack;
    explains Data;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in parsed_compose(stack)?
        .services
        .iter()
        .filter(|service| !service.global && service.replicas.value > 1)
    {
        // Only a database that keeps its data in a mount is reported.
        if service.mounts.is_empty() || !is_unreplicated_database(service) {
            continue;
        }

        let image = image_of(service);
        let name = &service.name.value;
        let replicas = service.replicas.value;
        let summary = format!(
            "{name} runs {replicas} independent servers ({image}), so each connection may reach a different database"
        );
        // Line 0 means that the line of `replicas` is unknown.
        let line_number = if service.replicas.line == 0 {
            service.name.line
        } else {
            service.replicas.line
        };
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, line_number),
        )
        .remedy(edit!("stack/one-task", &stack_file_names(stack), name));
    }
    Ok(())
}

/// Whether the image is a known database, and no variable, mount, argument or hostname mentions replication.
fn is_unreplicated_database(service: &StackService) -> bool {
    let env = as_pairs(&service.env).flat_map(|(name, value)| [name, value]);
    let mounts = service
        .mounts
        .iter()
        .flat_map(|mount| [mount.value.source.as_str(), mount.value.target.as_str()]);
    let hostname = service.hostname.as_ref().map(|hostname| &hostname.value);
    let words = service.command.iter().chain(hostname).map(String::as_str);

    is_single_server(image_of(service), env.chain(mounts).chain(words))
}
