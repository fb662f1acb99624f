//! Requests in an access log: the common format of nginx, Traefik and most servers, that of HAProxy, and JSON.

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
    /// When the first one was logged.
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

#[derive(Debug, Default, PartialEq)]
struct Logged {
    route: String,
    /// The host or the router, which tells sites apart and is not kept.
    site: String,
    status: u16,
    seconds: Option<f64>,
    upstream: Option<IpAddr>,
    /// Traefik numbers all requests, including those that it does not log.
    number: Option<u64>,
    /// Caddy logs the reason for a 502 in a line of its own, even if it has no access log.
    is_error_line: bool,
}

/// The status, if the line is one of an access log.
pub fn status(line: &str) -> Option<u16> {
    logged(line)
        .filter(|entry| !entry.is_error_line)
        .map(|entry| entry.status)
}

/// Counts the recent requests by route, without those of the doctor.
pub fn requests<'a>(lines: impl Iterator<Item = Line<'a>>, now: Timestamp) -> Vec<Requests> {
    let mut routes = BTreeMap::<_, (Requests, Option<Timestamp>)>::new();
    let mut entries: Vec<(Line<'_>, Logged)> = lines
        .filter_map(|line| Some((line, logged(line.text)?)))
        .collect();
    let has_access_log = entries.iter().any(|(_, entry)| !entry.is_error_line);
    entries.retain(|(_, entry)| !(has_access_log && entry.is_error_line));
    let omits_successes = !has_access_log || skips_successes(&entries);
    for (line, entry) in entries
        .into_iter()
        .filter(|(line, _)| line.is_within(MAX_REQUEST_AGE, now))
    {
        let Logged {
            route,
            site,
            status,
            seconds,
            upstream,
            number,
            ..
        } = entry;
        let key = (site, route.clone());
        // Traefik logs no user agent by default, so any request since the start of this run may be ours.
        if line.text.contains("swarm-doctor/") || number.is_some() && line.at >= Some(now) {
            // Our own success still shows that an outage is over.
            if let Some((counts, _)) = routes.get_mut(&key)
                && (200..300).contains(&status)
                && seconds < Some(SLOW)
            {
                counts.streak = 0;
            }
            continue;
        }
        // A login says nothing about the page, and this request may be ours too.
        if line.at >= Some(now) && matches!(status, 300..=403) {
            continue;
        }
        let (counts, last_success) = routes.entry(key).or_insert((
            Requests {
                route,
                omits_successes,
                ..Requests::default()
            },
            None,
        ));
        let has_failed = matches!(status, 500 | 502..=504);
        // A WebSocket is logged with 101 or 0 when it ends.
        let is_slow =
            !has_failed && status >= 200 && (status == ABANDONED || seconds >= Some(SLOW));
        if has_failed {
            counts.lapsed = line.at.filter(|at| {
                last_success.is_some_and(|before| at.duration_since(before) <= MAX_LAPSE_DELAY)
            });
        } else if status < 400 {
            *last_success = line.at;
        }
        counts.since = counts.since.or(line.at);
        if let Some(sender) = private_sender(line.text) {
            *counts.senders.entry(sender).or_default() += 1;
        }
        counts.total += 1;
        counts.failed += u32::from(has_failed);
        counts.slow += u32::from(is_slow);
        counts.streak = if has_failed || is_slow {
            counts.streak + 1
        } else {
            0
        };
        (counts.status, counts.at, counts.upstream) = (status, line.at, upstream);
    }
    let mut routes: Vec<Requests> = routes.into_values().map(|(counts, _)| counts).collect();
    routes.sort_by_key(|route| std::cmp::Reverse((route.failed, route.slow, route.total)));
    routes.truncate(MAX_ROUTES);
    for route in &mut routes {
        route
            .senders
            .retain(|_, count| route.streak > 0 && *count * 2 > route.total);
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

/// Whether a log has only failures, although its numbers show many more requests.
fn skips_successes(entries: &[(Line<'_>, Logged)]) -> bool {
    let numbers = entries.iter().filter_map(|(_, entry)| entry.number);
    let (Some(first), Some(last)) = (numbers.clone().min(), numbers.max()) else {
        return false;
    };
    last - first >= 2 * entries.len() as u64 && entries.iter().all(|(_, entry)| entry.status >= 400)
}

/// Marks the routes of a proxy that is configured to log only failures. `read` returns a file of its container.
pub fn note_log_filter(routes: &mut [Requests], read: impl Fn(&str) -> Option<String>) {
    if routes.is_empty() || routes.iter().any(|route| route.status < 400) {
        return;
    }
    for (proxy, path) in PROXY_FILES {
        let text = read(path).unwrap_or_default();
        let statements: Vec<_> = super::proxy::statements(proxy, &text)
            .map(|(_, words)| words)
            .collect();
        let is_filter = |words: &Vec<&str>| match (proxy, &words[..]) {
            (Proxy::Haproxy, ["option", "dontlog-normal"]) => true,
            (Proxy::Nginx, ["map", "$status", variable, ..]) => statements
                .iter()
                .flatten()
                .any(|word| word.strip_prefix("if=") == Some(variable)),
            _ => false,
        };
        if statements.iter().any(is_filter) {
            routes
                .iter_mut()
                .for_each(|route| route.omits_successes = true);
        }
    }
}

fn logged(line: &str) -> Option<Logged> {
    if line.starts_with('{') {
        return in_json(line, "");
    }
    // Caddy's console format has the time, the level, the logger and the message before its JSON.
    if let Some(logger) = line
        .split('\t')
        .nth(2)
        .filter(|logger| logger.starts_with("http.log."))
    {
        return in_json(line.rsplit('\t').next()?, logger);
    }
    // Servers escape the quotes that a client sends, so the first pair holds the request, or the host before it.
    let (before, first, after) = split_at_quotes(line)?;
    let (host, request, after) = match split_at_quotes(after) {
        Some((" ", request, after)) if !first.contains(' ') => (first, request, after),
        _ => ("", first, after),
    };
    let route = route(path_in(request)?);
    // HAProxy: `backend/server 0/0/1/2/3 200`, where the last timer is the whole time.
    let Some(status) = after
        .split_whitespace()
        .next()
        .and_then(|word| word.parse().ok())
        .filter(|status| *status < 600)
    else {
        let words: Vec<&str> = before.split(' ').collect();
        let found = words
            .windows(3)
            .find(|three| three[1].matches('/').count() == 4)?;
        let seconds = found[1]
            .rsplit('/')
            .next()?
            .parse::<f64>()
            .ok()
            .map(|millis| millis / 1000.0);
        let site = found[0].split('/').next()?.to_owned();
        return Some(Logged {
            route,
            site,
            status: found[2].parse().ok()?,
            seconds,
            ..Logged::default()
        });
    };
    let entry = Logged {
        route,
        site: host.to_owned(),
        status,
        ..Logged::default()
    };
    let last: Vec<&str> = after.rsplit(' ').take(4).collect();
    if let [time, server, router, number] = last[..]
        && let Some(Ok(millis)) = time.strip_suffix("ms").map(str::parse::<f64>)
    {
        let site = if router.contains('@') {
            router.to_owned()
        } else {
            String::new()
        };
        let number = if router.starts_with('"') && server.starts_with('"') {
            number.parse().ok()
        } else {
            None
        };
        return Some(Logged {
            site,
            seconds: Some(millis / 1000.0),
            upstream: address(server),
            number,
            ..entry
        });
    }
    // `$request_time` of nginx has three decimals, and follows what the client sent.
    let mut words = after.rsplit('"').next()?.split([' ', '=']);
    let seconds = words.find(|word| {
        word.split_once('.')
            .is_some_and(|(_, decimals)| decimals.len() == 3)
    });
    Some(Logged {
        seconds: seconds.and_then(|word| word.parse().ok()),
        ..entry
    })
}

/// The text before, inside and after the first pair of quotes.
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
fn in_json(line: &str, logger: &str) -> Option<Logged> {
    let entry: Value = line
        .contains("tatus\"")
        .then(|| serde_json::from_str(line).ok())??;
    let text = |keys: &[&str]| keys.iter().find_map(|key| entry.pointer(key)?.as_str());
    let number = |key: &str| {
        entry[key]
            .as_f64()
            .or_else(|| entry[key].as_str()?.parse().ok())
    };
    let path = text(&["/RequestPath", "/request/uri", "/request_uri", "/uri"]);
    Some(Logged {
        route: route(path.or_else(|| path_in(text(&["/request"])?))?),
        site: text(&["/RouterName", "/request/host", "/host"])
            .unwrap_or_default()
            .to_owned(),
        status: number("DownstreamStatus").or(number("status"))? as u16,
        seconds: number("Duration")
            .map(|nanos| nanos / 1e9)
            .or(number("duration"))
            .or(number("request_time")),
        upstream: text(&["/ServiceAddr", "/upstream_addr"]).and_then(address),
        number: entry["RequestCount"].as_u64(),
        is_error_line: text(&["/logger"])
            .unwrap_or(logger)
            .starts_with("http.log.error"),
    })
}

fn address(server: &str) -> Option<IpAddr> {
    super::host_and_port(server.trim_matches('"'))?
        .0
        .parse()
        .ok()
}

/// The route that a path counts for. Its other parts may be IDs or secrets.
pub fn route(path: &str) -> String {
    let path = path.split('?').next().unwrap_or_default();
    // HAProxy logs the whole URL of a request over HTTP/2.
    let path = path.split_once("://").map_or(path, |(_, rest)| rest);
    let is_word = |part: &&str| {
        (1..=12).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_lowercase())
    };
    format!(
        "/{}",
        path.split('/')
            .skip(1)
            .take(2)
            .take_while(is_word)
            .collect::<Vec<_>>()
            .join("/")
    )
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
            let read = logged(line).unwrap();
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
            requests(lines, second(10))[0].lapsed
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
        requests(lines, Timestamp::from_second(3).unwrap()).remove(0)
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
