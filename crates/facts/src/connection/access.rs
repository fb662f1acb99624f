//! Requests in an access log: the common format of nginx, Traefik and most servers, that of HAProxy, and JSON.

use super::Line;
use crate::Timestamp;
use jiff::SignedDuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::IpAddr;

/// The age up to which a request counts.
const MAX_REQUEST_AGE: SignedDuration = SignedDuration::from_mins(2);
/// From how many seconds a request is slow.
const SLOW: f64 = 2.0;
/// How soon after a success a failure counts as a lapse.
const MAX_LAPSE_DELAY: SignedDuration = SignedDuration::from_secs(3);
/// What nginx and Traefik log when the client has stopped waiting.
const ABANDONED: u16 = 499;
/// The most routes that are kept.
const MAX_ROUTES: usize = 12;

/// The recent requests whose paths begin alike.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Requests {
    /// The first two parts of their path, as far as those are plain words.
    pub route: String,
    /// The task that the proxy sent the last one to, where it logs that.
    pub upstream: Option<IpAddr>,
    /// How many there are.
    pub total: u32,
    /// How many got 500, 502, 503 or 504.
    pub failed: u32,
    /// How many others took 2 s or more, or were given up by their client.
    pub slow: u32,
    /// How many in a row were either, up to the last one.
    pub streak: u32,
    /// The status of the last one.
    pub status: u16,
    /// When that was logged.
    pub at: Option<Timestamp>,
    /// When the last failure was, if a request had succeeded just before it. An outage that lasts has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lapsed: Option<Timestamp>,
}

#[derive(Debug, PartialEq)]
struct Logged {
    route: String,
    /// The host or the router, which tells sites apart and is not kept.
    site: String,
    status: u16,
    seconds: Option<f64>,
    upstream: Option<IpAddr>,
}

/// The status, if the line is one of an access log.
pub fn status(line: &str) -> Option<u16> {
    Some(logged(line)?.status)
}

/// Counts the recent requests by route, without those of the doctor.
pub fn requests<'a>(lines: impl Iterator<Item = Line<'a>>, now: Timestamp) -> Vec<Requests> {
    let mut routes = std::collections::BTreeMap::<_, (Requests, Option<Timestamp>)>::new();
    for line in
        lines.filter(|line| line.is_within(MAX_REQUEST_AGE, now) && !line.text.contains("swarm-doctor/"))
    {
        let Some(Logged { route, site, status, seconds, upstream }) = logged(line.text) else { continue };
        let (counts, last_success) =
            routes.entry((site, route.clone())).or_insert((Requests { route, ..Requests::default() }, None));
        let has_failed = matches!(status, 500 | 502..=504);
        // A WebSocket is logged with 101 or 0 when it ends.
        let is_slow = !has_failed && status >= 200 && (status == ABANDONED || seconds >= Some(SLOW));
        if has_failed {
            counts.lapsed = line
                .at
                .filter(|at| last_success.is_some_and(|before| at.duration_since(before) <= MAX_LAPSE_DELAY));
        } else if status < 400 {
            *last_success = line.at;
        }
        counts.total += 1;
        counts.failed += u32::from(has_failed);
        counts.slow += u32::from(is_slow);
        counts.streak = if has_failed || is_slow { counts.streak + 1 } else { 0 };
        (counts.status, counts.at, counts.upstream) = (status, line.at, upstream);
    }
    let mut routes: Vec<Requests> = routes.into_values().map(|(counts, _)| counts).collect();
    routes.sort_by_key(|route| std::cmp::Reverse((route.failed, route.slow, route.total)));
    routes.truncate(MAX_ROUTES);
    routes
}

fn logged(line: &str) -> Option<Logged> {
    if line.starts_with('{') {
        return in_json(line);
    }
    // Servers escape the quotes that a client sends, so the first pair holds the request.
    let (before, rest) = line.split_once('"')?;
    let (request, after) = rest.split_once('"').filter(|(request, _)| !request.ends_with('\\'))?;
    let [_, path, version] = request.split(' ').collect::<Vec<_>>()[..] else { return None };
    version.strip_prefix("HTTP/")?;
    let route = route(path);
    if after.trim().is_empty() {
        // HAProxy: `backend/server 0/0/1/2/3 200`, where the last timer is the whole time.
        let words: Vec<&str> = before.split(' ').collect();
        let found = words.windows(3).find(|three| three[1].matches('/').count() == 4)?;
        let seconds = found[1].rsplit('/').next()?.parse::<f64>().ok().map(|millis| millis / 1000.0);
        let site = found[0].split('/').next()?.to_owned();
        return Some(Logged { route, site, status: found[2].parse().ok()?, seconds, upstream: None });
    }
    let status = after.split_whitespace().next()?.parse().ok().filter(|status| *status < 600)?;
    let last: Vec<&str> = after.rsplit(' ').take(3).collect();
    if let [time, server, router] = last[..]
        && let Some(Ok(millis)) = time.strip_suffix("ms").map(str::parse::<f64>)
    {
        let upstream = address(server);
        let site = if router.contains('@') { router.to_owned() } else { String::new() };
        return Some(Logged { route, site, status, seconds: Some(millis / 1000.0), upstream });
    }
    // `$request_time` of nginx has three decimals, and follows what the client sent.
    let mut words = after.rsplit('"').next()?.split([' ', '=']);
    let seconds = words.find(|word| word.split_once('.').is_some_and(|(_, decimals)| decimals.len() == 3));
    Some(Logged {
        route,
        site: String::new(),
        status,
        seconds: seconds.and_then(|word| word.parse().ok()),
        upstream: None,
    })
}

