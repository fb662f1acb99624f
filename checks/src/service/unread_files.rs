//! Leaves a check open for the services whose files could not be read.

use swarm_facts::connection::Client;
use swarm_facts::{Gap, GapReason, Sourced};
use swarm_model::{CheckContext, Findings, Subject};

/// For all tasks of one node.
pub(super) fn of_node(clients: &Sourced<Vec<Client>>, out: &mut Findings<'_>) {
    note(clients, &|service| !service.is_empty(), out);
}

/// For the tasks of one service on all examined nodes.
pub(super) fn of_service(name: &str, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    for clients in ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.clients.get().ok())
    {
        note(clients, &|service| service == name, out);
    }
}

fn note(clients: &Sourced<Vec<Client>>, is_judged: &dyn Fn(&str) -> bool, out: &mut Findings<'_>) {
    for client in clients.iter().filter(|client| is_judged(&client.service)) {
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
