//! The start pages of services that publish a port without a proxy. A port gets a request only if something shows that it speaks HTTP.

use super::front_proxy::NOT_HTTP_PORTS;
use super::sites::StartPage;
use crate::Session;
use crate::workloads::connections::directory::Directory;
use regex::Regex;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::{Line, Proxy};
use swarm_facts::service::Service;
use swarm_facts::{TaskState, artifact};

/// The ports that are registered for HTTP.
const HTTP_PORTS: [u16; 2] = [80, 8080];
const LOG_TIMEOUT: Duration = Duration::from_millis(500);
const LOG_LINES: u32 = 100;

/// A URL of a program's own server, as a health check or a first line of output has it. It captures the port, and a plain path.
#[expect(clippy::expect_used, reason = "a test uses the pattern")]
static OWN_URL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"http://(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\]|\*|\+)(?::([0-9]+))?(/[A-Za-z0-9_./-]*)?(\?)?"#).expect("the pattern is valid")
});

/// `ports` maps the published ports of the workload `name` to the ports inside its containers.
pub(super) async fn start_pages(
    name: &str,
    ports: &BTreeMap<u16, u16>,
    directory: &Directory,
    session: &Session,
) -> Vec<StartPage> {
    let service = directory.service(name);
    let mut containers = directory.containers().iter();
    let task = containers.find(|container| container.service() == Some(name));
    // A plain container is not the swarm's business. A proxy whose routes are unknown may wake a site, or ban a stranger.
    let image = service
        .map(|service| &service.image)
        .or(task.map(|task| &task.image));
    let Some(image) = image.filter(|_| service.is_none_or(|service| !service.job)) else {
        return Vec::new();
    };
    if Proxy::in_image(image).is_some_and(|proxy| proxy != Proxy::Nginx) {
        return Vec::new();
    }

    let health_check = service.map_or_default(|service| service.health_test.join(" "));
    let mut output = None;
    let mut pages = Vec::new();
    for (&published, &target) in ports
        .iter()
        .filter(|(_, target)| !NOT_HTTP_PORTS.contains(target))
    {
        let health_path = own_urls(&health_check)
            .find(|(port, _)| *port == target)
            .map(|(_, path)| path);
        let mut speaks_http = HTTP_PORTS.contains(&target)
            || health_path.is_some()
            || service.is_some_and(|service| is_used_for_http(service, target, directory));
        if !speaks_http {
            if output.is_none() {
                output = Some(
                    read_output(name, directory, session)
                        .await
                        .unwrap_or_default(),
                );
            }
            let is_only_port = ports.len() == 1 && own_urls(&health_check).next().is_none();
            speaks_http = shows_http(output.as_deref().unwrap_or_default(), target, is_only_port);
        }
        if !speaks_http {
            continue;
        }

        let skip_reason = service.and_then(find_skip_reason);
        let second_path = health_path.filter(|path| *path != "/" && skip_reason.is_none());
        let start_page = (!answers_with_role(image, service)).then_some("/");
        pages.extend(
            start_page
                .into_iter()
                .chain(second_path)
                .map(|path| StartPage {
                    url: Url {
                        tls: false,
                        host: "localhost".to_owned(),
                        port: published,
                        path: path.to_owned(),
                    },
                    skip_reason,
                    backend: None,
                }),
        );
    }
    pages
}

/// Patroni tells a load balancer its role by the status of `/`, which is 503 on a healthy standby.
///
/// Source: Patroni's REST API, "Health check endpoints".
fn answers_with_role(image: &str, service: Option<&Service>) -> bool {
    let mut variables = service.into_iter().flat_map(|service| service.env.keys());
    image.contains("patroni")
        || image.contains("spilo")
        || variables.any(|name| name.starts_with("PATRONI_"))
}

fn find_skip_reason(service: &Service) -> Option<&'static str> {
    if service
        .labels
        .keys()
        .any(|label| label.starts_with("sablier."))
    {
        Some("a request would wake it")
    } else if may_report_unknown_host(service) {
        Some("it may report a request without the name of its site")
    } else {
        (service.replicas == Some(0)).then_some("its service is scaled to 0")
    }
}

/// Django mails its admins about each request for a host that its settings do not list.
fn may_report_unknown_host(service: &Service) -> bool {
    let mut variables = service.env.iter();
    if let Some((_, hosts)) = variables.find(|(name, _)| name.ends_with("ALLOWED_HOSTS")) {
        return !hosts.contains("localhost") && !hosts.contains('*');
    }
    let mut words = service.command.iter().chain(&service.args);
    service.env.keys().any(|name| name.starts_with("DJANGO_"))
        || words.any(|word| {
            [".wsgi", ".asgi", "manage.py"]
                .iter()
                .any(|sign| word.contains(sign))
        })
}

