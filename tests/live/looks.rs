//! The requests of a plain `run`. The servers' own logs are the oracle.

use crate::doctor::{install, run, run_as};
use crate::needs_a_lab;
use std::time::Duration;
use swarm_lab::Lab;

/// A start page that fails once `/srv/site/broken` exists, and a server on another port that keeps whatever it is sent.
const SITE: &str = r#"
mkdir -p /srv/site/cgi-bin; cd /srv/site; : > visits; : > received
cat > cgi-bin/index.cgi <<'END'
#!/bin/sh
echo "$HTTP_USER_AGENT" >> /site/visits
if [ -e /site/broken ]; then printf 'HTTP/1.0 500 Error\r\n\r\n'; else printf 'Content-Type: text/plain\r\n\r\nshop\n'; fi
END
chmod +x cgi-bin/index.cgi; echo 'requests = false' > quiet.toml
create='docker service create -d -q --no-resolve-image --stop-grace-period 1s --mount type=bind,src=/srv/site,dst=/site'
$create --name shop -p mode=host,published=80,target=80 lab/busybox:1 httpd -f -p 80 -h /site
$create --name store -p mode=host,published=7000,target=7000 lab/busybox:1 nc -ll -p 7000 -e sh -c 'cat >> /site/received'
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_plain_run_requests_the_start_page_and_no_port_that_may_not_speak_http() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    node.shell(SITE, &[]).unwrap();
    let read = |file: &str| node.shell("cat /srv/site/$1", &[file]).unwrap();
    lab.wait("a visit", Duration::from_secs(60), || {
        Ok(run(node).exit == 0 && read("visits").starts_with("swarm-doctor/"))
    })
    .unwrap();

    node.shell(": > /srv/site/broken; : > /srv/site/visits", &[])
        .unwrap();
    let quiet = run_as(node, &["--config", "/srv/site/quiet.toml"], None);
    assert_eq!((quiet.exit, read("visits").as_str()), (0, ""));

    // A site fails only once its service has had time to start.
    lab.wait("a verdict", Duration::from_secs(90), || {
        Ok(run(node).exit != 3)
    })
    .unwrap();
    node.shell(": > /srv/site/visits", &[]).unwrap();
    let broken = run(node);
    assert_eq!(
        (broken.exit, broken.causes()),
        (1, vec!["service/request-failed"]),
        "{:#}",
        broken.json
    );
    assert_eq!(read("visits").lines().count(), 2);
    assert_eq!(read("received"), "");
}
