use super::*;
use std::cell::Cell;
use swarm_diagnosis::demo;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Runs a test against a server on a free local port. Its first examination succeeds, and each later one never ends.
async fn with_server<T>(interval: Duration, test: impl AsyncFnOnce(SocketAddr) -> T) -> T {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();

    let latest = Rc::new(Latest::new(interval));
    let has_examined = Cell::new(false);
    let examine = async || {
        if has_examined.replace(true) {
            std::future::pending::<()>().await;
        }
        Ok(swarm_examine::diagnose(&demo::without_leader().unwrap()))
    };

    let access = Access {
        clients: Clients::Here,
        token: None,
    };
    tokio::select! {
        never = listen(listener, access, Rc::clone(&latest)) => match never {},
        never = latest.keep_fresh(examine) => match never {},
        outcome = test(address) => outcome,
    }
}

async fn send_request(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    // A server that ends a bad connection may reset it.
    drop(stream.read_to_end(&mut answer).await);
    String::from_utf8_lossy(&answer).into_owned()
}

async fn get(address: SocketAddr, path: &str, accept: &str) -> String {
    send_request(
        address,
        &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nAccept: {accept}\r\n\r\n"),
    )
    .await
}

#[tokio::test]
async fn each_route_serves_its_content_type() {
    with_server(Duration::from_secs(60), async |address| {
        assert!(
            get(address, "/healthz", "*/*")
                .await
                .ends_with("\r\n\r\nok\n")
        );

        for (path, accept, kind, word) in [
            (
                "/metrics",
                "*/*",
                "text/plain; version=0.0.4",
                "swarm_doctor_info{",
            ),
            ("/report", "text/html", "text/html", "<!DOCTYPE html>"),
            (
                "/report",
                "*/*",
                "application/json",
                "\"schema\": \"swarm-doctor.report/v1\"",
            ),
            (
                "/report.html?x=1",
                "application/json",
                "text/html",
                "</html>",
            ),
            (
                "/report.json",
                "text/html",
                "application/json",
                "\"findings\"",
            ),
        ] {
            let answer = get(address, path, accept).await;
            assert!(
                answer.starts_with("HTTP/1.1 200 OK\r\n"),
                "{path}: {answer}"
            );
            assert!(answer.contains("\r\nage: "), "{path}: {answer}");
            assert!(
                answer.contains(&format!("content-type: {kind}")) && answer.contains(word),
                "{path}: {answer}"
            );
        }
    })
    .await;
}

#[tokio::test]
async fn a_bad_request_gets_a_clear_answer() {
    with_server(Duration::from_secs(60), async |address| {
        for (request, status, word) in [
            (
                "GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n",
                "404",
                "/report.json",
            ),
            (
                "POST /report HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n",
                "405",
                "allow: GET, HEAD",
            ),
            (
                "GET /report HTTP/1.1\r\nHost: localhost\r\nAccept: image/png\r\n\r\n",
                "406",
                "text/html",
            ),
            (
                "GET /report HTTP/1.1\r\nHost: evil.example.com\r\n\r\n",
                "421",
                "on this host only",
            ),
            ("nonsense\r\n\r\n", "400", ""),
        ] {
            let answer = send_request(address, request).await;
            assert!(
                answer.starts_with(&format!("HTTP/1.1 {status} ")),
                "{request}: {answer}"
            );
            assert!(answer.contains(word), "{request}: {answer}");
        }

        let browser = send_request(
            address,
            "GET / HTTP/1.1\r\nHost: localhost\r\nAccept: text/html\r\n\r\n",
        )
        .await;
        assert!(
            browser.starts_with("HTTP/1.1 303 ") && browser.contains("location: /report"),
            "{browser}"
        );

        let program = send_request(address, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
        assert!(
            program.starts_with("HTTP/1.1 200 ") && program.contains("/metrics"),
            "{program}"
        );

        let long = format!(
            "GET /{} HTTP/1.1\r\nHost: localhost\r\n\r\n",
            "x".repeat(100_000)
        );
        assert!(send_request(address, &long).await.starts_with("HTTP/1.1 4"));

        let head = send_request(address, "HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
        assert!(
            head.starts_with("HTTP/1.1 200 OK") && head.ends_with("\r\n\r\n"),
            "{head}"
        );
    })
    .await;
}

#[tokio::test]
async fn a_hung_examination_delays_no_answer_and_its_old_result_ends_as_503() {
    let interval = Duration::from_secs(1);
    with_server(interval, async |address| {
        let answer = get(address, "/metrics", "*/*").await;
        assert!(
            answer.starts_with("HTTP/1.1 200") && answer.contains("\r\nage: "),
            "{answer}"
        );

        tokio::time::sleep(interval * 3).await;
        let answer = get(address, "/metrics", "*/*").await;
        assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
    })
    .await;
}

#[tokio::test]
async fn silent_clients_do_not_block_other_clients() {
    with_server(Duration::from_secs(60), async |address| {
        let silent: Vec<_> =
            futures_util::future::join_all((0..8).map(|_| TcpStream::connect(address))).await;
        assert!(get(address, "/healthz", "*/*").await.ends_with("ok\n"));
        drop(silent);
    })
    .await;
}

const TOKEN: &str = "0123456789abcdef";

/// The answers to a request for each page, from a server whose swarm has a service that logs `FLAVOUR`.
async fn pages(token: Option<&str>, authorization: &str) -> [String; 5] {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let crashing = swarm_support::Scenario::named("service/crash-loop/fires-last-error");
    let latest = Rc::new(Latest::new(Duration::from_secs(60)));
    let examine = async || Ok(swarm_examine::diagnose(&crashing.bundle));
    let access = Access {
        clients: Clients::Here,
        token: token.map(|token| Token::new(token).unwrap()),
    };

    let paths = [
        "/report",
        "/report.json",
        "/report.html",
        "/health/app",
        "/metrics",
    ];
    let requests = paths.map(|path| async move {
        let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{authorization}\r\n");
        send_request(address, &request).await
    });
    tokio::select! {
        never = listen(listener, access, Rc::clone(&latest)) => match never {},
        never = latest.keep_fresh(examine) => match never {},
        answers = futures_util::future::join_all(requests) => answers.try_into().unwrap(),
    }
}

#[tokio::test]
async fn only_a_client_with_the_token_reads_what_an_application_logs() {
    let bearer = format!("Authorization: Bearer {TOKEN}\r\n");
    let basic = "Authorization: Basic YW5uOjAxMjM0NTY3ODlhYmNkZWY=\r\n";
    let wrong = "Authorization: Bearer 0123456789abcdeg\r\n";
    for (token, authorization, report_status, is_quoted) in [
        (None, "", "200", false),
        (None, bearer.as_str(), "200", false),
        (Some(TOKEN), "", "401", false),
        (Some(TOKEN), wrong, "401", false),
        (Some(TOKEN), bearer.as_str(), "200", true),
        (Some(TOKEN), basic, "200", true),
    ] {
        let answers = pages(token, authorization).await;
        assert_eq!(
            answers.each_ref().map(|answer| &answer[9..12]),
            [report_status, report_status, report_status, "503", "200"]
        );
        assert_eq!(
            answers.each_ref().map(|answer| answer.contains("FLAVOUR")),
            [is_quoted, is_quoted, is_quoted, is_quoted, false],
            "{token:?} {authorization}"
        );
    }
    assert!(Token::new("short").is_err());
}
