//! Keeps a check from passing if facts that it needs could not be read.

use swarm_facts::connection::Client;
use swarm_facts::{Gap, GapReason, Sourced};
use swarm_model::{CheckContext, CheckResult, Findings, Subject};

/// A worker has neither the services nor the tasks, which is fine. Only a failure to read them is a gap.
pub(super) fn ensure_manager_lists_were_read(ctx: &CheckContext<'_>) -> CheckResult {
    let gaps = [
        ctx.snapshot.services.get().err(),
        ctx.snapshot.tasks.get().err(),
    ];
    match gaps
        .into_iter()
        .flatten()
        .find(|gap| gap.why.is_inconclusive())
    {
        Some(gap) => Err(gap),
        None => Ok(()),
    }
}

/// Records a gap for each task of one node whose files could not be read.
pub(super) fn record_unread_files_on_node(clients: &Sourced<Vec<Client>>, out: &mut Findings<'_>) {
    // A container without a service is not a task.
    record_unread_files(clients, &|service| !service.is_empty(), out);
}

/// Records a gap for each examined task of one service whose files could not be read.
pub(super) fn record_unread_files_of_service(
    name: &str,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    for clients in ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.clients.get().ok())
    {
        record_unread_files(clients, &|service| service == name, out);
    }
}

fn record_unread_files(
    clients: &Sourced<Vec<Client>>,
    is_relevant: &dyn Fn(&str) -> bool,
    out: &mut Findings<'_>,
) {
    for client in clients.iter().filter(|client| is_relevant(&client.service)) {
        // `unseen` says why the container could not be examined at all, and `unread_inside` why some files or sockets were not read.
        let why = client.unseen.as_ref().or(client.unread_inside.as_ref());
        if let Some(why) = why.cloned().filter(GapReason::is_inconclusive) {
            out.inconclusive(
                Subject::Service(client.service.clone()),
                Gap {
                    source: clients.source.clone(),
                    why,
                },
            );
        }
    }
}
