//! The host outside the swarm. It has the name server, the load balancer, the visitors and the oracle, and is the runner of the pipeline.

use super::application::image;
use super::circumstances::{Circumstances, Entrance, MANAGER, OUTSIDE};
use super::proxies::LOGIN;
use super::setup::Setup;
use super::supplies;
use anyhow::Result;
use std::time::Duration;
use swarm_lab::{Lab, Node};

/// The first and the last have large bodies.
pub(super) const PAGES: [&str; 3] = ["/api/products", "/api/cart", "/api/report"];

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

const VISITOR_PAUSE: Duration = Duration::from_millis(400);

const BALANCER: &str = "user root;
events {}
http {
  access_log off;
  resolver 127.0.0.1 valid=1s ipv6=off;
  server {
    listen 443 ssl;
    ssl_certificate /srv/site/site.crt;
    ssl_certificate_key /srv/site/site.key;
    set $origin origin.example;
    location / {
      proxy_pass http://$origin;
      proxy_http_version 1.1;
      proxy_set_header Host $host;
      proxy_set_header X-Forwarded-Proto https;
    }
  }
}
";

const START: &str = r#"cd /srv/site; touch records visited; start='docker run -d --network host -v /srv/site:/srv/site'
$start --name names $1 dnsmasq --no-daemon --user=root --no-resolv --address=/#/ --addn-hosts=/srv/site/records
$start --name balancer $1 nginx -e stderr -c /srv/site/balancer.conf -g 'daemon off; pid /tmp/pid;'
setsid --fork sh -c 'while sleep $1; do
    [ ! -s visited ] || curl -s -m 3 --location-trusted --max-redirs 5 -u $0 $(shuf -n 1 visited)
done' $2 $3 < /dev/null > /dev/null 2>&1"#;

pub(super) struct Outside<'a>(pub(super) &'a Lab);

impl Outside<'_> {
    fn host(&self) -> &Node {
        self.0.node(OUTSIDE)
    }

    pub(super) fn start(&self) -> Result<()> {
        for file in ["site.crt", "site.key"] {
            let content = self
                .0
                .node(MANAGER)
                .read_file(&format!("/srv/site/certs/{file}"))?;
            self.host()
                .write_file(&format!("/srv/site/{file}"), content)?;
        }
        self.host()
            .write_file("/srv/site/balancer.conf", BALANCER)?;
        supplies::pull(self.host(), "nginx:1.22")?;
        let pause = swarm_lab::slowed(VISITOR_PAUSE).as_secs_f64().to_string();
        self.host()
            .shell(START, &[&image("nginx:1.22"), LOGIN, &pause])?;
        let resolver = format!("nameserver {}\n", self.host().address());
        self.0
            .nodes()
            .iter()
            .try_for_each(|node| node.write_file("/etc/resolv.conf", resolver.as_str()))
    }

    pub(super) fn set_records(&self, setup: &Setup) -> Result<()> {
        let origin = self.0.node(setup.circumstances.entry_node()).address();
        let has_balancer = setup.circumstances.entrance == Entrance::TlsInFront;
        let shop = setup.wrong_address.unwrap_or(if has_balancer {
            self.host().address()
        } else {
            origin
        });
        let records =
            format!("{shop} shop.example\n{origin} origin.example blog.example captain.example");
        self.host()
            .shell(
                r#"echo "$1" > /srv/site/records; docker kill -s HUP names"#,
                &[&records],
            )
            .map(drop)
    }

    /// From now on, visitors request one of these URLs after another.
    pub(super) fn set_traffic(&self, urls: &[String]) -> Result<()> {
        self.host().write_file("/srv/site/visited", urls.join("\n"))
    }

    /// The first page that fails, and how.
    pub(super) fn first_failure(
        &self,
        drawn: &Circumstances,
    ) -> Result<Option<(&'static str, String)>> {
        for page in PAGES {
            if let Some(failure) = self.failure(drawn, page)? {
                return Ok(Some((page, failure)));
            }
        }
        Ok(None)
    }

    /// How curl fails to get a page from the shop, if it does. Several replicas get several requests.
    pub(super) fn failure(&self, drawn: &Circumstances, page: &str) -> Result<Option<String>> {
        let (url, limit) = (
            drawn.url(page),
            swarm_lab::slowed(REQUEST_TIMEOUT).as_secs().to_string(),
        );
        let requests = 2 * drawn.replicas - 1;
        let mut curl = Vec::from_iter(
            "curl -fsS --fail-early --location-trusted --max-redirs 5 -D -".split(' '),
        );
        curl.extend(["-m", &limit, "-u", LOGIN]);
        curl.extend(["-o", "/dev/null", &url].repeat(requests));
        let output = self.host().exec(&curl)?;
        if !output.success() {
            return Ok(Some(
                output.stderr.lines().next().unwrap_or_default().to_owned(),
            ));
        }
        let signature = format!("x-shop-page: {page}");
        let signed = output
            .stdout
            .lines()
            .filter(|line| line.eq_ignore_ascii_case(&signature))
            .count();
        Ok((signed < requests).then(|| "the answer does not come from the shop".to_owned()))
    }
}
