//! Where to look next when an answer has no cause.

use super::AnswerBuilder;
use swarm_checks::service::serving::{describe_gauge, servers};
use swarm_model::tasks::exit_output::last_error;
use swarm_model::tasks::last_update::edits;
use swarm_model::tasks::usage::usage_of;

const MAX_LEADS: usize = 3;

impl AnswerBuilder<'_, '_> {
    /// Notes a service as the suspect, with what is unusual about it and about those that it connects to.
    pub(super) fn suspect(&mut self, name: &str) {
        let Some(first) = self.caller(name) else { return };
        let behind = servers(first, self.ctx).into_iter().filter_map(|server| self.caller(server.name));
        let mut leads = Vec::new();
        for caller in std::iter::once(first).chain(behind) {
            let name = caller.name;
            let mut gauges = usage_of(name, self.ctx).flat_map(|(_, usage)| &usage.gauges);
            leads.extend(
                gauges
                    .find(|gauge| gauge.was_reached())
                    .map(|gauge| format!("{name} has hit a limit: {}", describe_gauge(gauge))),
            );
            let updated = caller.service.filter(|service| service.was_just_updated(self.ctx.snapshot.taken));
            leads.extend(updated.and_then(|service| {
                Some(format!("the last update of {name} {}", edits(service, self.ctx).first()?))
            }));
            let error = caller
                .read
                .and_then(|(client, _)| last_error(&client.repeated).or_else(|| last_error(&client.errors)));
            leads.extend(error.map(|error| format!("{name} has logged: {error}")));
        }
        leads.truncate(MAX_LEADS);
        (self.answer.suspect, self.answer.leads) = (Some(name.to_owned()), leads);
    }
}
