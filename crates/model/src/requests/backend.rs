//! Compares the answer of a proxy with those of its backends.

use super::UrlProbes;
use crate::CheckContext;
use crate::paths::{RunningWorkload, Server, Trace};
use swarm_facts::connection::request::{Backend, Exchange, Reply};

/// The backend whose failure accounts for the answer of the proxy.
pub struct FailedBackend<'a> {
    pub backend: &'a Backend,
    /// The workload behind it, or else its host.
    pub name: &'a str,
    /// Its own answer; `None` if it was not asked.
    pub answer: Option<&'a Exchange>,
}

impl<'a> FailedBackend<'a> {
    fn new(
        backend: &'a Backend,
        answer: Option<&'a Exchange>,
        proxy: &RunningWorkload<'a>,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let server = Server::behind(&backend.host, proxy, ctx)
            .or_else(|| trace_backend(backend, proxy, ctx)?.server);
        let name = server.map_or(backend.host.as_str(), |server| server.name);
        Self {
            backend,
            name,
            answer,
        }
    }
}

impl<'a> UrlProbes<'a> {
    /// Finds the backend that gave the same answer as the proxy or, after a gateway error, the one that the proxy did not reach.
    pub fn failed_backend(
        &self,
        proxy: &RunningWorkload<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<FailedBackend<'a>> {
        let request = self.sent.request;
        let reply = request.front.reply;
        let backends = &request.backends;

        let is_served = backends
            .iter()
            .flat_map(|backend| &backend.tasks)
            .any(Exchange::succeeded);
        // Each backend answers 404 for the pages of the others, so a 404 singles out none of several backends. Nor is the
        // backend to blame if one of its tasks serves the page.
        if reply == Reply::Status(404) && (backends.len() > 1 || is_served) {
            return None;
        }

        // The proxy may just have passed on the answer of a backend.
        for backend in backends {
            if let Some(answer) = backend.tasks.iter().find(|task| task.reply == reply) {
                return Some(FailedBackend::new(backend, Some(answer), proxy, ctx));
            }
        }

        let is_gateway_error = match reply {
            Reply::Status(502..=504) | Reply::Silent => true,
            // Traefik answers 500 if the backend dies during the request.
            Reply::Status(500) => backends.len() == 1,
            _ => false,
        };
        if is_gateway_error {
            self.find_unreached_backend(proxy, ctx)
        } else {
            None
        }
    }

    /// Prefers a backend that the proxy has logged an error about, and then one with a broken path.
    fn find_unreached_backend(
        &self,
        proxy: &RunningWorkload<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<FailedBackend<'a>> {
        let request = self.sent.request;
        let is_only_backend = request.backends.len() == 1;

        let mut candidates = Vec::new();
        for backend in &request.backends {
            let failed_answer = backend.tasks.iter().find(|task| match task.reply {
                Reply::Refused | Reply::Unreachable | Reply::Silent | Reply::Cut(_) => true,
                // A healthy FastCGI or gRPC backend gives no HTTP answer either, so this counts only if there is no other backend.
                Reply::NotHttp => is_only_backend,
                _ => false,
            });
            let trace = trace_backend(backend, proxy, ctx);
            let is_broken = trace.as_ref().is_some_and(|trace| trace.fault.is_some());
            let is_logged = trace.is_some_and(|trace| trace.dependency.failure.is_some());
            // A backend that was not asked is blamed if the proxy's log names it. So is the only backend, unless the proxy may have
            // refused the request itself.
            let proxy_may_have_refused = request.is_held_back;
            let is_suspect = is_logged || (is_only_backend && !proxy_may_have_refused);
            let was_asked = !backend.tasks.is_empty();
            let is_untested_suspect = is_suspect && !was_asked;

            if failed_answer.is_some() || is_broken || is_untested_suspect {
                let rank = (is_logged, is_broken);
                candidates.push((rank, FailedBackend::new(backend, failed_answer, proxy, ctx)));
            }
        }

        let (_, best) = candidates.into_iter().max_by_key(|(rank, _)| *rank)?;
        Some(best)
    }
}

fn trace_backend<'a, 't>(
    backend: &Backend,
    proxy: &'t RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Trace<'a, 't>> {
    let dependency = proxy.dependency(&backend.host, Some(backend.port))?;
    Some(Trace::of(proxy, dependency, ctx))
}
