//! What each site needs before it is deployed: images in the lab's registry, and certificates.

use super::application::Application;
use super::application::image;
use super::circumstances::{MANAGER, MEMBERS, WORKER};
use super::layout::Layout;
use super::proxies::HASHED_LOGIN;
use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_lab::{Images, Lab, Node};

/// The Debian packages of the images.
const PACKAGES: &str =
    "nginx postgresql-15 redis-server python3-psycopg2 python3-redis dnsmasq-base";

/// The certificate on the manager that has signed those of the site.
pub(super) const AUTHORITY: &str = "/srv/site/certs/ca.pem";

const SHOP: &str = include_str!("shop.py");

const IMAGE_TIMEOUT: Duration = Duration::from_secs(900);

const POSTGRES: &str = r#"set -e; export PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data PGHOST=/tmp
if [ ! -s $PGDATA/PG_VERSION ]; then
    initdb -N -A trust; echo 'host all all all md5' >> $PGDATA/pg_hba.conf; pg_ctl -o '-k /tmp' -w start
    psql -c "create user clerk password '$POSTGRES_PASSWORD'" -c 'create database store owner clerk'
    psql -U clerk store -c "create table products as select 'item ' || n as title from generate_series(1, 900) n"
    pg_ctl -w stop
fi
exec postgres -k /tmp -c 'listen_addresses=*' -c jit=off -c fsync=off"#;

const BASE_IMAGE: &str = r#"docker run --name base --network none -v /srv/site/app:/new servers sh -ec 'cp -r /new /app; chmod -R a+rX /app; chmod 1777 /tmp
    echo postgres:x:999:999::/tmp:/bin/sh >> /etc/passwd; echo root:x:0: > /etc/group
    install -d -m 700 -o 999 /var/lib/postgresql/data; python3 -c "import http.server, psycopg2, redis, tempfile"'
docker commit base base; docker rm base"#;

