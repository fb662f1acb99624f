use super::{compose, files, line, subject};
use swarm_model::apps::single_server::is_single_server;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A database has several tasks that share nothing.
    ///
    /// ## Why it matters
    /// `replicas: 3` starts three servers that know nothing of each other. Each has its own data, and the VIP leads each connection to
    /// another one: rows seem to appear and vanish. Where the tasks share one folder, the servers damage each other's files.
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
    for service in compose(stack)?
        .services
        .iter()
        .filter(|service| !service.global && service.replicas.value > 1)
    {
        let image = service
            .image
            .as_ref()
            .map_or("", |image| image.value.as_str());
        let env = service
            .env
            .iter()
            .flat_map(|(name, value)| [name.as_str(), value.value.as_str()]);
        let mounts = service
            .mounts
            .iter()
            .flat_map(|mount| [mount.value.source.as_str(), mount.value.target.as_str()]);
        let words = service
            .command
            .iter()
            .chain(service.hostname.iter().map(|it| &it.value));
        if service.mounts.is_empty()
            || !is_single_server(image, env.chain(mounts).chain(words.map(String::as_str)))
        {
            continue;
        }
        let (name, replicas) = (&service.name.value, service.replicas.value);
        let summary = format!(
            "{name} runs {replicas} independent servers ({image}), so each connection may reach a different database"
        );
        let at = if service.replicas.line == 0 {
            service.name.line
        } else {
            service.replicas.line
        };
        out.report(subject(service), summary, line(stack, at))
            .remedy(edit!("stack/one-task", &files(stack), name));
    }
    Ok(())
}
