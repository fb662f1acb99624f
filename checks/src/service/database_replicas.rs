use swarm_facts::service::Service;
use swarm_model::apps::single_server::is_single_server;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// A database has several tasks that share nothing.
    ///
    /// ## Why it matters
    /// Each task is a server with its own data, and the VIP sends each connection to a different one, so rows seem to appear and
    /// vanish. If the tasks share one folder, the servers damage each other's files.
    ///
    /// ## How to fix it
    /// Find the task that has the data to keep, and run only that one. For more servers use the replication of the database.
    ///
    /// ## When it is wrong
    /// An image or a file configures the replication.
    ///
    /// Source: Docker docs, "Deploy services to a swarm"; the manuals of the databases on replication.
    "service/database-replicas": Error, "several tasks of a database share nothing";
    healthy "every database has one task, or replicates its data";
    needs Services;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter() {
        let Some(replicas) = service.replicas.filter(|replicas| *replicas > 1) else {
            continue;
        };
        let keeps_data = !service.mounts.is_empty();
        if !keeps_data || !is_unreplicated_database(service) {
            continue;
        }

        let name = &service.name;
        let summary = format!(
            "{name} runs {replicas} independent database servers, so each connection reaches a different one"
        );
        let shown = format!(
            "{name}: {} with {replicas} replicas and no setting for replication",
            service.image
        );
        out.report(
            Subject::Service(name.clone()),
            summary,
            Evidence::value(services, shown),
        )
        .remedy(remedy!(
            "service/run-one-database",
            Target::AnyManager,
            name
        ));
    }
    Ok(())
}

/// Whether the image is that of a database, and no variable, mount, argument or hostname points to replication.
fn is_unreplicated_database(service: &Service) -> bool {
    let env = service
        .env
        .iter()
        .flat_map(|(name, value)| [name.as_str(), value.as_str()]);
    let mounts = service
        .mounts
        .iter()
        .flat_map(|mount| [mount.source.as_str(), mount.target.as_str()]);
    let words = service
        .command
        .iter()
        .chain(&service.args)
        .chain(&service.hostname)
        .map(String::as_str);

    is_single_server(&service.image, env.chain(mounts).chain(words))
}
