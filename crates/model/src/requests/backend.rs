//! Compares the answer of a proxy with those of its backends.

use super::Visit;
use crate::CheckContext;
use crate::paths::{ClientService, Server, Trace};
use swarm_facts::connection::request::{Backend, Exchange, Reply};

/// The backend whose failure accounts for the answer of the proxy.
pub struct FailedBackend<'a> {
    pub backend: &'a Backend,
    /// The workload behind it, or else its host.
    pub name: &'a str,
    /// Its own answer; `None` if it was not asked.
    pub answer: Option<&'a Exchange>,
}

impl<'a> Visit<'a> {
    pub fn failed_backend(
        &self,
        proxy: &ClientService<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<FailedBackend<'a>> {
        let (front, backends) = (&self.sent.request.front, &self.sent.request.backends[..]);
        let failed = |backend: &'a Backend, answer| {
            let traced = || {
                Trace::of(
                    proxy,
                    proxy.dependency(&backend.host, Some(backend.port))?,
                    ctx,
                )
                .server
            };
            let server = Server::behind(&backend.host, proxy, ctx).or_else(traced);
            let name = server.map_or(backend.host.as_str(), |server| server.name);
            FailedBackend {
                backend,
                name,
                answer,
            }
        };
        // Each backend answers 404 for the pages of the others, so that alone singles none out.
        let is_served = backends
            .iter()
            .flat_map(|backend| &backend.tasks)
            .any(Exchange::succeeded);
        if front.reply == Reply::Status(404) && (backends.len() > 1 || is_served) {
            return None;
        }
        for backend in backends {
            if let Some(same) = backend.tasks.iter().find(|task| task.reply == front.reply) {
                return Some(failed(backend, Some(same)));
            }
        }
        // These are what a proxy makes of a backend that it does not reach. Traefik answers 500 if it dies during the request.
        let is_gateway_error = matches!(front.reply, Reply::Status(502..=504) | Reply::Silent);
        if !is_gateway_error && (front.reply != Reply::Status(500) || backends.len() != 1) {
            return None;
        }
        let mut candidates = Vec::new();
        for backend in backends {
            // A backend that speaks FastCGI or gRPC closes the connection, too, so that singles out none among several.
            let answer = backend.tasks.iter().find(|task| {
                matches!(
                    task.reply,
                    Reply::Refused | Reply::Unreachable | Reply::Silent | Reply::Cut(_)
                ) || task.reply == Reply::NotHttp && backends.len() == 1
            });
            let trace = proxy
                .dependency(&backend.host, Some(backend.port))
                .map(|known| Trace::of(proxy, known, ctx));
            let is_broken = trace.as_ref().is_some_and(|trace| trace.fault.is_some());
            let is_logged = trace.is_some_and(|trace| trace.dependency.failure.is_some());
            let is_unasked = backend.tasks.is_empty()
                && (is_logged || backends.len() == 1 && !self.sent.request.is_held_back);
            if answer.is_some() || is_broken || is_unasked {
                candidates.push(((is_logged, is_broken), failed(backend, answer)));
            }
        }
        candidates
            .into_iter()
            .max_by_key(|(rank, _)| *rank)
            .map(|(_, failed)| failed)
    }
}
