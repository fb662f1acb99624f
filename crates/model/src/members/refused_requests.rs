//! API requests that the engine refused, as its log records them.

use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{SignedDuration, Sourced, Timestamp};

/// A request that the engine refused.
pub struct RefusedRequest<'a> {
    pub line: &'a Line,
    pub at: Timestamp,
    /// The request without the API version, such as `POST /swarm/join`.
    pub request: String,
    /// Why it was refused, in the engine's words.
    pub reason: &'a str,
}

/// The refused requests, oldest first. Engines log only answers of status 500 and above.
pub fn refused_requests(log: &Sourced<Log>) -> impl DoubleEndedIterator<Item = RefusedRequest<'_>> {
    log.lines
        .iter()
        .filter(|line| line.program == Program::Engine)
        .filter_map(|line| {
            let (request, reason) = request_and_reason(line)?;
            Some(RefusedRequest {
                line,
                at: line.at?,
                request,
                reason,
            })
        })
}

/// The request that a line reports as refused, without the API version, and the reason.
///
/// Engines up to 29.2 write `Handler for POST /v1.41/swarm/join returned error: <reason>`. 29.4 and later write the route, such
/// as `/services/{id}/update`, and have the path and the reason in fields.
pub fn request_and_reason(line: &Line) -> Option<(String, &str)> {
    let (request, rest) = line
        .message
        .strip_prefix("Handler for ")?
        .split_once(" returned error")?;
    let (method, route) = request.split_once(' ')?;

    let field = |name: &str| line.fields.get(name).map(String::as_str);
    let path = field("request-url")
        .and_then(|url| url.split('?').next())
        .unwrap_or(route);
    let inline = rest.strip_prefix(": ").filter(|reason| !reason.is_empty());
    let reason = inline
        .or_else(|| field("error"))
        .or_else(|| field("error-response"))?;
    Some((without_version(method, path), reason))
}

/// Turns `POST` and `/v1.41/swarm/join` into `POST /swarm/join`. The test for a digit keeps `/volumes/create` whole.
fn without_version(method: &str, path: &str) -> String {
    let rest = path
        .strip_prefix("/v")
        .and_then(|path| path.split_once('/'));
    match rest {
        Some((version, rest)) if version.starts_with(|c: char| c.is_ascii_digit()) => {
            format!("{method} /{rest}")
        }
        _ => format!("{method} {path}"),
    }
}

/// Whether `at` is at most `max_age` before `now`, counted in whole seconds.
pub fn is_no_older(at: Timestamp, now: Timestamp, max_age: SignedDuration) -> bool {
    now.duration_since(at).as_secs() <= max_age.as_secs()
}
