//! `why URL` on a site whose services all stay at 1/1. curl on another host is the oracle.

use crate::doctor::{Report, install, parsed};
use crate::needs_a_lab;
use std::time::Duration;
use swarm_lab::Lab;

/// nginx with a valid certificate on 8443 and an expired one on 9443, before a CGI program, a server of files and one whose
/// queue of connections is full.
const SITE: &str = r#"
set -e
mkdir -p /srv/site/www/cgi-bin; cd /srv/site
key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
openssl req -x509 $key -keyout ca.key -out ca.pem -subj /CN=ca
openssl req $key -keyout site.key -out site.csr -subj /CN=shop.example
echo subjectAltName=DNS:shop.example > names; : > index; echo 01 > serial
openssl x509 -req -in site.csr -CA ca.pem -CAkey ca.key -extfile names -out site.crt
printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=p\n[p]\ncommonName=supplied\n' > ca.conf
openssl ca -batch -notext -config ca.conf -cert ca.pem -keyfile ca.key -in site.csr -extfile names \
    -startdate 20200101000000Z -enddate 20200401000000Z -out old.crt
cat > www/cgi-bin/price <<'END'
#!/bin/sh
if [ -n "$CURRENCY" ]; then printf 'Content-Type: text/plain\r\n\r\n7\n'; else printf 'HTTP/1.0 500 Error\r\n\r\n'; fi
END
cat > www/cgi-bin/purge <<'END'
#!/bin/sh
echo >> /site/purged
case $PATH_INFO in
/slow) sleep 2; printf 'Content-Type: text/plain\r\n\r\n7\n' ;;
*) echo "error: cannot purge $REQUEST_URI" >&2; printf 'HTTP/1.0 500 Error\r\n\r\n' ;;
esac
END
chmod +x www/cgi-bin/*; echo misrouted > www/cart
cat > nginx.conf <<'END'
user root; pid /tmp/nginx.pid; error_log stderr; daemon off; events {}
http { access_log /site/access.log; access_log /dev/stdout; resolver 127.0.0.11 valid=1s ipv6=off; ssl_certificate_key /site/site.key;
  server { listen 9443 ssl; ssl_certificate /site/old.crt; return 200; }
  server { listen 8443 ssl; ssl_certificate /site/site.crt;
    set $api api;
    set $files files;
    set $busy busy;
    location /login { return 401; } location /flaky { if ($arg_fail) { return 502; } return 200; }
    location /moved { return 302 /redirected; } location /account { return 302 /signin; } location /signin { return 200; }
    location /cgi-bin/ { proxy_pass http://$api:8000; }
    location /busy/ { proxy_connect_timeout 2s; proxy_pass http://$busy:8000; }
    location /old/ { proxy_pass http://$files:81; }
    location / { proxy_pass http://$files:8000; }
    location /cgi-bin/purge/denied { deny all; proxy_pass http://$api:8000; }
    location /cgi-bin/purge/inner { internal; proxy_pass http://$api:8000; }
    location /cgi-bin/purge/gone { return 404; } } }
END
docker network create -d overlay app
create='docker service create -d -q --no-resolve-image --stop-grace-period 1s --update-monitor 1s --endpoint-mode dnsrr --network app
    --constraint node.hostname==node1 --mount type=bind,src=/srv/site,dst=/site'
$create --name api -e CURRENCY=EUR lab/busybox:1 httpd -f -p 8000 -h /site/www
$create --name files lab/busybox:1 sh -c 'head -c 900000 /dev/zero > /var/www/large; exec httpd -f -p 8000 -h /var/www'
$create --name busy python:3 python3 -c 'import socket, time
server = socket.create_server(("", 8000), backlog=1)
waiting = [socket.create_connection(("127.0.0.1", 8000)) for _ in range(2)]
time.sleep(9999)'
$create --name front -p mode=host,published=8443,target=8443 -p mode=host,published=9443,target=9443 \
    --mount type=bind,src=/srv/site/nginx.conf,dst=/etc/nginx/nginx.conf nginx:1.22 sh -c 'echo root:x:0: > /etc/group; exec nginx -e stderr'
"#;

/// Gives the proxy a wrong MAC address for the server of files.
const WRONG_MAC: &str = r#"
addr=$(docker inspect -f '{{.NetworkSettings.Networks.app.IPAddress}}' $(docker ps -q -f name=files))
inside="nsenter -n -t $(docker inspect -f '{{.State.Pid}}' $(docker ps -q -f name=front))"
$inside ip neigh replace "$addr" lladdr 02:00:00:00:00:99 nud permanent dev $($inside ip -o route get "$addr" | cut -d' ' -f3)
"#;

/// Runs a script in the network namespace of a service. Then the ARP caches expire. A packet from the load balancer
/// would make the server send a request of its own, from which the proxy learns its MAC address.
const CHANGE_NETWORK: &str = r#"
set -e
inside() { nsenter -n -t "$(docker inspect -f '{{.State.Pid}}' $(docker ps -q -f name=$1))" sh -c "$2"; }
inside "$1" "$2"
for service in files front; do inside $service 'ip neigh flush all'; done
for balancer in /run/docker/netns/lb_*; do nsenter --net=$balancer ip neigh flush all; done
"#;

/// Waits until curl on the other host gets this status, where 000 is none.
fn curl_gets(lab: &Lab, url: &str, status: &str) {
    let to_node = format!("::{}:", lab.node("node1").address());
    let script = "curl -s --noproxy '*' -m 5 --cacert /ca.pem --connect-to \"$1\" -o /dev/null -w '%{http_code}' \"$2\" || true";
    let has_status = || Ok(lab.node("node2").shell(script, &[&to_node, url])?.trim() == status);
    lab.wait(
        &format!("{status} for {url}"),
        Duration::from_secs(120),
        has_status,
    )
    .unwrap();
}

#[track_caller]
fn why(lab: &Lab, arguments: &[&str], exit: i32, says: &str) -> Report {
    let command = [
        "env",
        "SSL_CERT_FILE=/srv/site/ca.pem",
        "swarm-doctor",
        "why",
        "-o",
        "json",
        "--timeout",
        "20s",
    ];
    let answer = parsed(lab.node("node1"), &[&command, arguments].concat(), None);
    let said = if exit == 1 {
        &answer.json["findings"][0]["summary"]
    } else {
        &answer.json
    };
    assert!(
        answer.exit == exit && said.to_string().contains(says),
        "{arguments:?}: {:#}",
        answer.json
    );
    answer
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_answer_agrees_with_curl_and_names_the_service() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).nodes(1).up().unwrap();
    let manager = lab.node("node1");
    install(manager);
    manager.import_packages("nginx", "nginx:1.22").unwrap();
    manager
        .import_packages("python3-minimal", "python:3")
        .unwrap();
    manager.shell(SITE, &[]).unwrap();
    lab.node("node2")
        .write_file("/ca.pem", manager.read_file("/srv/site/ca.pem").unwrap())
        .unwrap();
    let access_log =
        || String::from_utf8(manager.read_file("/srv/site/access.log").unwrap()).unwrap();
    let price = "https://shop.example:8443/cgi-bin/price";
    curl_gets(&lab, price, "200");

    let with_login = "https://ann:made-up@shop.example:8443/cgi-bin/price";
    manager.exec(&["swarm-doctor", "run"]).unwrap();
    assert!(
        manager
            .exec(&["swarm-doctor", "why", "--no-request", price])
            .unwrap()
            .stdout
            .contains("No request was sent")
    );
    assert!(!access_log().contains("swarm-doctor"));
    why(&lab, &[with_login], 0, "gets HTTP 200");
    assert_eq!(
        (
            access_log().matches("swarm-doctor/").count(),
            access_log().contains("ann")
        ),
        (1, false)
    );

    // An update that leaves the task running, healed by the remedy as it is printed.
    manager
        .docker(&[
            "service",
            "update",
            "-d",
            "--no-resolve-image",
            "--env-rm",
            "CURRENCY",
            "api",
        ])
        .unwrap();
    curl_gets(&lab, price, "500");
    let answer = why(
        &lab,
        &[price, "--save", "/b.tar.zst"],
        1,
        "the request to api gets HTTP 500",
    );
    // The program logs nothing, so only the time points to the update.
    let step = &answer.json["findings"][0]["remedy"]["steps"][1];
    assert_eq!(step["alternative"], true);
    assert!(
        step["text"].as_str().unwrap().contains("CURRENCY"),
        "{step}"
    );
    manager
        .shell(step["commands"][0].as_str().unwrap(), &[])
        .unwrap();
    curl_gets(&lab, price, "200");
    why(
        &lab,
        &[price, "--bundle", "/b.tar.zst"],
        1,
        "the request to api gets HTTP 500",
    );

    for (url, status, exit, says) in [
        ("https://shop.example:8443/large", "200", 0, "gets HTTP 200"),
        (
            "https://shop.example:8443/moved",
            "302",
            1,
            "which answers 404",
        ),
        (
            "https://shop.example:8443/login",
            "401",
            3,
            "no login was sent",
        ),
        (
            "https://shop.example:8443/account",
            "302",
            3,
            "that is a login page",
        ),
        (
            "https://shop.example:8443/cart",
            "404",
            1,
            "front forwards the request to files (line 13",
        ),
        (
            "https://shop.example:8443/old/",
            "502",
            1,
            "files listens on 8000",
        ),
        (
            "https://shop.example:8443/busy/",
            "504",
            1,
            "busy on node1 is overloaded",
        ),
        (
            "https://shop.example:9443/",
            "000",
            1,
            "front serves expired on 2020-04-01",
        ),
        (
            "https://blog.example:8443/large",
            "000",
            1,
            "is not valid for blog.example",
        ),
    ] {
        curl_gets(&lab, url, status);
        why(&lab, &[url], exit, says);
    }
    assert!(access_log().contains("/redirected"));

    for (path, exit, says, carried_out) in [
        ("denied", 3, "HTTP 403", 0),
        ("inner", 1, "HTTP 404", 0),
        ("gone", 1, "nginx answers by itself", 0),
        ("slow", 0, "the request to api is slow", 1),
        (
            "made-up-2020?code=made-up",
            1,
            "cannot purge /cgi-bin/purge/***",
            2,
        ),
    ] {
        manager.write_file("/srv/site/purged", "").unwrap();
        let answer = why(
            &lab,
            &[&format!("https://shop.example:8443/cgi-bin/purge/{path}")],
            exit,
            says,
        )
        .json
        .to_string();
        assert_eq!(
            manager.read_file("/srv/site/purged").unwrap().len(),
            carried_out,
            "{path}"
        );
        assert_eq!(
            answer.contains("2 GET requests were sent"),
            carried_out == 2,
            "{answer}"
        );
        assert!(!answer.contains("made-up"), "{answer}");
    }

    let large = "https://shop.example:8443/large";
    let heals = |answer: Report| {
        let command = &answer.json["findings"][0]["remedy"]["steps"][0]["commands"][0];
        manager.shell(command.as_str().unwrap(), &[]).unwrap();
        curl_gets(&lab, large, "200");
    };

    // The bridge floods these packets, so they are last seen at the server.
    manager.shell(WRONG_MAC, &[]).unwrap();
    curl_gets(&lab, large, "000");
    let answer = why(
        &lab,
        &[large],
        1,
        "the task of front, at a static ARP entry",
    );
    heals(answer);

    // The proxy sends no ARP. The doctor's own request must neither heal that nor blame the server.
    let mute = "nft 'add table arp mute; add chain arp mute out { type filter hook output priority 0; policy drop; }'";
    manager.shell(CHANGE_NETWORK, &["front", mute]).unwrap();
    for _ in 0..2 {
        why(
            &lab,
            &["front", "files:8000"],
            1,
            "no packet leaves the task of front",
        );
    }
    manager
        .shell(CHANGE_NETWORK, &["front", "nft delete table arp mute"])
        .unwrap();

    // Again no packet leaves the proxy, but now the fault is with the server.
    manager
        .shell(
            CHANGE_NETWORK,
            &["files", "echo 8 > /proc/sys/net/ipv4/conf/all/arp_ignore"],
        )
        .unwrap();
    curl_gets(&lab, large, "502");
    let answer = why(
        &lab,
        &[large],
        1,
        "the task of files receives ARP requests and does not answer",
    );
    heals(answer);

    // The replies leave through docker_gwbridge, so they are last seen on the node. The server goes on repeating them,
    // which would refill the ARP caches, so this comes after those cases.
    let astray = "ip route add 10.0.1.0/25 via $(ip route show default | cut -d' ' -f3)";
    let no_filter = "for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 > $file; done";
    manager
        .shell(
            CHANGE_NETWORK,
            &["files", &format!("{no_filter}; {astray}")],
        )
        .unwrap();
    curl_gets(&lab, large, "000");
    heals(why(
        &lab,
        &[large],
        1,
        "the task of files, at a route that sends 10.0.1.0/25 out",
    ));

    let flaky = "https://shop.example:8443/flaky";
    for _ in 0..3 {
        curl_gets(&lab, flaky, "200");
        curl_gets(&lab, &format!("{flaky}?fail=1"), "502");
    }
    why(&lab, &[flaky], 3, "3 of the last 6 for /flaky failed");
}

/// nginx takes turns between two replicas. Each fails while the host has a file with its slot.
const TWO_REPLICAS: &str = r#"
set -e
mkdir -p /srv/site/cgi-bin; cd /srv/site
cat > cgi-bin/index.cgi <<'END'
#!/bin/sh
if [ -e /site/$SLOT ]; then printf 'HTTP/1.0 500 Error\r\n\r\n'; else printf 'Content-Type: text/plain\r\n\r\n7\n'; fi
END
chmod +x cgi-bin/*
echo 'user root; pid /tmp/nginx.pid; error_log stderr; daemon off; events {}
http { access_log off; server { listen 8080; location / { proxy_pass http://api:8000; } } }' > nginx.conf
docker network create -d overlay app
create='docker service create -q --no-resolve-image --update-monitor 1s --endpoint-mode dnsrr --network app'
$create --name api --replicas 2 -e 'SLOT={{.Task.Slot}}' --mount type=bind,src=/srv/site,dst=/site lab/busybox:1 httpd -f -p 8000 -h /site
$create --name front -p mode=host,published=8080,target=8080 \
    --mount type=bind,src=/srv/site/nginx.conf,dst=/etc/nginx/nginx.conf nginx:1.22 sh -c 'echo root:x:0: > /etc/group; exec nginx -e stderr'
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn one_failing_replica_fails_the_request() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let manager = lab.node("node1");
    install(manager);
    manager.import_packages("nginx", "nginx:1.22").unwrap();
    manager.shell(TWO_REPLICAS, &[]).unwrap();
    let url = format!("http://{}:8080/", manager.address());
    why(&lab, &["front", "--wait", "100s"], 0, "1 of 1 tasks");

    why(&lab, &[&url], 0, "gets HTTP 200");

    // After a request that fails, it is the turn of the replica that works.
    manager.write_file("/srv/site/2", "").unwrap();
    manager
        .shell(
            r#"for try in 1 2; do curl -fs --noproxy '*' "$1" || exit 0; done; exit 1"#,
            &[&url],
        )
        .unwrap();
    why(&lab, &[&url], 1, "HTTP 500");
}
