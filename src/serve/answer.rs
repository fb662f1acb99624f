//! Routes a request, and builds the response.

use super::latest::Latest;
use super::token::Token;
use crate::report::{Format, Html, Json, Prometheus};
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use std::rc::Rc;
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Subject;
use swarm_terminal::Printable;

const PATHS: &str = "/healthz      ok while this server runs
/health/NAME  200 while that service works, else 503
/metrics      Prometheus metrics
/report       HTML or JSON, by the Accept header
/report.html
/report.json
";

/// The shortest interval at which a browser reloads the report.
const MIN_REFRESH_SECONDS: u64 = 5;

/// Who may read what.
#[derive(Clone)]
pub(super) struct Access {
    pub(super) clients: Clients,
    /// If it is set, reports need it. Only a client that has it gets text from the log of an application.
    pub(super) token: Option<Token>,
}

/// Who may request a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Clients {
    /// Clients on this host that use `localhost` or an address. A page of another site could resolve its own name to this
    /// host and read the report through a browser (DNS rebinding).
    Here,
    /// Every client.
    Anywhere,
}

#[derive(Clone, Copy)]
enum Representation {
    Html,
    Json,
    Metrics,
}

pub(super) async fn answer_request<B>(
    request: &Request<B>,
    access: &Access,
    latest: &Latest,
) -> Response<Full<Bytes>> {
    if access.clients == Clients::Here && !names_this_host(request.headers()) {
        let text = "this server answers on this host only; use localhost or its address\n";
        return text_response(StatusCode::MISDIRECTED_REQUEST, text);
    }

    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        let response = text_response(
            StatusCode::METHOD_NOT_ALLOWED,
            "only GET and HEAD are supported\n",
        );
        return with_header(
            response,
            header::ALLOW,
            HeaderValue::from_static("GET, HEAD"),
        );
    }

    let token = access.token.as_ref();
    let has_token = token.is_some_and(|token| token.is_in(request.headers()));
    // Every page is made from this diagnosis.
    let readable_diagnosis = async || {
        let (whole, age) = latest.diagnosis().await?;
        let readable = if has_token {
            whole
        } else {
            Rc::new(public_copy(&whole))
        };
        Ok::<_, String>((readable, age))
    };

    let path = request.uri().path();
    if let Some(service) = path.strip_prefix("/health/") {
        return match readable_diagnosis().await {
            Ok((diagnosis, age)) => {
                let (status, text) = service_health(&diagnosis, service);
                let response = text_response(status, &format!("{}\n", Printable::line(&text)));
                with_header(response, header::AGE, age.as_secs().into())
            }
            Err(why) => text_response(
                StatusCode::SERVICE_UNAVAILABLE,
                &format!("{}\n", Printable::line(&why)),
            ),
        };
    }

    let representation = match (path, negotiate_representation(request.headers())) {
        ("/metrics", _) => Representation::Metrics,
        ("/report.html", _) => Representation::Html,
        ("/report.json", _) => Representation::Json,
        ("/report", Some(accepted)) => accepted,
        (_, accepted) => return static_response(path, accepted),
    };
    let is_report = !matches!(representation, Representation::Metrics);
    if is_report && token.is_some() && !has_token {
        return login_response();
    }
    let (diagnosis, age) = match readable_diagnosis().await {
        Ok(readable) => readable,
        Err(why) => return text_response(StatusCode::SERVICE_UNAVAILABLE, &format!("{why}\n")),
    };

    let mut response = report_response(&diagnosis, representation, age);
    if matches!(representation, Representation::Html) {
        let refresh_seconds = latest.interval.as_secs().max(MIN_REFRESH_SECONDS);
        response = with_header(response, header::REFRESH, refresh_seconds.into());
    }
    with_header(response, header::AGE, age.as_secs().into())
}

fn public_copy(diagnosis: &Diagnosis) -> Diagnosis {
    const NOTE: &str = "this report quotes no log of an application. For the details, run `sudo swarm-doctor run`, \
        or start the server with SWARM_DOCTOR_TOKEN";
    let mut public = diagnosis.without_output();
    public.notes.push(NOTE.to_owned());
    public
}

fn login_response() -> Response<Full<Bytes>> {
    let text = "this report needs the server's token; send it as a bearer token, or as the password of any user\n";
    with_header(
        text_response(StatusCode::UNAUTHORIZED, text),
        header::WWW_AUTHENTICATE,
        HeaderValue::from_static("Basic realm=\"swarm-doctor\""),
    )
}

/// The responses that need no diagnosis.
fn static_response(path: &str, accepted: Option<Representation>) -> Response<Full<Bytes>> {
    match (path, accepted) {
        ("/", Some(Representation::Html)) => {
            let response = text_response(StatusCode::SEE_OTHER, "see /report\n");
            with_header(
                response,
                header::LOCATION,
                HeaderValue::from_static("/report"),
            )
        }
        ("/", _) => text_response(StatusCode::OK, PATHS),
        ("/healthz", _) => text_response(StatusCode::OK, "ok\n"),
        ("/report", None) => text_response(
            StatusCode::NOT_ACCEPTABLE,
            "available: text/html, application/json\n",
        ),
        _ => text_response(
            StatusCode::NOT_FOUND,
            &format!("no such page; available:\n{PATHS}"),
        ),
    }
}

fn with_header(
    mut response: Response<Full<Bytes>>,
    name: HeaderName,
    value: HeaderValue,
) -> Response<Full<Bytes>> {
    response.headers_mut().insert(name, value);
    response
}

