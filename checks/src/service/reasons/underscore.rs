//! Which client calls a server by a name with an underscore, which is no valid host name.

use super::Reason;
use swarm_facts::service::Service;
use swarm_model::CheckContext;
use swarm_model::paths::{Trace, client_services, readdress};

pub(super) fn reason<'a>(server: &'a Service, ctx: &CheckContext<'a>) -> Option<Reason> {
    client_services(ctx, |_, _| ())
        .iter()
        .find_map(|client_service| {
            let named = client_service.dependencies.iter().filter(|dependency| {
                dependency.host.contains('_') && server.is_called(&dependency.host)
            });
            let trace = named.map(|it| Trace::of(client_service, it, ctx)).next()?;
            let network = trace.server.as_ref()?.network?;
            let alias = server
                .aliases()
                .find(|alias| !alias.contains('_') && server.goes_by(alias, network))?;
            Some(Reason {
                clause: format!("{} calls it {}", client_service.name, trace.dependency.host),
                remedy: readdress(&trace, alias, trace.dependency.port, ctx),
            })
        })
}