/// The keys are those of Traefik, of Caddy, and the names of the variables of nginx.
fn in_json(line: &str) -> Option<Logged> {
    let entry: Value = line.contains("tatus\"").then(|| serde_json::from_str(line).ok())??;
    let text = |keys: &[&str]| keys.iter().find_map(|key| entry.pointer(key)?.as_str());
    let number = |key: &str| entry[key].as_f64().or_else(|| entry[key].as_str()?.parse().ok());
    // Caddy logs the reason for a 502 in a second line with the same keys.
    if text(&["/logger"]).is_some_and(|logger| logger.starts_with("http.log.error")) {
        return None;
    }
    Some(Logged {
        route: route(text(&["/RequestPath", "/request/uri", "/request_uri", "/uri"])?),
        site: text(&["/RouterName", "/request/host", "/host"]).unwrap_or_default().to_owned(),
        status: number("DownstreamStatus").or(number("status"))? as u16,
        seconds: number("Duration")
            .map(|nanos| nanos / 1e9)
            .or(number("duration"))
            .or(number("request_time")),
        upstream: text(&["/ServiceAddr", "/upstream_addr"]).and_then(address),
    })
}

fn address(server: &str) -> Option<IpAddr> {
    super::host_and_port(server.trim_matches('"'))?.0.parse().ok()
}

/// The route that a path counts for. Its other parts may be IDs or secrets.
pub fn route(path: &str) -> String {
    let path = path.split('?').next().unwrap_or_default();
    // HAProxy logs the whole URL of a request over HTTP/2.
    let path = path.split_once("://").map_or(path, |(_, rest)| rest);
    let is_word =
        |part: &&str| (1..=12).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_lowercase());
    format!("/{}", path.split('/').skip(1).take(2).take_while(is_word).collect::<Vec<_>>().join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_gives_the_route_the_status_and_the_time() {
        for (line, seconds) in [
            (
                r#"10.0.0.2 - - [01/Jan/2026:00:00:00 +0000] "GET /cart/7?t=x HTTP/1.1" 502 157 "-" "curl 9.000 x""#,
                None,
            ),
            (
                r#"10.0.0.2 - - [01/Jan/2026:00:00:00 +0000] "GET /cart HTTP/1.1" 502 157 "-" "curl" rt=2.500"#,
                Some(2.5),
            ),
            (
                r#"10.0.0.2 - - [01/Jan/2026:00:00:00 +0000] "GET /cart HTTP/2.0" 502 11 "-" "-" 4 "a@swarm" "http://10.0.1.5:80" 2500ms"#,
                Some(2.5),
            ),
            (
                r#"10.0.0.2:4 [01/Jan/2026:00:00:00.000] in~ shop/a 0/0/-1/-1/2500 502 217 - - SC-- 1/1/0/0/3 0/0 "GET https://a/cart HTTP/2.0""#,
                Some(2.5),
            ),
            (r#"{"DownstreamStatus":502,"Duration":2500000000,"RequestPath":"/cart"}"#, Some(2.5)),
            (
                r#"{"logger":"http.log.access","request":{"uri":"/cart"},"duration":2.5,"status":502}"#,
                Some(2.5),
            ),
        ] {
            let read = logged(line).unwrap();
            assert_eq!((read.route.as_str(), read.status, read.seconds), ("/cart", 502, seconds), "{line}");
        }
    }

    #[test]
    fn a_failure_between_successes_is_a_lapse_and_an_outage_is_not() {
        let second = |count: usize| Timestamp::from_second(count as i64).unwrap();
        let lapsed = |statuses: &[u16]| {
            let texts: Vec<_> =
                statuses.iter().map(|status| format!(r#"a "GET / HTTP/1.1" {status} 1"#)).collect();
            let lines = texts.iter().enumerate().map(|(at, text)| Line { at: Some(second(at)), text });
            requests(lines, second(10))[0].lapsed
        };
        assert_eq!(lapsed(&[200, 502, 200]), Some(second(1)));
        assert_eq!(lapsed(&[200, 502, 502, 502, 502, 200]), None);
        assert_eq!(lapsed(&[502, 200]), None);
    }

    #[test]
    fn a_client_cannot_choose_the_status() {
        assert_eq!(status(r#"a - - [t] "GET / HTTP/1.1" 200 1 "-" "\"GET / HTTP/1.1\" 500 1""#), Some(200));
        assert_eq!(status(r#"a - - [t] "GET / HTTP/1.1\" 500 1" 400 1"#), None);
        assert_eq!(
            status(r#"[error] connect() failed, request: "GET / HTTP/1.1", upstream: "http://a""#),
            None
        );
    }
}
