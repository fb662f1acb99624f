use swarm_catalogue::ErrorClass;
use swarm_catalogue::claim::Writer;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::programs::{ApiClient, PROGRAMS};
use swarm_facts::service::{Service, name_and_tag};
use swarm_facts::{GapReason, Host, Sourced};
use swarm_model::ServiceChange;
use swarm_model::service_change::update_command;
use swarm_model::tasks::exit_output::explain_last_lines;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Effect, Evidence, Findings, Remedy, Severity, Step,
    Subject, Target,
};

check! {
    /// A service uses the Docker API in a version that the engine no longer accepts.
    ///
    /// ## Why it matters
    /// Engine 29.0 to 29.2 accept API 1.44 and later, 29.3 and later accept 1.40. Images that request an older version get
    /// "client version 1.24 is too old. Minimum supported API version is 1.44". Traefik then has no routes and answers 404
    /// for every name, Portainer shows no environment, and Watchtower stops updating. The service itself keeps running. A
    /// plain container that serves the swarm is reported if it keeps logging that error.
    ///
    /// ## How to fix it
    /// Update the image to a version that negotiates the API version. Until then `"min-api-version": "1.24"` in the
    /// daemon.json of the nodes that run it makes the engine accept the old version. If the service sets
    /// `DOCKER_API_VERSION`, raise it.
    ///
    /// ## When it is wrong
    /// The program may talk to an engine other than its node's, or may not use the mounted socket.
    ///
    /// Source: moby `daemon/config/config.go` (`defaultMinAPIVersion`); traefik#12253, portainer#12936, watchtower#2122.
    "engine/api-version-too-old": Warning, "a service uses an API version that the engine rejects";
    healthy "the engine accepts the API versions of all services";
    needs Version, Services, DaemonJson, Connections;
    explains Proxy, Working;
    it infers;
    for each Host: run
}

/// An API version, such as 1.44.
type ApiVersion = (u16, u16);

/// The highest minimum that an engine has required (29.0 to 29.2), so every such engine accepts this version.
const STRICTEST_MINIMUM_API: ApiVersion = (1, 44);
/// A major version this high belongs to the `docker` image. Those of the other known clients are far lower.
const FIRST_DOCKER_MAJOR: u16 = 17;

/// Judges plain containers by their output, and services by their image tag or else by `DOCKER_API_VERSION`.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let version = host.version.get()?;
    report_containers(host, &version.engine, ctx, out);

    let Some(minimum) = parse_api_version(&version.min_api) else {
        return Ok(());
    };
    let services = match ctx.snapshot.services.get() {
        Ok(services) => services,
        // Only a manager lists services.
        Err(gap) if matches!(gap.why, GapReason::NotApplicable { .. }) => return Ok(()),
        Err(gap) => return Err(gap),
    };

    for service in services.iter().filter(|service| may_use_old_api(service)) {
        if let Some((client, requested_api)) = find_rejected_client(service, minimum) {
            report_old_image(host, services, service, client, requested_api, out);
        } else if let Some((major, minor)) =
            pinned_api_version(service).filter(|pinned| *pinned < minimum)
        {
            let setting = format!("{} sets DOCKER_API_VERSION={major}.{minor}", service.name);
            let summary = format!(
                "{setting}, but engine {} accepts only {} and later",
                version.engine, version.min_api
            );
            out.report(service, summary, Evidence::value(services, setting))
                .with(Evidence::value(
                    version,
                    format!("MinAPIVersion {}", version.min_api),
                ))
                .confidence(Confidence::Medium)
                .remedy(raise_version(host, service, minimum));
        }
    }
    Ok(())
}

/// Reports plain containers that keep logging the error. They have no service spec, so only their output can be judged.
fn report_containers(host: &Host, engine: &str, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Ok(clients) = host.clients.get() else {
        return;
    };
    let plain_containers = clients.iter().filter(|client| client.service.is_empty());
    for client in plain_containers {
        // `repeated` has the errors that the program keeps logging. Each is matched on its own, as a slice of one line.
        let mut causes = client
            .repeated
            .chunks(1)
            .filter_map(|line| explain_last_lines(line, Writer::Running, ctx.errors));
        let Some(cause) = causes.find(|cause| cause.error.is(ErrorClass::ApiTooOld)) else {
            continue;
        };

        let name = &client.name;
        let summary = format!(
            "the container {name} uses a version of the Docker API that is too old for engine {engine}"
        );
        out.report(
            Subject::Service(name.clone()),
            summary,
            Evidence::value(clients, format!("{name}: {}", cause.line)),
        )
        .severity(Severity::Error)
        .confidence(Confidence::Medium)
        .known_error(&cause.error)
        .remedy(remedy!("engine/update-container-image", host, name));
    }
}

