//! Whether a proxy may have answered a failed request by itself.
//!
//! Repeating such a request at a backend would bypass the proxy's access rules, so when in doubt, the answer is yes.

use super::Proxy;
use super::nginx::directives_on_route;
use super::proxy::statements;
use super::request::{Reply, Routed, Url};
use super::router::Router;
use crate::cluster::service::Service;

/// Parts of the directives that leave the decision to a script, a file or another server. If that fails, any status may result.
const DELEGATING: [&str; 8] = [
    "auth_request",
    "auth_basic",
    "forward_auth",
    "forwardauth",
    "_by_lua",
    "lua.",
    "spoe",
    "plugin",
];
/// The middlewares of Traefik that never answer with an error.
pub(super) const PASSING_MIDDLEWARES: [&str; 9] = [
    "addprefix",
    "compress",
    "headers",
    "redirectregex",
    "redirectscheme",
    "replacepath",
    "retry",
    "stripprefix",
    "stripprefixregex",
];
/// The body of Traefik's own 404.
const TRAEFIK_NOT_FOUND: &str = "404 page not found\n";

/// A request that failed at a proxy.
#[derive(Clone, Copy)]
pub struct Failed<'a> {
    /// Its URL, with the port inside the container.
    pub url: &'a Url,
    pub reply: Reply,
    /// The length that the answer gave for its body.
    pub length: Option<u64>,
}

impl Failed<'_> {
    /// Whether a proxy with these configuration files may have produced the reply itself.
    pub fn may_be_refused_by(&self, proxy: Proxy, files: &[(String, String)]) -> bool {
        // Prometheus's files are read only for its targets. It forwards no requests, so they have no rule that refuses one.
        let has_proxy_rules = !files.is_empty() && proxy != Proxy::Prometheus;
        if !has_proxy_rules {
            return false;
        }

        // If the request's route through nginx is known, only the directives on that route matter.
        if proxy == Proxy::Nginx
            && let Some((routed, directives)) = directives_on_route(files, self.url)
        {
            return routed != Routed::Forwarded
                || directives
                    .iter()
                    .any(|words| self.may_result_from(proxy, words));
        }

        // The route is unknown, so any directive may apply.
        let mut directives = files.iter().flat_map(|(_, text)| statements(proxy, text));
        // A proxy answers a request that has no route with a status such as 404, and HAProxy with 503.
        let may_lack_route =
            self.is_client_error() || (proxy == Proxy::Haproxy && self.reply == Reply::Status(503));
        may_lack_route || directives.any(|(_, words)| self.may_result_from(proxy, &words))
    }

    /// Whether a Traefik with these options, service labels and route files may have produced the reply itself.
    pub fn may_be_refused_by_traefik(
        &self,
        options: &[String],
        services: &[Service],
        files: &[(String, String)],
    ) -> bool {
        // Traefik's own 404 is a refusal even if the labels have a router: Traefik may have dropped it, say for a missing login middleware.
        if self.reply == Reply::Status(404) && self.length == Some(TRAEFIK_NOT_FOUND.len() as u64) {
            return true;
        }
        if self.is_forwarded() {
            return false;
        }
        // Middlewares in the static options apply to a whole entry point, whichever router takes the request.
        if options
            .iter()
            .any(|option| option.to_ascii_lowercase().contains("middlewares"))
        {
            return true;
        }

        if let Some(router) = Router::taking(self.url, services) {
            return has_refusing_middleware(router, services);
        }

        // The router is unknown, so consider each one that may match, and the route files. A client error may also mean
        // that no router took the request.
        let mut possible = Router::all(services).filter(|router| router.may_match(self.url));
        self.is_client_error()
            || possible.any(|router| has_refusing_middleware(router, services))
            || self.may_be_refused_by(Proxy::Traefik, files)
    }

    fn is_client_error(&self) -> bool {
        matches!(self.reply, Reply::Status(400..500))
    }

    /// Whether the answer is one that a proxy gives after it has tried a server.
    fn is_forwarded(&self) -> bool {
        matches!(self.reply, Reply::Status(502 | 504) | Reply::Cut(_))
    }

    /// Whether a directive can make the proxy give this answer without asking the backend.
    fn may_result_from(&self, proxy: Proxy, words: &[&str]) -> bool {
        let is_reply_status = |word: &str| {
            word.parse()
                .is_ok_and(|status| self.reply == Reply::Status(status))
        };
        match words {
            [] | [_, "off"] => false,
            // Caddy treats the authentication server like a backend, so even a 502 may stem from that server.
            _ if mentions(words, &DELEGATING) => proxy == Proxy::Caddy || !self.is_forwarded(),
            // Only a status after `=` is the answer, as in `try_files $uri =404`.
            ["error_page" | "try_files", ..] => words
                .iter()
                .filter_map(|word| word.strip_prefix('='))
                .any(is_reply_status),
            // These directives contain numbers that look like a status, but they refuse nothing.
            ["errorfile" | "maxconn" | "proxy_cache_valid", ..] => false,
            ["internal"] | ["deny" | "secure_link" | "ssl_verify_client", ..] => {
                self.is_client_error()
            }
            ["listen", ..] => {
                let expects_other_protocol = mentions(words, &["proxy_protocol"])
                    || (mentions(words, &["ssl"]) && !self.url.tls);
                expects_other_protocol && self.reply == Reply::Status(400)
            }
            // Above its limit, nginx answers 503 or delays the request.
            ["limit_req" | "limit_conn", ..] => {
                matches!(self.reply, Reply::Status(503) | Reply::Silent)
            }
            // Caddy's `error` answers 500 unless it names another status.
            ["error", ..] if self.reply == Reply::Status(500) => true,
            // With these actions, HAProxy stalls or drops a request.
            _ if mentions(words, &["tarpit", "silent-drop"]) && !self.is_forwarded() => true,
            // Any other directive counts if it names the status, as `return 503` does.
            _ => words.iter().copied().any(is_reply_status),
        }
    }
}

fn mentions(words: &[&str], keywords: &[&str]) -> bool {
    let mut words = words.iter().map(|word| word.to_ascii_lowercase());
    words.any(|word| keywords.iter().any(|keyword| word.contains(keyword)))
}

/// Whether one of the router's middlewares may refuse a request.
fn has_refusing_middleware(router: Router<'_>, services: &[Service]) -> bool {
    let Some(middlewares) = router.option("middlewares") else {
        return false;
    };
    middlewares
        .split(',')
        .any(|middleware| !always_passes(middleware, services))
}

/// Whether labels define the middleware, such as `gzip@swarm`, as one of the [`PASSING_MIDDLEWARES`].
///
/// The kind follows the name in a label: it is `compress` in `traefik.http.middlewares.gzip.compress`.
fn always_passes(middleware: &str, services: &[Service]) -> bool {
    let name = middleware.trim().split('@').next().unwrap_or_default();
    let prefix = format!("traefik.http.middlewares.{name}.");

    let mut labels = services.iter().flat_map(|service| service.labels.keys());
    let kind = labels.find_map(|label| label.strip_prefix(&prefix)?.split('.').next());
    kind.is_some_and(|kind| PASSING_MIDDLEWARES.contains(&kind.to_ascii_lowercase().as_str()))
}