/// The images that share the files of the base image, each with its instructions.
const IMAGES: [(&str, &[&str]); 4] = [
    ("shop:1", &[r#"CMD ["python3", "/app/shop.py", "api"]"#]),
    (
        "nginx:1.22",
        &[
            r#"CMD ["nginx", "-e", "stderr", "-g", "daemon off;"]"#,
            "EXPOSE 80",
        ],
    ),
    (
        "postgres:15",
        &[
            r#"CMD ["sh", "/app/postgres.sh"]"#,
            "USER 999",
            "STOPSIGNAL SIGINT",
            "EXPOSE 5432",
        ],
    ),
    ("redis:7", &[r#"CMD ["redis-server"]"#, "EXPOSE 6379"]),
];

const LEDGER_PACKAGES: &str = "nginx dnsmasq-base mariadb-server-core memcached gunicorn python3-flask python3-pymysql python3-pymemcache tzdata";

/// The image has an empty database, which the engine copies into a new volume.
const MARIADB: &str = r#"set -e; small='--innodb-log-file-size=4M --innodb-buffer-pool-size=8M --innodb-use-native-aio=0 --datadir=/var/lib/mysql'
if [ "$1" = install ]; then
    mkdir -p /var/lib/mysql; cd /usr/share/mysql
    { echo 'create database mysql;'; echo 'use mysql;'; cat mysql_system_tables.sql mysql_performance_tables.sql; } | mariadbd --bootstrap --user=root $small
    exit
fi
echo "create database if not exists accounts;
create user if not exists '$MARIADB_USER' identified by '$MARIADB_PASSWORD';
grant all on accounts.* to '$MARIADB_USER';
create table if not exists accounts.bookings as select seq from accounts.seq_1_to_900;" > /var/lib/mysql/start.sql
exec mariadbd $small --skip-name-resolve --socket=/tmp/socket --init-file=/var/lib/mysql/start.sql"#;

const LEDGER_BASE_IMAGE: &str = r#"docker run --name base --network none -v /srv/site/app:/new servers sh -ec 'cp -r /new /app; chmod -R a+rX /app; chmod 1777 /tmp
    echo mysql:x:999:999::/tmp:/bin/sh >> /etc/passwd; echo root:x:0: > /etc/group; rm -rf /etc/mysql
    sh /app/mariadb.sh install; chown -R 999 /var/lib/mysql
    python3 -c "import flask, gunicorn.app.wsgiapp, gunicorn.workers.gthread, pymemcache, pymysql, configparser, zoneinfo"'
docker commit base base; docker rm base"#;

const LEDGER_IMAGES: [(&str, &[&str]); 5] = [
    IMAGES[0],
    IMAGES[1],
    (
        "ledger:1",
        &[r#"CMD ["gunicorn", "ledger:app"]"#, "WORKDIR /app"],
    ),
    (
        "mariadb:10.11",
        &[
            r#"CMD ["sh", "/app/mariadb.sh"]"#,
            "USER 999",
            "EXPOSE 3306",
        ],
    ),
    (
        "memcached:1.6",
        &[r#"CMD ["memcached"]"#, "USER 999", "EXPOSE 11211"],
    ),
];

/// A valid certificate, an expired one, one for another name, and one that is not valid yet.
const CERTIFICATES: &str = r#"mkdir /srv/site/certs; cd /srv/site/certs; key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
openssl req -x509 $key -keyout ca.key -out ca.pem -days 3650 -subj /CN=ca; openssl req $key -keyout site.key -out site.csr -subj /CN=site
printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=p\n[p]\ncommonName=supplied\n' > ca.conf
sign() { : > index; echo 01 > serial; echo subjectAltName=DNS:$2 > names
    openssl ca -batch -notext -config ca.conf -cert ca.pem -keyfile ca.key -in site.csr -extfile names -startdate ${3}0101000000Z -enddate ${4}0101000000Z > $1
    docker secret create $1 $1; }
sign site.crt shop.example 2020 2049; sign site-2.crt shop.example 2020 2021; sign site-3.crt www.shop.example 2020 2049; sign site-4.crt shop.example 2048 2049
openssl req -x509 -key site.key -days 3650 -subj /CN=placeholder -out placeholder.crt; echo "$1" > htpasswd
docker secret create site.key site.key; docker secret create htpasswd htpasswd"#;

/// The images of all layouts, for a guest.
#[must_use]
pub fn images() -> Images {
    let load = |lab: &Lab| {
        lab.start_registry()?;
        publish_images(lab.node(MANAGER), &Layout::ALL, Application::Shop)
    };
    Images {
        recipe: format!(
            "{PACKAGES}{POSTGRES}{BASE_IMAGE}{IMAGES:?}{:?}{SHOP}",
            Layout::ALL
        ),
        load,
    }
}

pub(super) fn provide(lab: &Lab, layouts: &[Layout], application: Application) -> Result<()> {
    let manager = lab.node(MANAGER);
    lab.start_registry()?;
    for node in MEMBERS {
        let assets = "mkdir -p /srv/site/assets /srv/site/empty; head -c 600000 /dev/urandom > /srv/site/assets/report.html";
        lab.node(node).shell(assets, &[])?;
    }
    if !swarm_lab::in_guest() {
        publish_images(manager, layouts, application)?;
        pull(lab.node(WORKER), "shop:1")?;
    }
    manager.shell(CERTIFICATES, &[HASHED_LOGIN])?;
    let authority = manager.read_file(AUTHORITY)?;
    lab.nodes().iter().try_for_each(|node| {
        node.write_file("/etc/ssl/certs/ca-certificates.crt", authority.clone())
    })
}

fn publish_images(manager: &Node, layouts: &[Layout], application: Application) -> Result<()> {
    let (packages, base, images) = match application {
        Application::Shop => (PACKAGES, BASE_IMAGE, &IMAGES[..]),
        Application::Ledger => (LEDGER_PACKAGES, LEDGER_BASE_IMAGE, &LEDGER_IMAGES[..]),
    };
    manager.import_packages(packages, "servers")?;
    for (name, text) in [
        ("shop.py", SHOP),
        ("postgres.sh", POSTGRES),
        ("ledger.py", include_str!("ledger.py")),
        ("mariadb.sh", MARIADB),
    ] {
        manager.write_file(&format!("/srv/site/app/{name}"), text)?;
    }
    slow_shell(manager, base)?;
    for (name, instructions) in images {
        publish(manager, "base", name, instructions)?;
    }
    let proxies: BTreeSet<&str> = layouts
        .iter()
        .filter_map(|layout| layout.conda_package())
        .collect();
    for proxy in proxies {
        manager.import_from_conda(proxy, proxy)?;
        let entrypoint = format!(r#"ENTRYPOINT ["{proxy}"]"#);
        publish(
            manager,
            proxy,
            &format!("{proxy}:latest"),
            &[&entrypoint, "CMD []", "EXPOSE 80"],
        )?;
    }
    Ok(())
}

pub(super) fn pull(node: &Node, name: &str) -> Result<()> {
    slow_shell(node, &format!("docker pull -q {}", image(name)))
}

fn publish(node: &Node, base: &str, name: &str, instructions: &[&str]) -> Result<()> {
    let (name, changes) = (image(name), instructions.join("' -c '"));
    let script = format!(
        "docker create --name new {base} sh; docker commit -c '{changes}' new {name}; docker rm new; docker push {name}"
    );
    slow_shell(node, &script)
}

fn slow_shell(node: &Node, script: &str) -> Result<()> {
    let output = node
        .command(&["sh", "-ec", script])?
        .timeout(IMAGE_TIMEOUT)
        .run()?;
    ensure!(output.success(), "`{script}` failed: {}", output.stderr);
    Ok(())
}