/// Docker's client library does not negotiate if `DOCKER_API_VERSION` is set.
fn pinned_api_version(service: &Service) -> Option<ApiVersion> {
    parse_api_version(service.env.get("DOCKER_API_VERSION")?)
}

fn raise_version(host: &Host, service: &Service, (major, minor): ApiVersion) -> Remedy {
    remedy!(
        "engine/raise-api-version",
        host,
        service = service.name,
        major,
        minor
    )
}

fn report_old_image(
    host: &Host,
    services: &Sourced<Vec<Service>>,
    service: &Service,
    client: &ApiClient,
    requested_api: ApiVersion,
    out: &mut Findings<'_>,
) {
    let Ok(version) = host.version.get() else {
        return;
    };
    let image = strip_digest(&service.image);
    let (major, minor) = requested_api;
    let summary = format!(
        "{} ({image}) requests API {major}.{minor}, but engine {} accepts only {} and later",
        service.name, version.engine, version.min_api
    );
    let shown = format!("{}: image {image}, mounts docker.sock", service.name);

    let finding = out.report(service, summary, Evidence::value(services, shown));
    finding
        .with(Evidence::value(
            version,
            format!(
                "MinAPIVersion {} of engine {}",
                version.min_api, version.engine
            ),
        ))
        .confidence(Confidence::Medium);
    finding.remedy(
        remedy!(
            "engine/update-client-image",
            Target::AnyManager,
            service = service.name
        )
        .then([
            update_image(host, service, client),
            lower_minimum_api(host, requested_api).instead(),
        ]),
    );
}

fn lower_minimum_api(host: &Host, requested_api: ApiVersion) -> Step {
    let config = host.daemon_json_path();
    let file = host
        .daemon_json
        .get()
        .ok()
        .and_then(|file| file.value.as_ref());
    let current = file.and_then(|file| file.key("min-api-version"));

    let (major, minor) = requested_api;
    let lower = match current {
        Some(value) => {
            format!("change \"min-api-version\" in {config} from {value} to \"{major}.{minor}\"")
        }
        None => format!("add \"min-api-version\": \"{major}.{minor}\" to {config}"),
    };
    step!("engine/lower-minimum-api", host, lower)
}

fn update_image(host: &Host, service: &Service, client: &ApiClient) -> Step {
    let update = match client.negotiates.as_slice() {
        [] => format!("use {}", client.instead),
        versions => {
            let list: Vec<_> = versions.iter().map(|version| version.to_string()).collect();
            format!(
                "update the image to {} or later, which negotiates the API version",
                list.join(" or ")
            )
        }
    };
    let (repository, _) = name_and_tag(&service.image);
    let change = match client.negotiates.last() {
        Some(newest) if !repository.is_empty() => {
            ServiceChange::Image(format!("{repository}:{}{newest}", tag_prefix(service)))
        }
        // No fixed image can be named, so make the client request a version that the engine accepts.
        _ => ServiceChange::variable("DOCKER_API_VERSION", "1.44"),
    };
    Step::manual(&host.name, Effect::RestartsTasks, update, None)
        .with_commands([update_command([change], &service.name)])
}

/// Whether a service mounts the engine's socket without pinning API 1.44 or later.
fn may_use_old_api(service: &Service) -> bool {
    service.mounts_engine_socket()
        && pinned_api_version(service).is_none_or(|pinned| pinned < STRICTEST_MINIMUM_API)
}

/// The client that a service runs and the API version that it requests, if that is below the minimum.
fn find_rejected_client(
    service: &Service,
    minimum: ApiVersion,
) -> Option<(&'static ApiClient, ApiVersion)> {
    let (repository, tag) = split_repository_and_tag(&service.image)?;
    let client = PROGRAMS
        .api_clients
        .iter()
        .find(|client| client.repository == repository)?;
    let tag = parse_tag(tag)?;
    if may_negotiate(client, &tag) {
        return None;
    }

    // `requests` pairs each image version with the API version that is requested from then on, the oldest first.
    let requested_api = client
        .requests
        .iter()
        .rev()
        .find(|(since, _)| tag.version >= *since)
        .map(|(_, api)| *api)?;
    (requested_api < minimum).then_some((client, requested_api))
}

