//! The reasons that a proxy logs for not loading a file or a route.

use swarm_facts::connection::routes::{Route, RouteTable};
use swarm_facts::connection::{Line, Proxy};
use swarm_facts::{SignedDuration, Timestamp};

/// Traefik logs these errors once, and they hold until the route changes.
const ROUTER_ERRORS: [&str; 2] = ["error while parsing rule", "No valid entryPoint"];
/// Traefik repeats these errors each time it reads the labels.
const LABEL_ERRORS: [&str; 6] = [
    "field not found",
    "strconv.Parse",
    "cannot be a standalone element",
    "port is missing",
    "defined multiple times",
    "cannot be linked automatically",
];
/// caddy-docker-proxy logs this when it leaves out a site whose labels are invalid.
const CADDY_LABEL_ERROR: &str = "Removing invalid block";
/// Traefik reads the services every 15 s, so a label error that still applies is at most this old.
const MAX_REPEATED_AGE: SignedDuration = SignedDuration::from_secs(17);
/// The level stands at the start of a line, before anything that a visitor can choose.
const LEVEL_PREFIX_CHARS: usize = 48;

struct LoggedError {
    at: Option<Timestamp>,
    text: String,
}

/// Adds the reasons in the output of a proxy to its routes.
pub(in crate::workloads::connections) fn note_rejections(
    table: &mut RouteTable,
    output: &str,
    now: Timestamp,
) {
    let errors: Vec<_> = Line::all(output)
        .rev()
        .map(|line| LoggedError {
            at: line.at,
            text: line.kept(),
        })
        .filter(|error| is_error(&error.text))
        .collect();
    table.errors = Vec::from_iter(find_file_error(table, &errors));

    let is_table_complete = table.unread.is_none();
    for route in &mut table.routes {
        let needs_reason = route.is_loaded != Some(true) && route.errors.is_empty();
        if !needs_reason {
            continue;
        }
        // Without the time of the last change, an error may be about an earlier version of the route.
        if route.changed.is_none() {
            continue;
        }

        let rejection = errors
            .iter()
            .filter(|error| error.at >= route.changed)
            .find(|error| {
                is_rejection(error, route, is_table_complete, now)
                    && mentions_route(route, &error.text)
            });
        if let Some(error) = rejection {
            route.is_loaded = Some(false);
            route.errors = vec![error.text.clone()];
        }
    }
}

/// Finds an error about the proxy's files that was logged after their last change and the last reload.
fn find_file_error(table: &RouteTable, errors: &[LoggedError]) -> Option<String> {
    let last_change = table
        .routes
        .iter()
        .filter(|route| route.file.is_some())
        .filter_map(|route| route.changed)
        .max();
    let since = last_change.max(table.loaded_at);
    let markers: &[&str] = match table.proxy {
        Proxy::Traefik => &["providerName=file", "file.Provider"],
        // nginx logs a configuration that it rejects at this level.
        _ => &["[emerg]"],
    };

    let error = errors
        .iter()
        .find(|error| error.at >= since && contains_any(&error.text, markers))?;
    Some(error.text.clone())
}

/// Whether the error is of a kind that keeps a route from loading. The route must not be one that is known to be loaded.
fn is_rejection(
    error: &LoggedError,
    route: &Route,
    is_table_complete: bool,
    now: Timestamp,
) -> bool {
    let text = &error.text;
    // A label error counts if the proxy says that it lacks the route, or if the error is still being repeated.
    let is_known_unloaded = route.is_loaded.is_some();
    let still_applies = is_known_unloaded
        || error
            .at
            .is_some_and(|logged| now.duration_since(logged) <= MAX_REPEATED_AGE);
    // A middleware may be loaded after its router, so the table must confirm that it is still missing.
    let lacks_middleware =
        route.lacks_middleware && is_table_complete && text.contains("does not exist");

    lacks_middleware
        || contains_any(text, &ROUTER_ERRORS)
        || (still_applies && contains_any(text, &LABEL_ERRORS))
        || text.contains(CADDY_LABEL_ERROR)
}

fn contains_any(text: &str, phrases: &[&str]) -> bool {
    phrases.iter().any(|phrase| text.contains(phrase))
}

fn is_error(text: &str) -> bool {
    // A backslash starts an escape, which may be in text that a visitor has sent.
    let start: String = text
        .chars()
        .take(LEVEL_PREFIX_CHARS)
        .take_while(|char| *char != '\\')
        .collect();
    let levels = [" ERR ", "level=error", "{\"level\":\"error\"", "[emerg]"];
    // A line of an access log starts like `192.0.2.7 - - [`.
    let is_access_log = start.contains(" - ");
    let is_from_caddy_docker_proxy = text.contains("\"logger\":\"docker-proxy\"");
    !is_access_log && (contains_any(&start, &levels) || is_from_caddy_docker_proxy)
}

fn mentions_route(route: &Route, text: &str) -> bool {
    /// The length of a task ID. A container ID is longer.
    const MIN_ID_LENGTH: usize = 25;
    if route.name.is_empty() {
        return route.hosts.iter().any(|host| text.contains(host));
    }

    // Traefik names a router as in `routerName=shop@swarm`, with or without the provider. It names a task of the service
    // `shop_web` as in `container=shop-web-ID`.
    let owner = route.owner.as_ref().map(|owner| owner.replace('_', "-"));
    let words: Vec<&str> = text
        .split([' ', '=', '"', ',', ':', '}'])
        .filter(|word| !word.is_empty())
        .collect();
    words.windows(2).any(|pair| match *pair {
        ["routerName" | "Router", name] => {
            name == route.name || route.name.split('@').next() == Some(name)
        }
        ["container", name] => name
            .rsplit_once('-')
            .is_some_and(|(name, id)| id.len() >= MIN_ID_LENGTH && owner.as_deref() == Some(name)),
        _ => false,
    })
}