/// A service is up while it has a task and no error. So a rolling update is no outage.
fn service_health(diagnosis: &Diagnosis, name: &str) -> (StatusCode, String) {
    let Some(map) = &diagnosis.services else {
        return (
            StatusCode::SERVICE_UNAVAILABLE,
            "unknown: no manager lists the services".to_owned(),
        );
    };
    let Some(service) = map.services.iter().find(|service| service.name == name) else {
        return (StatusCode::NOT_FOUND, "there is no such service".to_owned());
    };
    if let Some(error) = &service.error {
        return (StatusCode::SERVICE_UNAVAILABLE, format!("down: {error}"));
    }

    let tasks = format!("{} of {} tasks run", service.tasks.len(), service.wanted);
    if service.tasks.is_empty() {
        return (StatusCode::SERVICE_UNAVAILABLE, format!("down: {tasks}"));
    }

    // An error of a task may go unseen if its node was not examined, so the service cannot be called healthy.
    for (subject, _) in diagnosis.not_examined() {
        if let Subject::Node(node) = subject
            && service.tasks.contains(node)
        {
            return (
                StatusCode::SERVICE_UNAVAILABLE,
                format!("unknown: {tasks}, but {subject} was not examined"),
            );
        }
    }
    (StatusCode::OK, format!("ok: {tasks}"))
}

fn report_response(
    diagnosis: &Diagnosis,
    representation: Representation,
    age: Duration,
) -> Response<Full<Bytes>> {
    let html = Html { age: Some(age) };
    let (format, content_type): (&dyn Format, _) = match representation {
        Representation::Html => (&html, "text/html; charset=utf-8"),
        Representation::Json => (&Json, "application/json"),
        Representation::Metrics => (&Prometheus, "text/plain; version=0.0.4; charset=utf-8"),
    };

    let mut body = Vec::new();
    match format.render(diagnosis, &mut body) {
        Ok(()) => build_response(StatusCode::OK, content_type, body),
        Err(error) => text_response(
            StatusCode::INTERNAL_SERVER_ERROR,
            &format!("cannot write the report: {error}\n"),
        ),
    }
}

fn text_response(status: StatusCode, text: &str) -> Response<Full<Bytes>> {
    build_response(
        status,
        "text/plain; charset=utf-8",
        text.as_bytes().to_vec(),
    )
}

fn build_response(
    status: StatusCode,
    content_type: &'static str,
    body: Vec<u8>,
) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;

    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::VARY, HeaderValue::from_static("accept"));
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    response
}

/// Whether the request names this host by an address or by `localhost`.
fn names_this_host(headers: &HeaderMap) -> bool {
    let Some(host) = headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok())
    else {
        // The guard is against browsers, and they always send a readable Host header.
        return true;
    };

    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let name = name.trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost") || name.parse::<std::net::IpAddr>().is_ok()
}

/// Chooses HTML if the client prefers it, as browsers do, and else JSON. Returns `None` if the client accepts neither.
fn negotiate_representation(headers: &HeaderMap) -> Option<Representation> {
    let accept: Vec<&str> = headers
        .get_all(header::ACCEPT)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .collect();
    if accept.is_empty() {
        return Some(Representation::Json);
    }

    let accept = accept.join(",");
    let html = accepted_quality(&accept, "text/html");
    let json = accepted_quality(&accept, "application/json");
    if html > json {
        Some(Representation::Html)
    } else {
        (json > 0.0).then_some(Representation::Json)
    }
}

/// The quality from 0 to 1 that an Accept header gives to a media type. The most specific entry counts.
fn accepted_quality(accept: &str, media_type: &str) -> f32 {
    let (family, _) = media_type.split_once('/').unwrap_or_default();
    [media_type, &format!("{family}/*"), "*/*"]
        .into_iter()
        .find_map(|range| quality_of_entry(accept, range))
        .unwrap_or(0.0)
}

fn quality_of_entry(accept: &str, range: &str) -> Option<f32> {
    for entry in accept.split(',') {
        let mut parts = entry.split(';').map(str::trim);
        if parts.next()?.eq_ignore_ascii_case(range) {
            let quality = parts
                .find_map(|part| part.strip_prefix("q="))
                .unwrap_or("1");
            return Some(quality.parse().unwrap_or(0.0));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn representation(accept: &'static str) -> &'static str {
        let mut headers = HeaderMap::new();
        headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
        match negotiate_representation(&headers) {
            Some(Representation::Html) => "html",
            Some(Representation::Json) => "json",
            _ => "none",
        }
    }

    #[test]
    fn browsers_get_html_and_programs_json() {
        assert_eq!(
            representation("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"),
            "html"
        );
        assert_eq!(representation("*/*"), "json");
        assert_eq!(representation("application/json"), "json");
        assert_eq!(
            representation("application/json;q=0.5, text/html;q=0.9"),
            "html"
        );
        assert_eq!(representation("text/*"), "html");
        assert_eq!(representation("image/png"), "none");
        assert_eq!(representation("text/html;q=0"), "none");
        assert_eq!(representation("nonsense;;,q=,"), "none");
    }

    #[test]
    fn a_foreign_name_does_not_lead_here() {
        let here = |host: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, HeaderValue::from_static(host));
            names_this_host(&headers)
        };
        for host in [
            "localhost",
            "localhost:9787",
            "127.0.0.1:9787",
            "[::1]:9787",
            "[::1]",
        ] {
            assert!(here(host), "{host}");
        }
        for host in [
            "evil.example.com",
            "evil.example.com:9787",
            "localhost.evil.example.com",
            "",
        ] {
            assert!(!here(host), "{host}");
        }
    }
}
