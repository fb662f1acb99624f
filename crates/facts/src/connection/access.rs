//! Parses access logs and counts their requests. The formats are the common log format, HAProxy's format and JSON.
//!
//! [`count_requests`] parses each line, drops old requests and the doctor's own, counts the rest by site and route, and keeps the
//! routes with the most failures. Here a route is the start of a path: `/api/orders/17` counts for `/api/orders`.

use super::{Line, PROXY_FILES, Proxy};
use crate::Timestamp;
use jiff::SignedDuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// The age up to which a request counts.
const MAX_REQUEST_AGE: SignedDuration = SignedDuration::from_mins(2);
/// A request is slow if it takes at least this many seconds.
const SLOW_SECONDS: f64 = 2.0;
/// A failure this soon after a success counts as a lapse, which is a passing failure rather than a lasting outage.
const MAX_LAPSE_DELAY: SignedDuration = SignedDuration::from_secs(3);
/// The status that nginx and Traefik log if the client has stopped waiting.
const ABANDONED: u16 = 499;
/// The part of the `User-Agent` that marks the doctor's own requests.
const OWN_USER_AGENT: &str = "swarm-doctor/";
/// The most routes that are kept.
const MAX_ROUTES: usize = 12;

/// Statistics of the recent requests whose paths have the same prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Requests {
    /// The first two parts of their path, as far as those are plain words.
    pub route: String,
    /// The task that got the last request, if the proxy logs it.
    pub upstream: Option<IpAddr>,
    /// The number of requests.
    pub total: u32,
    /// How many got 500, 502, 503 or 504.
    pub failed: u32,
    /// How many got another status from 400 on, such as 401 or 404.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub refused: u32,
    /// How many others took 2 s or more, or were given up by their client.
    pub slow: u32,
    /// How many of the latest requests in a row failed or were slow.
    pub streak: u32,
    /// The status of the last request.
    pub status: u16,
    /// When the last request was logged.
    pub at: Option<Timestamp>,
    /// When the first request was logged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// The private address from which most of them came, with their number. It is kept only while they fail or are slow.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub senders: BTreeMap<IpAddr, u32>,
    /// When the last failure was, if a request had succeeded just before it. An outage that lasts has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lapsed: Option<Timestamp>,
    /// Whether the log leaves out requests that succeed, so that the share of failures is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub omits_successes: bool,
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}

#[derive(Debug, Default, PartialEq)]
struct AccessEntry {
    route: String,
    /// The host or the router, which tells sites apart and is not kept.
    site: String,
    status: u16,
    seconds: Option<f64>,
    upstream: Option<IpAddr>,
    /// Traefik numbers all requests, including those that it does not log.
    traefik_number: Option<u64>,
    /// Caddy logs the reason for a 502 in a line of its own, even if it has no access log.
    is_error_line: bool,
}

/// The HTTP status, if the line is from an access log.
pub fn status(line: &str) -> Option<u16> {
    parse_entry(line)
        .filter(|entry| !entry.is_error_line)
        .map(|entry| entry.status)
}

/// The route, if the line is from an access log and a visitor has got a 5xx there.
pub(super) fn failed_route(line: &str) -> Option<String> {
    let entry = parse_entry(line).filter(|entry| matches!(entry.status, 500 | 502..=504))?;
    (!line.contains(OWN_USER_AGENT)).then_some(entry.route)
}

/// The running count for one route of one site.
struct Tally {
    requests: Requests,
    last_success: Option<Timestamp>,
}

