//! The site in a lab of a manager, a worker and a host outside the swarm, from which curl says whether it works.

use super::stack::{Layout, SERVICES, Stack};
use crate::fault::Swarm;
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::{Result, bail};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;
use swarm_lab::{Lab, Node};

/// The first and the last have large bodies.
pub(super) const URLS: [&str; 3] =
    ["https://shop.example/api/products", "https://shop.example/api/cart", "https://shop.example/api/report"];

/// The Debian packages of its image.
pub const PACKAGES: &str = "nginx postgresql-15 redis-server python3-psycopg2 python3-redis";

const POSTGRES: &str = r#"set -e; export PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data PGHOST=/tmp
if [ ! -s $PGDATA/PG_VERSION ]; then
    initdb -N -A trust; echo 'host all all all md5' >> $PGDATA/pg_hba.conf; pg_ctl -o '-k /tmp' -w start
    psql -c "create user clerk password '$POSTGRES_PASSWORD'" -c 'create database store owner clerk'
    psql -U clerk store -c "create table products as select 'item ' || n as title from generate_series(1, 900) n"
    pg_ctl -w stop
fi
exec postgres -k /tmp -c 'listen_addresses=*' -c jit=off -c fsync=off"#;

const IMAGES: &str = r#"cd /srv/site; mkdir -p assets empty; head -c 600000 /dev/urandom > assets/report.html
docker run --name base --network none -v /srv/site/app:/new servers sh -ec 'cp -r /new /app; chmod -R a+rX /app; chmod 1777 /tmp
    echo postgres:x:999:999::/tmp:/bin/sh >> /etc/passwd; echo root:x:0: > /etc/group
    install -d -m 700 -o 999 /var/lib/postgresql/data; python3 -c "import http.server, psycopg2, redis, tempfile, urllib.request"'
docker commit base example/shop:1; docker rm base
for name in nginx:1.22 postgres:15 redis:7; do docker tag example/shop:1 $name; done"#;

/// A valid certificate, an expired one, one for another name, and one that is not valid yet.
const CERTIFICATES: &str = r#"cd /srv/site; key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
openssl req -x509 $key -keyout ca.key -out ca.pem -subj /CN=ca; openssl req $key -keyout site.key -out site.csr -subj /CN=site
printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=p\n[p]\ncommonName=supplied\n' > ca.conf
sign() { : > index; echo 01 > serial; echo subjectAltName=DNS:$2 > names
    openssl ca -batch -notext -config ca.conf -cert ca.pem -keyfile ca.key -in site.csr -extfile names -startdate ${3}0101000000Z -enddate ${4}0101000000Z | docker secret create $1 -; }
sign site.crt shop.example 2020 2049; sign site-2.crt shop.example 2020 2021; sign site-3.crt www.shop.example 2020 2049; sign site-4.crt shop.example 2048 2049
docker secret create site.key site.key"#;

pub(super) struct Site {
    scene: Scene,
    pub(super) layout: Layout,
}

impl Site {
    pub(super) fn up(layout: Layout, bench: &Bench) -> Result<Self> {
        let site = Self { scene: Scene::up(Swarm { managers: 1, workers: 1, nodes: 1 }, bench)?, layout };
        site.lab().start_ssh()?;
        site.lab().node("node3").stop_engine()?;
        for node in &site.lab().nodes()[..2] {
            node.import_packages(PACKAGES, "servers")?;
            node.shell("mkdir -p /srv/site/app", &[])?;
            node.write_file("/srv/site/app/shop.py", include_str!("shop.py"))?;
            node.write_file("/srv/site/app/postgres.sh", POSTGRES)?;
            let built = node.command(&["sh", "-ec", IMAGES])?.timeout(Duration::from_secs(600)).run()?;
            anyhow::ensure!(built.success(), "no images: {}", built.stderr);
        }
        if layout.traefik {
            site.manager().import_from_conda("traefik", "traefik:v3.7")?;
        }
        site.manager().shell(CERTIFICATES, &[])?;
        let authority = site.manager().read_file("/srv/site/ca.pem")?;
        for node in site.lab().nodes() {
            node.shell("mkdir -p /etc/ssl/certs", &[])?;
            node.write_file("/etc/ssl/certs/ca-certificates.crt", authority.clone())?;
        }
        for service in SERVICES.into_iter().rev().chain(["client"]) {
            site.deploy(&Stack::new(layout), service, true)?;
        }
        site.works_within(Duration::from_secs(180))?;
        Ok(site)
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.scene.lab
    }

    pub(super) fn manager(&self) -> &Node {
        self.lab().node("node1")
    }

    /// Deploys one service, and waits until swarm has acted. A first deployment leaves no earlier specification.
    pub(super) fn deploy(&self, stack: &Stack, service: &str, is_first: bool) -> Result<()> {
        const ACTED: &str = r#"docker service inspect -f '{{with .UpdateStatus}}{{.State}}{{end}}' shop_$1 | grep -qv updating
            docker service ps --format '{{.CurrentState}}' shop_$1 | grep -Eq '^(Running|Failed|Rejected)'"#;
        let limit = Duration::from_secs(90);
        if is_first && self.manager().docker(&["service", "rm", &format!("shop_{service}")]).is_ok() {
            let node = self.lab().node(self.layout.node_of(service));
            let is_gone = || Ok(node.shell("sleep 1; docker ps -q -f name=shop_$1", &[service])?.is_empty());
            self.lab().wait("end of the old task", limit, is_gone)?;
        }
        let config = stack.configs.get(service).map_or("", |(_, text)| text);
        let mut digest = DefaultHasher::new();
        config.hash(&mut digest);
        self.manager().write_file("/srv/site/config", config)?;
        let file = stack.file(service, &format!("{service}-{}", digest.finish() % 1_000_000));
        self.manager().write_file("/srv/site/stack.yml", file)?;
        self.manager().shell("docker stack deploy --resolve-image never -c /srv/site/stack.yml shop", &[])?;
        let has_acted = || Ok(self.manager().shell(&format!("sleep 2; {ACTED}"), &[service]).is_ok());
        self.lab().wait("new task", limit, has_acted)
    }

    /// How curl fails at a URL, if it does.
    pub(super) fn failure(&self, url: &str) -> Option<String> {
        self.layout.entrances().into_iter().find_map(|node| self.failure_at(node, url))
    }

    fn failure_at(&self, node: &str, url: &str) -> Option<String> {
        let to_node = format!("::{}:", self.lab().node(node).address());
        let curl =
            ["curl", "-fsS", "--noproxy", "*", "-m", "10", "-o", "/dev/null", "--connect-to", &to_node, url];
        match self.lab().node("node3").exec(&curl) {
            Ok(output) if output.success() => None,
            Ok(output) => Some(output.stderr.lines().next().unwrap_or_default().to_owned()),
            Err(error) => Some(error.to_string()),
        }
    }

    pub(super) fn works_within(&self, limit: Duration) -> Result<()> {
        self.lab().wait("working site", limit, || {
            std::thread::sleep(Duration::from_secs(1));
            URLS.iter().find_map(|url| self.failure(url)).map_or(Ok(true), |failure| bail!(failure))
        })
    }
}