/// Whether an image with this tag may have the fix that makes it negotiate the API version.
fn may_negotiate(client: &ApiClient, tag: &TagVersion) -> bool {
    let version = tag.version;
    // Each release line has its own first fixed version, such as 2.11.31 and 3.6.1 for Traefik. The newest is last.
    let fixes = &client.negotiates;
    if fixes.last().is_some_and(|newest| version >= *newest) {
        return true;
    }

    if let Some(fix) = fixes.iter().rfind(|fix| is_same_major(**fix, version)) {
        // `v3.6` may be any release of 3.6, including the fixed one.
        let may_be_fix = !tag.is_exact && is_same_minor(*fix, version);
        if version >= *fix || may_be_fix {
            return true;
        }
    }

    // A fix may be backported: 2.33.5 has it, while 2.34.0 does not.
    fixes
        .iter()
        .any(|fix| is_same_minor(*fix, version) && version >= *fix)
}

fn is_same_major(left: EngineVersion, right: EngineVersion) -> bool {
    left.0 == right.0
}

fn is_same_minor(left: EngineVersion, right: EngineVersion) -> bool {
    is_same_major(left, right) && left.1 == right.1
}

/// The repository of an image without its registry, and its tag.
fn split_repository_and_tag(image: &str) -> Option<(&str, &str)> {
    let (path, Some(tag)) = name_and_tag(image) else {
        return None;
    };

    // As in Docker, the first part is a registry only if it has a dot or a port, or is `localhost`.
    let path = match path.split_once('/') {
        Some((registry, rest)) if registry.contains(['.', ':']) || registry == "localhost" => rest,
        _ => path,
    };
    // Our table lists `library/traefik` and `traefik/traefik` as `traefik`.
    let path = path.strip_prefix("library/").unwrap_or(path);
    let path = if path == "traefik/traefik" {
        "traefik"
    } else {
        path
    };
    Some((path, tag))
}

struct TagVersion {
    version: EngineVersion,
    /// Whether the tag has all three numbers.
    is_exact: bool,
}

/// Parses a tag such as `v3.3.6`, `2.19.4-alpine` or `24-cli`.
fn parse_tag(tag: &str) -> Option<TagVersion> {
    let digits = tag.strip_prefix('v').unwrap_or(tag);
    let digits = digits.split('-').next()?;
    let numbers: Vec<u16> = digits
        .split('.')
        .map(|part| part.parse().ok())
        .collect::<Option<_>>()?;

    let version = match numbers[..] {
        [major, minor, patch] => EngineVersion(major, minor, patch),
        [major, minor] => EngineVersion(major, minor, 0),
        // Assume the first release for tags such as `docker:24`. A tag such as `traefik:3` may be any release, so it is not judged.
        [major] if major >= FIRST_DOCKER_MAJOR => EngineVersion(major, 0, 0),
        _ => return None,
    };
    Some(TagVersion {
        version,
        is_exact: numbers.len() == 3,
    })
}

fn tag_prefix(service: &Service) -> &'static str {
    match split_repository_and_tag(&service.image) {
        Some((_, tag)) if tag.starts_with('v') => "v",
        _ => "",
    }
}

fn strip_digest(image: &str) -> &str {
    image.split('@').next().unwrap_or(image)
}

fn parse_api_version(text: &str) -> Option<ApiVersion> {
    let (major, minor) = text.trim().split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(image: &str, minimum: ApiVersion) -> Option<ApiVersion> {
        let service = Service {
            image: image.into(),
            ..Service::default()
        };
        find_rejected_client(&service, minimum).map(|(_, requests)| requests)
    }

    #[test]
    fn images_that_request_an_old_version_are_rejected() {
        for (image, requests) in [
            ("traefik:v3.3.6", (1, 24)),
            ("traefik:v2.10", (1, 24)),
            ("docker.io/library/traefik:v3.6.0@sha256:00", (1, 24)),
            ("portainer/portainer-ce:2.33.4", (1, 41)),
            ("portainer/portainer-ce:2.34.0-alpine", (1, 41)),
            (
                "registry.example.com:5000/portainer/portainer-ee:2.19.4",
                (1, 41),
            ),
            ("containrrr/watchtower:1.7.1", (1, 25)),
            ("docker:24-cli", (1, 43)),
            ("docker:20.10.24", (1, 41)),
        ] {
            assert_eq!(judged(image, (1, 44)), Some(requests), "{image}");
        }
    }

    #[test]
    fn images_that_negotiate_are_unknown_or_meet_the_minimum_are_accepted() {
        for image in [
            "traefik:v3.6.1",
            "traefik:v3.6",
            "traefik:v2.11.31",
            "traefik:latest",
            "traefik",
            "portainer/portainer-ce:2.33.5",
            "portainer/portainer-ce:2.36.0",
            "docker:27",
            "docker:25.0.3-dind",
            "example/other:1.0.0",
        ] {
            assert_eq!(judged(image, (1, 44)), None, "{image}");
        }
        assert_eq!(judged("portainer/portainer-ce:2.33.4", (1, 40)), None);
        assert_eq!(judged("traefik:v3.3.6", (1, 24)), None);
    }
}