impl Tally {
    fn add(&mut self, line: Line<'_>, entry: &AccessEntry) {
        let requests = &mut self.requests;
        let status = entry.status;
        let has_failed = matches!(status, 500 | 502..=504);
        // A WebSocket is logged with 101 or 0 when it ends, so its long duration does not count.
        let is_websocket = status < 200;
        let is_slow = !has_failed
            && !is_websocket
            && (status == ABANDONED || entry.seconds >= Some(SLOW_SECONDS));

        if has_failed {
            requests.lapsed = match (self.last_success, line.at) {
                (Some(success), Some(failure))
                    if failure.duration_since(success) <= MAX_LAPSE_DELAY =>
                {
                    Some(failure)
                }
                _ => None,
            };
        } else if status < 400 {
            self.last_success = line.at;
        }

        requests.total += 1;
        requests.failed += u32::from(has_failed);
        requests.refused += u32::from(status >= 400 && status != ABANDONED && !has_failed);
        requests.slow += u32::from(is_slow);
        requests.streak = if has_failed || is_slow {
            requests.streak + 1
        } else {
            0
        };
        if let Some(sender) = private_sender(line.text) {
            *requests.senders.entry(sender).or_default() += 1;
        }

        requests.since = requests.since.or(line.at);
        requests.status = status;
        requests.at = line.at;
        requests.upstream = entry.upstream;
    }
}

