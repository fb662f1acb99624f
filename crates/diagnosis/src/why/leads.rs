//! Where to look next when an answer has no cause.

use super::AnswerBuilder;
use swarm_catalogue::claim::Writer;
use swarm_checks::service::serving::{describe_gauge, servers};
use swarm_model::tasks::exit_output::{explained, last_error};
use swarm_model::tasks::last_update::edits;
use swarm_model::tasks::usage::usage_of;

const MAX_LEADS: usize = 3;

impl AnswerBuilder<'_, '_> {
    /// What the catalogue knows about a line of a service, as further sentences.
    fn meaning_of(&self, line: &String, service: &str) -> String {
        let known = explained(std::slice::from_ref(line), Writer::Running, self.ctx.errors);
        let Some(known) = known.filter(|known| !known.error.row.ambiguous) else {
            return String::new();
        };
        let error = known.error.with("service", service);
        format!(". This means that {}. To fix it, {}", error.cause(), error.remedy())
    }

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
            leads.extend(
                error.map(|error| format!("{name} has logged: {error}{}", self.meaning_of(&error, name))),
            );
        }
        leads.truncate(MAX_LEADS);
        (self.answer.suspect, self.answer.leads) = (Some(name.to_owned()), leads);
    }
}