/// The port and the path of each such URL in a text. A path that needs a query counts as the start page.
fn own_urls(text: &str) -> impl Iterator<Item = (u16, &str)> {
    OWN_URL.captures_iter(text).filter_map(|url| {
        let port = url
            .get(1)
            .map_or(Some(80), |port| port.as_str().parse().ok())?;
        let path = url.get(2).filter(|_| url.get(3).is_none());
        Some((port, path.map_or("/", |path| path.as_str())))
    })
}

/// Whether Traefik's labels for HTTP lead to the port, or a variable of another service has a URL with it.
fn is_used_for_http(service: &Service, port: u16, directory: &Directory) -> bool {
    let urls = Vec::from_iter(service.names().map(|name| format!("http://{name}:{port}")));
    let mut variables = directory
        .services()
        .iter()
        .flat_map(|client| client.env.values());
    let is_url = |value: &String| {
        let mut rests = urls.iter().filter_map(|url| value.strip_prefix(url));
        rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let is_routed = |(label, value): (&String, &String)| {
        label.starts_with("traefik.http.services.")
            && label.ends_with(".server.port")
            && value.parse() == Ok(port)
    };
    let has_other_scheme = service
        .labels
        .keys()
        .any(|label| label.ends_with(".server.scheme"));
    (service.labels.iter().any(is_routed) && !has_other_scheme) || variables.any(is_url)
}

/// Whether a program has announced a URL with this port. Once requests have pushed that line out, they show the same for its only port.
fn shows_http(output: &str, port: u16, is_only_port: bool) -> bool {
    let lines = Line::all(output).filter(|line| !line.is_failure());
    let lines = Vec::from_iter(lines.map(|line| line.text));
    let announced = Vec::from_iter(lines.iter().flat_map(|line| own_urls(line)));
    // A health check or a scraper of metrics may use a port that is not published.
    let is_visit = |line: &&str| {
        let is_own = ["127.0.0.1", "::1", "/metrics", "/health"]
            .iter()
            .any(|sign| line.contains(sign));
        line.contains("\"GET /") && line.contains(" HTTP/1.") && !is_own
    };
    announced.iter().any(|(own, _)| *own == port)
        || (is_only_port && announced.is_empty() && lines.iter().any(is_visit))
}

/// The last lines of one task of the service.
async fn read_output(name: &str, directory: &Directory, session: &Session) -> Option<String> {
    let engine = session.engine().await.ok()?;
    let mut containers = directory.containers().iter();
    if let Some(container) = containers.find(|container| container.service() == Some(name)) {
        return engine
            .timed_log(container.id.as_str(), LOG_LINES, LOG_TIMEOUT)
            .await
            .ok();
    }

    let service = directory.service(name)?;
    let mut tasks = session.fact::<artifact::Tasks>().await.items().iter();
    let task = tasks.find(|task| task.service == service.id && task.state == TaskState::Running)?;
    engine
        .timed_task_log(task.id.as_str(), LOG_LINES, LOG_TIMEOUT)
        .await
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_health_check_names_a_port_and_a_path_without_a_query() {
        for (check, expected) in [
            (
                "curl -f http://localhost:3000/healthz || exit 1",
                Some((3000, "/healthz")),
            ),
            ("wget -qO- http://127.0.0.1", Some((80, "/"))),
            (
                "curl http://localhost:9000/ping?token=abc",
                Some((9000, "/")),
            ),
            ("curl http://db:5984/", None),
            ("redis-cli ping", None),
        ] {
            assert_eq!(own_urls(check).next(), expected, "{check}");
        }
    }

    #[test]
    fn only_a_line_about_its_own_server_shows_http() {
        let shows = |line: &str, ports: usize| {
            shows_http(
                &format!("2027-01-08T10:00:00.000000000Z {line}\n"),
                8000,
                ports == 1,
            )
        };
        assert!(shows("[INFO] Listening at: http://0.0.0.0:8000 (1)", 2));
        assert!(!shows("[INFO] Listening at: http://0.0.0.0:80001", 1));
        assert!(!shows("metrics at http://0.0.0.0:9090", 1));
        let request = r#"10.0.0.2 - - [08/Jan/2027 10:00:00] "GET /cart HTTP/1.1" 200 -"#;
        assert!(shows(request, 1) && !shows(request, 2));
        assert!(!shows(&request.replace("10.0.0.2", "127.0.0.1"), 1));
    }
}
