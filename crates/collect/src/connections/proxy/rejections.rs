//! The reasons that a proxy logs for not loading a file or a route.

use swarm_facts::connection::routes::{Route, RouteTable};
use swarm_facts::connection::{Line, Proxy};
use swarm_facts::{SignedDuration, Timestamp};

/// Traefik logs these once, and only a change of the route mends them.
const OF_ROUTER: [&str; 2] = ["error while parsing rule", "No valid entryPoint"];
/// It logs these each time that it reads the labels.
const OF_LABELS: [&str; 6] = [
    "field not found",
    "strconv.Parse",
    "cannot be a standalone element",
    "port is missing",
    "defined multiple times",
    "cannot be linked automatically",
];
/// Traefik reads the services every 15 s.
const MAX_REPEATED_AGE: SignedDuration = SignedDuration::from_secs(17);
/// The level stands at the start of a line, before anything that a visitor can choose.
const LEVEL_WITHIN: usize = 48;

/// Adds the reasons in the output of a proxy to its routes.
pub(in crate::connections) fn note_rejections(
    table: &mut RouteTable,
    output: &str,
    now: Timestamp,
) {
    let errors: Vec<_> = Line::all(output)
        .rev()
        .map(|line| (line.at, line.kept()))
        .filter(|(_, text)| is_error(text))
        .collect();
    let of_files = table.routes.iter().filter(|route| route.file.is_some());
    let files_changed = of_files
        .filter_map(|route| route.changed)
        .max()
        .max(table.loaded_at);
    let is_about_files = |text: &str| match table.proxy {
        Proxy::Traefik => text.contains("providerName=file") || text.contains("file.Provider"),
        _ => text.contains("[emerg]"),
    };
    let about_files = errors
        .iter()
        .find(|(at, text)| *at >= files_changed && is_about_files(text));
    table.errors = Vec::from_iter(about_files.map(|(_, text)| text.clone()));

    for route in table
        .routes
        .iter_mut()
        .filter(|route| route.is_loaded != Some(true) && route.errors.is_empty())
    {
        for (at, text) in errors
            .iter()
            .filter(|(at, _)| route.changed.is_some() && *at >= route.changed)
        {
            let says = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
            let is_present = route.is_loaded.is_some()
                || at.is_some_and(|at| now.duration_since(at) <= MAX_REPEATED_AGE);
            // The line alone is not enough, because a middleware may be loaded after its router.
            let lacks_middleware =
                route.lacks_middleware && table.unread.is_none() && says(&["does not exist"]);
            let is_reason = lacks_middleware
                || says(&OF_ROUTER)
                || says(&OF_LABELS) && is_present
                || says(&["Removing invalid block"]);
            if is_reason && is_about(route, text) {
                route.is_loaded = Some(false);
                route.errors = vec![text.clone()];
                break;
            }
        }
    }
}

fn is_error(text: &str) -> bool {
    let start: String = text
        .chars()
        .take(LEVEL_WITHIN)
        .take_while(|char| *char != '\\')
        .collect();
    let levels = [" ERR ", "level=error", "{\"level\":\"error\"", "[emerg]"];
    let is_access_log = start.contains(" - ");
    !is_access_log
        && (levels.iter().any(|level| start.contains(level))
            || text.contains("\"logger\":\"docker-proxy\""))
}

fn is_about(route: &Route, text: &str) -> bool {
    /// The length of the ID of a task. That of a container is longer.
    const MIN_ID_LENGTH: usize = 25;
    if route.name.is_empty() {
        return route.hosts.iter().any(|host| text.contains(host));
    }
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
