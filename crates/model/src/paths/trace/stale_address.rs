//! Detects a client that resolved a name only once, and keeps connecting to an address that the service no longer has.
//!
//! An overlay address is *vacant* if no task, container or VIP has it.

use super::{MAX_LINE_AGE, PathFailure, Trace};
use crate::CheckContext;
use crate::paths::Server;
use crate::paths::target::known_networks;
use crate::tasks::task_slots::seconds_since;
use std::net::IpAddr;
use swarm_facts::connection::{Dependency, Error, Origin, Proxy};
use swarm_facts::service::Service;
use swarm_facts::{SignedDuration, Timestamp};

/// After this long, every node knows a new task.
const PROPAGATION_GRACE: SignedDuration = SignedDuration::from_secs(3);

/// How long a client that does resolve names again usually keeps an answer.
const MAX_DNS_CACHE_AGE: SignedDuration = SignedDuration::from_secs(35);

impl<'a> Trace<'a, '_> {
    /// Detects that the name leads to the server, while the client still logs errors about a vacant address.
    pub(super) fn find_stale_address(
        &self,
        server: &Server<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<PathFailure<'a>> {
        let service = server.service?;
        let addr = self
            .failure()?
            .address()
            .filter(|addr| self.is_vacant(*addr, ctx))?;
        self.still_fails(server, ctx)?
            .then_some(PathFailure::Gone(service, addr))
    }

    /// An address that the client may hold on to, if no network was seen that could show whether it is vacant.
    pub(crate) fn find_doubtful_address(&self, ctx: &CheckContext<'a>) -> Option<IpAddr> {
        let server = self.server.as_ref()?;
        let addr = self.failure()?.address()?;
        let is_doubtful = self.still_fails(server, ctx)?
            && known_networks(ctx).next().is_none()
            && Server::behind(&addr.to_string(), self.workload, ctx).is_none()
            && self.still_uses_address(addr, server.service?, ctx);
        is_doubtful.then_some(addr)
    }

    /// Whether the client still logs errors, although the server's tasks have been running for a while. `None` without a dated error.
    fn still_fails(&self, server: &Server<'a>, ctx: &CheckContext<'a>) -> Option<bool> {
        let failure = self.failure()?;
        let failure_age = seconds_since(Some(failure.at?), ctx);

        // During an update any client may meet a task that has just ended, so only a later failure counts.
        let is_after_update = server.instances.iter().all(|task| {
            task.age
                .is_some_and(|age| age - failure_age >= PROPAGATION_GRACE.as_secs())
        });
        // nginx keeps an address for good, so repeated failures count however old they are.
        let is_nginx = matches!(
            self.dependency.origin,
            Origin::File {
                proxy: Some(Proxy::Nginx),
                ..
            }
        );
        let is_repeated = failure.earlier > 0;
        let is_current = failure_age <= MAX_LINE_AGE.as_secs() || (is_nginx && is_repeated);

        Some(is_after_update && is_current)
    }

    /// Whether the client really holds on to the address. A failure alone does not show that, because any client may fail
    /// while the task with that address still runs, or just as it ends.
    ///
    /// A client is cleared if it is known to resolve names again, or has succeeded since. Otherwise its failure must have come long
    /// enough after the task ended.
    pub(super) fn still_uses_address(
        &self,
        addr: IpAddr,
        service: &Service,
        ctx: &CheckContext<'a>,
    ) -> bool {
        let failed_at = self.failure().and_then(|failure| failure.at);
        let settings: Vec<&Dependency> = self
            .workload
            .dependencies
            .iter()
            .filter(|other| service.is_called(other.host.trim_start_matches("tasks.")))
            .collect();
        if settings
            .iter()
            .any(|setting| resolves_again(setting, failed_at))
        {
            return false;
        }

        // Without the time of a failure, nothing below can clear the client.
        let Some(failed_at) = failed_at else {
            return true;
        };
        if self.has_recovered_since(failed_at) {
            return false;
        }

        let former_tasks = ctx
            .tasks_of(service)
            .filter(|task| task.addresses.contains(&addr));
        let Some(task_ended_at) = former_tasks.filter_map(|task| task.since).max() else {
            // It is unknown when the address became vacant. A vacant address does not answer, so a refusal came from a task that
            // still had it, and clears the client.
            return self
                .failure()
                .is_some_and(|failure| failure.error != Error::Refused);
        };

        // nginx's resolver keeps an answer only for a while, and so may a client whose errors have stopped. For these, a failure counts
        // only if it came after such a cache would have expired.
        let may_cache_briefly = settings.into_iter().any(uses_nginx_resolver)
            || ctx.age_of(Some(failed_at)) > MAX_LINE_AGE;
        let grace = if may_cache_briefly {
            MAX_DNS_CACHE_AGE
        } else {
            PROPAGATION_GRACE
        };
        failed_at.duration_since(task_ended_at) >= grace
    }

    /// Whether the client's access log shows a later success, which is a status below 400, for each route that failed.
    fn has_recovered_since(&self, failed_at: Timestamp) -> bool {
        let Some((container, _)) = self.workload.log_source else {
            return false;
        };

        let failed_routes: Vec<_> = container
            .requests
            .iter()
            .filter(|route| route.failed > 0)
            .collect();
        let is_later = |time: Timestamp| {
            time.duration_since(failed_at).as_secs() > PROPAGATION_GRACE.as_secs()
        };
        !failed_routes.is_empty()
            && failed_routes
                .iter()
                .all(|route| route.status < 400 && route.at.is_some_and(is_later))
    }

    /// Whether the address is in an overlay of the client, and no endpoint or VIP has it.
    pub(super) fn is_vacant(&self, addr: IpAddr, ctx: &CheckContext<'a>) -> bool {
        let client_networks = self.workload.networks();
        let has_no_record = known_networks(ctx)
            .filter(|network| {
                client_networks.contains(&network.id.as_str()) && network.subnet_of(addr).is_some()
            })
            .filter_map(|network| network.records.as_ref())
            .any(|records| records.iter().all(|record| record.addr != addr));

        has_no_record && Server::behind(&addr.to_string(), self.workload, ctx).is_none()
    }

    /// Finds the service that used to have the address.
    pub(super) fn find_former_owner(
        &self,
        addr: IpAddr,
        ctx: &CheckContext<'a>,
    ) -> Option<&'a Service> {
        // A socket that was opened while the task ended waits for its timeout, and says nothing about the next connection.
        if self.dependency.origin == Origin::Socket && self.was_just_vacated(addr, ctx) {
            return None;
        }

        self.neighbours(ctx)
            .find(|service| {
                ctx.tasks_of(service)
                    .any(|task| task.addresses.contains(&addr))
            })
            .or_else(|| self.guess_owner_by_port(addr, ctx))
    }

    fn was_just_vacated(&self, addr: IpAddr, ctx: &CheckContext<'a>) -> bool {
        self.neighbours(ctx)
            .flat_map(|service| ctx.tasks_of(service))
            .any(|task| task.addresses.contains(&addr) && ctx.age_of(task.since) <= MAX_LINE_AGE)
    }

    /// If no listed task had the address, assumes the service that the client's settings name with the same port.
    fn guess_owner_by_port(&self, addr: IpAddr, ctx: &CheckContext<'a>) -> Option<&'a Service> {
        let client = self.workload;
        let others = client
            .dependencies
            .iter()
            .filter(|other| other.host != self.dependency.host);
        let service = others
            .clone()
            .filter(|other| other.port == self.dependency.port)
            .find_map(|other| Server::behind(&other.host, client, ctx)?.service)?;

        // The address is no leftover if a setting names it, or if one of the client's names still resolves to it.
        let is_still_resolved = others
            .filter_map(|other| other.probe.as_ref()?.resolved.as_ref().ok())
            .any(|addresses| addresses.contains(&addr));
        let is_stale = self.is_only_observed() && self.is_vacant(addr, ctx) && !is_still_resolved;
        is_stale.then_some(service)
    }
}

/// Caddy and Traefik resolve a name for each connection. Any other client shows that it does so by a later failed lookup.
fn resolves_again(setting: &Dependency, failed_at: Option<Timestamp>) -> bool {
    matches!(
        setting.origin,
        Origin::File {
            proxy: Some(Proxy::Caddy | Proxy::Traefik),
            ..
        }
    ) || setting
        .failure
        .as_ref()
        .is_some_and(|later| later.error == Error::Unresolved && later.at > failed_at)
}

/// A separate line for the port means that the host is in a variable, which nginx looks up with its `resolver`.
fn uses_nginx_resolver(setting: &Dependency) -> bool {
    matches!(
        setting.origin,
        Origin::File {
            proxy: Some(Proxy::Nginx),
            port_line: Some(_),
            ..
        }
    )
}
