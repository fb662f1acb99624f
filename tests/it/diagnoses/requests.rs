//! The URLs and targets that users type, and which failed requests may be repeated behind a proxy.

use swarm_diagnosis::demo;
use swarm_diagnosis::why::{Question, State, explain};
use swarm_facts::connection::Proxy::{Caddy, Haproxy, Nginx};
use swarm_facts::connection::refusal::Failed;
use swarm_facts::connection::request::{Reply, Url};

#[test]
fn only_a_request_that_the_proxy_forwarded_is_repeated() {
    const NGINX: &str = "server { listen 80; error_page 500 502 /50x.html;
        location / { proxy_pass http://api; }
        location /inner { internal; proxy_pass http://adm; }
        location /gone { return 404; }
        location /closed { return 503; proxy_pass http://adm; }
        location /hidden { deny all; error_page 403 =404 /x; proxy_pass http://adm; }
        location /limited { limit_req zone=one; proxy_pass http://adm; }
        location /login { auth_request /check; proxy_pass http://adm; } }";
    for (proxy, text, path, repeated, not_repeated) in [
        (
            Nginx,
            NGINX,
            "/",
            &[400, 404, 500, 502, 503][..],
            &[200, 302, 401, 403, 405, 407, 429][..],
        ),
        (Nginx, NGINX, "/inner", &[], &[404]),
        (Nginx, NGINX, "/%69nner", &[], &[404]),
        (Nginx, NGINX, "//inner", &[], &[404]),
        (Nginx, NGINX, "/a/../inner", &[], &[404]),
        (Nginx, NGINX, "/gone", &[], &[404]),
        (Nginx, NGINX, "/closed", &[], &[503]),
        (Nginx, NGINX, "/hidden", &[500], &[404]),
        (Nginx, NGINX, "/limited", &[500], &[503]),
        (Nginx, NGINX, "/login", &[502], &[500]),
        (
            Caddy,
            "reverse_proxy api:80\nrespond /a 503",
            "/a",
            &[500, 502],
            &[404, 503],
        ),
        (
            Caddy,
            "forward_auth login:80\nreverse_proxy api:80",
            "/",
            &[],
            &[500, 502],
        ),
        (
            Haproxy,
            "http-request tarpit if bad",
            "/",
            &[502],
            &[404, 500, 503],
        ),
    ] {
        let url: Url = format!("http://shop.example{path}").parse().unwrap();
        for status in repeated.iter().chain(not_repeated) {
            let failed = Failed {
                url: &url,
                reply: Reply::Status(*status),
                length: None,
            };
            let is_repeated = failed.reply.may_be_of_backend()
                && !failed.may_be_refused_by(proxy, &[(String::new(), text.to_owned())]);
            assert_eq!(
                is_repeated,
                repeated.contains(status),
                "{proxy:?} {path} {status}"
            );
        }
    }
}

#[test]
fn traefik_may_refuse_with_its_own_404_or_in_a_middleware() {
    let url: Url = "http://shop.example/".parse().unwrap();
    let mut service = demo::site().unwrap().snapshot.services.items()[0].clone();
    for (middleware, status, length, may_be_refused) in [
        ("zip", 404, 19, true),
        ("zip", 404, 0, false),
        ("zip", 500, 0, false),
        ("zip,login@file", 500, 0, true),
        ("login@file", 502, 11, false),
    ] {
        let labels = [
            ("routers.a.rule", "Host(`shop.example`)"),
            ("routers.a.middlewares", middleware),
            ("middlewares.zip.compress", "true"),
        ];
        service.labels = labels
            .map(|(label, value)| (format!("traefik.http.{label}"), value.to_owned()))
            .into();
        let failed = Failed {
            url: &url,
            reply: Reply::Status(status),
            length: Some(length),
        };
        assert_eq!(
            failed.may_be_refused_by_traefik(&[], std::slice::from_ref(&service), &[]),
            may_be_refused,
            "{middleware} {status}"
        );
    }
}

#[test]
fn a_valid_host_is_accepted_and_an_error_repeats_no_password() {
    for url in [
        "http://1shop.example:8080/",
        "http://192.0.2.1.nip.example/",
        "HTTP://ann:made-up@shop.example/",
    ] {
        assert!(
            matches!(Question::of(url, None), Ok(Question::Url(_))),
            "{url}"
        );
    }
    for (target, host) in [
        ("1db:5432", "1db"),
        ("postgres://ann:a=b@db/x", "db"),
        ("jdbc:postgresql://db/x", "db"),
    ] {
        let connection = Question::Connection {
            client: "web".into(),
            host: host.into(),
            port: Some(5432),
        };
        assert_eq!(Question::of("web", Some(target)), Ok(connection));
    }
    for wrong in [
        "http://ann:made-up@shop:99999/",
        "ftp://ann:made-up@shop/",
        "ann:made-up@shop:80",
    ] {
        assert!(
            !Question::of(wrong, None).unwrap_err().contains("made-up"),
            "{wrong}"
        );
    }
}

#[test]
fn the_answer_repeats_a_url_without_its_secret_parts() {
    let site = demo::site().unwrap();
    let url = "https://shop.example/oauth2/123e4567-e89b-12d3-a456-426614174000?code=tulip";
    let answer = explain(url, None, &site.snapshot, &site.diagnosis).unwrap();
    assert_eq!(answer.question, "'https://shop.example/oauth2/***?***'");
}

#[test]
fn a_target_is_followed_whatever_the_client_is_called() {
    let site = demo::site().unwrap();
    let hops = |client| {
        explain(client, Some("db:6380"), &site.snapshot, &site.diagnosis)
            .unwrap()
            .hops
    };
    assert_eq!(hops("api"), hops("shop_api"));
    for no_client in ["shop", "node1"] {
        assert!(
            hops(no_client)
                .iter()
                .any(|hop| hop.state == State::Unknown && hop.what.contains("db:6380"))
        );
    }
}