/// Counts the recent requests by route, without those of the doctor.
pub fn count_requests<'a>(lines: impl Iterator<Item = Line<'a>>, now: Timestamp) -> Vec<Requests> {
    let mut entries: Vec<(Line<'_>, AccessEntry)> = lines
        .filter_map(|line| Some((line, parse_entry(line.text)?)))
        .collect();
    // Caddy's error lines only stand in for a missing access log. Otherwise they would count each failure twice.
    let has_access_log = entries.iter().any(|(_, entry)| !entry.is_error_line);
    if has_access_log {
        entries.retain(|(_, entry)| !entry.is_error_line);
    }
    let omits_successes = !has_access_log || skips_successes(&entries);
    entries.retain(|(line, _)| line.is_within(MAX_REQUEST_AGE, now));

    let mut tallies = BTreeMap::<_, Tally>::new();
    for (line, entry) in entries {
        let key = (entry.site.clone(), entry.route.clone());
        let is_during_run = line.at >= Some(now);

        // Traefik logs no user agent by default, so any of its requests during this run may be ours.
        let is_traefik = entry.traefik_number.is_some();
        let may_be_ours = line.text.contains(OWN_USER_AGENT) || (is_traefik && is_during_run);
        if may_be_ours {
            // Our own success still shows that an outage is over.
            let is_quick_success =
                (200..300).contains(&entry.status) && entry.seconds < Some(SLOW_SECONDS);
            if is_quick_success && let Some(tally) = tallies.get_mut(&key) {
                tally.requests.streak = 0;
            }
            continue;
        }
        // A redirect or a refusal may be a demand to log in, which says nothing about the page. During this run, it may also
        // be the answer to our own request.
        let is_redirect_or_refusal = matches!(entry.status, 300..=403);
        if is_during_run && is_redirect_or_refusal {
            continue;
        }

        let tally = tallies.entry(key).or_insert_with(|| Tally {
            requests: Requests {
                route: entry.route.clone(),
                omits_successes,
                ..Requests::default()
            },
            last_success: None,
        });
        tally.add(line, &entry);
    }

    keep_worst_routes(tallies.into_values().map(|tally| tally.requests).collect())
}

fn keep_worst_routes(mut routes: Vec<Requests>) -> Vec<Requests> {
    routes.sort_by_key(|route| std::cmp::Reverse((route.failed, route.slow, route.total)));
    routes.truncate(MAX_ROUTES);

    // Keep a sender only if it sent most requests of a route that is still failing or slow.
    for route in &mut routes {
        let is_failing_or_slow = route.streak > 0;
        let half = route.total / 2;
        route
            .senders
            .retain(|_, count| is_failing_or_slow && *count > half);
    }
    routes
}

/// The address at the start of a line in the common format, if it may be that of a task.
fn private_sender(line: &str) -> Option<IpAddr> {
    line.split([' ', ':'])
        .next()?
        .parse()
        .ok()
        .filter(Ipv4Addr::is_private)
        .map(IpAddr::V4)
}

/// Whether a log of Traefik has only failures, although its request numbers span at least twice as many requests as it has lines.
fn skips_successes(entries: &[(Line<'_>, AccessEntry)]) -> bool {
    let numbers = entries.iter().filter_map(|(_, entry)| entry.traefik_number);
    let (Some(first), Some(last)) = (numbers.clone().min(), numbers.max()) else {
        return false;
    };
    let omits_many_requests = last - first >= 2 * entries.len() as u64;
    omits_many_requests && entries.iter().all(|(_, entry)| entry.status >= 400)
}

/// Marks the routes of a proxy that is configured to log only failures. `read` returns a file of its container.
pub fn note_log_filter(routes: &mut [Requests], read: impl Fn(&str) -> Option<String>) {
    // A logged success shows that the log is not filtered.
    if routes.is_empty() || routes.iter().any(|route| route.status < 400) {
        return;
    }

    for (proxy, path) in PROXY_FILES {
        if logs_only_failures(proxy, &read(path).unwrap_or_default()) {
            for route in routes.iter_mut() {
                route.omits_successes = true;
            }
        }
    }
}

fn logs_only_failures(proxy: Proxy, config: &str) -> bool {
    let statements: Vec<_> = super::proxy::statements(proxy, config)
        .map(|(_, words)| words)
        .collect();
    statements.iter().any(|words| match (proxy, &words[..]) {
        (Proxy::Haproxy, ["option", "dontlog-normal"]) => true,
        // As in `map $status $failed { ... }` with `access_log ... if=$failed`.
        (Proxy::Nginx, ["map", "$status", variable, ..]) => statements
            .iter()
            .flatten()
            .any(|word| word.strip_prefix("if=") == Some(variable)),
        _ => false,
    })
}

fn parse_entry(line: &str) -> Option<AccessEntry> {
    if line.starts_with('{') {
        return parse_json_entry(line, None);
    }

    // Caddy's console format has the time, the level, the logger and the message before its JSON.
    if let Some(logger) = line
        .split('\t')
        .nth(2)
        .filter(|logger| logger.starts_with("http.log."))
    {
        return parse_json_entry(line.rsplit('\t').next()?, Some(logger));
    }

    // Servers escape the quotes that a client sends, so the first pair holds the request, or the host before it.
    let (before, first, after_first) = split_at_quotes(line)?;
    let (host, request, after) = match split_at_quotes(after_first) {
        // As in `"shop.example" "GET / HTTP/1.1" 200`.
        Some((" ", second, after_second)) if !first.contains(' ') => (first, second, after_second),
        _ => ("", first, after_first),
    };
    let route = route(path_in(request)?);

    // In the common format, the status follows the request. HAProxy puts it before.
    let status = after
        .split_whitespace()
        .next()
        .and_then(|word| word.parse().ok());
    let Some(status @ ..600) = status else {
        return parse_haproxy_fields(before, route);
    };

    let details = parse_traefik_fields(after).unwrap_or_else(|| AccessEntry {
        site: host.to_owned(),
        seconds: nginx_request_time(after),
        ..AccessEntry::default()
    });
    Some(AccessEntry {
        route,
        status,
        ..details
    })
}

/// Finds `backend/server 0/0/1/2/3 200`. The last timer is the total time in milliseconds.
fn parse_haproxy_fields(text: &str, route: String) -> Option<AccessEntry> {
    let words: Vec<&str> = text.split(' ').collect();
    let has_five_timers = |word: &str| word.split('/').count() == 5;
    let [server, timers, status] = words.windows(3).find(|fields| has_five_timers(fields[1]))?
    else {
        return None;
    };

    let millis = timers.rsplit('/').next()?.parse::<f64>().ok();
    Some(AccessEntry {
        route,
        site: server.split('/').next()?.to_owned(),
        status: status.parse().ok()?,
        seconds: millis.map(|millis| millis / 1000.0),
        ..AccessEntry::default()
    })
}

/// Parses the fields that Traefik appends to the common format: `4 "router@swarm" "http://10.0.1.5:80" 25ms`.
fn parse_traefik_fields(text: &str) -> Option<AccessEntry> {
    let mut fields = text.rsplit(' ');
    let millis: f64 = fields.next()?.strip_suffix("ms")?.parse().ok()?;
    let server = fields.next()?;
    let router = fields.next()?;
    let number = fields.next()?;

    let mut entry = AccessEntry {
        seconds: Some(millis / 1000.0),
        upstream: upstream_address(server),
        ..AccessEntry::default()
    };
    if router.contains('@') {
        entry.site = router.to_owned();
    }
    // Another program may also end its lines with a duration, so only the two quoted fields show that this is Traefik.
    if router.starts_with('"') && server.starts_with('"') {
        entry.traefik_number = number.parse().ok();
    }
    Some(entry)
}

/// nginx's `$request_time` has three decimals, and follows the quoted fields that the client sent.
fn nginx_request_time(text: &str) -> Option<f64> {
    let mut words = text.rsplit('"').next()?.split([' ', '=']);
    let seconds = words.find(|word| {
        word.split_once('.')
            .is_some_and(|(_, decimals)| decimals.len() == 3)
    })?;
    seconds.parse().ok()
}

/// The text before, inside and after the first pair of quotes. `None` if the second quote is escaped, because a client sent it.
fn split_at_quotes(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once('"')?;
    let (inside, after) = rest
        .split_once('"')
        .filter(|(inside, _)| !inside.ends_with('\\'))?;
    Some((before, inside, after))
}

/// The path in `GET /cart HTTP/1.1`.
fn path_in(request: &str) -> Option<&str> {
    let [_, path, version] = request.split(' ').collect::<Vec<_>>()[..] else {
        return None;
    };
    version.starts_with("HTTP/").then_some(path)
}

/// The keys are those of Traefik, of Caddy, and the names of the variables of nginx.
///
/// `console_logger` is the logger's name, if Caddy's console format has put it before the JSON.
fn parse_json_entry(line: &str, console_logger: Option<&str>) -> Option<AccessEntry> {
    // Parse only lines with a key such as `status` or `DownstreamStatus`.
    if !line.contains("tatus\"") {
        return None;
    }

    let entry: Value = serde_json::from_str(line).ok()?;
    let text = |keys: &[&str]| keys.iter().find_map(|key| entry.pointer(key)?.as_str());
    let number = |key: &str| {
        entry[key]
            .as_f64()
            .or_else(|| entry[key].as_str()?.parse().ok())
    };

    let path = text(&["/RequestPath", "/request/uri", "/request_uri", "/uri"]);
    Some(AccessEntry {
        route: route(path.or_else(|| path_in(text(&["/request"])?))?),
        site: text(&["/RouterName", "/request/host", "/host"])
            .unwrap_or_default()
            .to_owned(),
        status: number("DownstreamStatus").or(number("status"))? as u16,
        seconds: number("Duration")
            .map(|nanos| nanos / 1e9)
            .or(number("duration"))
            .or(number("request_time")),
        upstream: text(&["/ServiceAddr", "/upstream_addr"]).and_then(upstream_address),
        traefik_number: entry["RequestCount"].as_u64(),
        is_error_line: text(&["/logger"])
            .or(console_logger)
            .is_some_and(|logger| logger.starts_with("http.log.error")),
    })
}

fn upstream_address(server: &str) -> Option<IpAddr> {
    super::host_and_port(server.trim_matches('"'))?
        .0
        .parse()
        .ok()
}

/// The route that a path counts for: at most its first two parts, as far as they are short words in lower case.
/// Its other parts may be IDs or secrets.
pub fn route(path: &str) -> String {
    let path = path.split('?').next().unwrap_or_default();
    // HAProxy logs the whole URL of a request over HTTP/2.
    let path = path.split_once("://").map_or(path, |(_, rest)| rest);
    let is_word = |part: &&str| {
        (1..=12).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_lowercase())
    };
    let segments: Vec<_> = path
        .split('/')
        .skip(1)
        .take(2)
        .take_while(is_word)
        .collect();
    format!("/{}", segments.join("/"))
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
            (
                r#"10.0.0.2 - - [01/Jan/2026:00:00:00 +0000] "shop.example" "GET /cart HTTP/1.1" 502 157 "-" "curl" "-""#,
                None,
            ),
            (
                r#"10.0.0.2:4 [01/Jan/2026:00:00:00.000] in~ shop/a 0/0/-1/-1/2500 502 217 - - SC-- 1/1/0/0/3 0/0 "GET /cart HTTP/1.1" 0/0/0/0/0 a/TLSv1.3/TLS_AES_256_GCM_SHA384"#,
                Some(2.5),
            ),
            (
                "2026/01/01 00:00:00.000\tERROR\thttp.log.access.log0\thandled request\t{\"request\": {\"uri\": \"/cart\"}, \"status\": 502}",
                None,
            ),
            (r#"{"request":"GET /cart HTTP/1.1","status":"502"}"#, None),
            (
                r#"{"DownstreamStatus":502,"Duration":2500000000,"RequestPath":"/cart"}"#,
                Some(2.5),
            ),
            (
                r#"{"logger":"http.log.access","request":{"uri":"/cart"},"duration":2.5,"status":502}"#,
                Some(2.5),
            ),
        ] {
            let read = parse_entry(line).unwrap();
            assert_eq!(
                (read.route.as_str(), read.status, read.seconds),
                ("/cart", 502, seconds),
                "{line}"
            );
        }
    }

    #[test]
    fn a_failure_between_successes_is_a_lapse_and_an_outage_is_not() {
        let second = |count: usize| Timestamp::from_second(count as i64).unwrap();
        let lapsed = |statuses: &[u16]| {
            let texts: Vec<_> = statuses
                .iter()
                .map(|status| format!(r#"a "GET / HTTP/1.1" {status} 1"#))
                .collect();
            let lines = texts.iter().enumerate().map(|(at, text)| Line {
                at: Some(second(at)),
                text,
            });
            count_requests(lines, second(10))[0].lapsed
        };
        assert_eq!(lapsed(&[200, 502, 200]), Some(second(1)));
        assert_eq!(lapsed(&[200, 502, 502, 502, 502, 200]), None);
        assert_eq!(lapsed(&[502, 200]), None);
    }

    /// One line each second. The run starts with the fourth.
    fn counted(texts: &[String]) -> Requests {
        let lines = (0..).zip(texts).map(|(at, text)| Line {
            at: Timestamp::from_second(at).ok(),
            text,
        });
        count_requests(lines, Timestamp::from_second(3).unwrap()).remove(0)
    }

    fn of_traefik((number, status): (u32, u16)) -> String {
        format!(
            r#"a - - [t] "GET / HTTP/1.1" {status} 1 "-" "-" {number} "a@swarm" "http://10.0.1.5:80" 2ms"#
        )
    }

    #[test]
    fn a_log_of_failures_alone_is_recognised() {
        assert!(counted(&[(8, 500), (16, 500), (24, 500)].map(of_traefik)).omits_successes);
        let mut outage = [counted(&[(8, 500), (9, 500), (10, 500)].map(of_traefik))];
        note_log_filter(&mut outage, |_| Some("# option dontlog-normal".into()));
        assert!(!outage[0].omits_successes);
        note_log_filter(&mut outage, |_| {
            Some("defaults\n  option dontlog-normal".into())
        });
        assert!(outage[0].omits_successes);

        let of_caddy = |logger| {
            format!(r#"{{"logger":"http.log.{logger}","request":{{"uri":"/"}},"status":502}}"#)
        };
        assert!(counted(&["error"].map(of_caddy)).omits_successes);
        let both = counted(&["error", "access"].map(of_caddy));
        assert_eq!((both.failed, both.omits_successes), (1, false));
    }

    #[test]
    fn our_own_requests_are_not_counted_and_their_success_ends_an_outage() {
        let route = counted(&[(1, 500), (2, 500), (3, 500), (4, 500), (5, 200)].map(of_traefik));
        assert_eq!((route.total, route.streak), (3, 0));
    }

    #[test]
    fn a_client_cannot_choose_the_status() {
        assert_eq!(
            status(r#"a - - [t] "GET / HTTP/1.1" 200 1 "-" "\"GET / HTTP/1.1\" 500 1""#),
            Some(200)
        );
        assert_eq!(status(r#"a - - [t] "GET / HTTP/1.1\" 500 1" 400 1"#), None);
        assert_eq!(
            status(r#"[error] connect() failed, request: "GET / HTTP/1.1", upstream: "http://a""#),
            None
        );
    }
}
