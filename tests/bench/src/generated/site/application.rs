//! The two applications that a site may run. They serve the same pages with other programs, settings and errors.

use super::layout::Layout;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use swarm_lab::REGISTRY;

/// The programs behind the proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Application {
    /// Python's own web server, PostgreSQL and Redis.
    Shop,
    /// Flask under gunicorn, MariaDB and memcached.
    Ledger,
}

/// The path in the container and the text, for each part that has a config.
pub(super) type Configs = BTreeMap<&'static str, (&'static str, String)>;

const SHOP: &str = r#"{
  "table": "products",
  "column": "title",
  "template": "/assets/report.html",
  "version": 1 }
"#;

const REDIS: &str = "port 6379\nprotected-mode no\nmaxmemory 64000000\ndatabases 16\n";

const LEDGER: &str = "[database]
charset = utf8mb4
journal = bookings
page_size = 500
[export]
letterhead = /usr/share/ledger/report.html
compression = 1
";

const MARIADB: &str = "[mysqld]
port = 3306
bind-address = 0.0.0.0
character-set-server = utf8mb4
max_connections = 20
tmpdir = /tmp
";

pub(super) fn image(name: &str) -> String {
    format!("{REGISTRY}/{name}")
}

impl Application {
    /// Each part, as a service of a stack file.
    pub(super) fn services(self, layout: Layout) -> Value {
        let (db, cache) = (layout.host("db"), layout.host("cache"));
        match self {
            Self::Shop => json!({
                "front": {},
                "api": {
                    "image": image("shop:1"),
                    "environment": {
                        "PORT": "8000", "DB_HOST": db, "DB_PORT": "5432", "DB_USER": "clerk", "DB_NAME": "store",
                        "DB_PASSWORD": "made-up-4-the-lab", "SPOOL_DIR": "/spool", "REDIS_URL": format!("redis://{cache}:6379/2"),
                    },
                    "volumes": ["/srv/site/assets:/assets", "spool:/spool"],
                },
                "db": {
                    "image": image("postgres:15"),
                    "environment": {"POSTGRES_PASSWORD": "made-up-4-the-lab"},
                    "volumes": ["db:/var/lib/postgresql/data"],
                },
                "cache": {"image": image("redis:7"), "command": ["redis-server", "/etc/redis.conf"]},
            }),
            Self::Ledger => json!({
                "front": {},
                "api": {
                    "image": image("ledger:1"),
                    "command": ["gunicorn", "--bind=0.0.0.0:8000", "--threads=4", "ledger:app"],
                    "environment": {
                        "DATABASE_URL": format!("mysql://teller:made-up-4-the-lab@{db}:3306/accounts"),
                        "MEMCACHE_SERVER": format!("{cache}:11211"), "LEDGER_CONFIG": "/etc/ledger.ini",
                        "EXPORT_PATH": "/var/exports", "TIME_ZONE": "Europe/Lisbon",
                    },
                    "volumes": ["/srv/site/assets:/usr/share/ledger", "spool:/var/exports"],
                },
                "db": {
                    "image": image("mariadb:10.11"),
                    "environment": {"MARIADB_USER": "teller", "MARIADB_PASSWORD": "made-up-4-the-lab"},
                    "volumes": ["db:/var/lib/mysql"],
                },
                "cache": {"image": image("memcached:1.6"), "command": ["memcached", "--port=11211", "--memory-limit=64"]},
            }),
        }
    }

    pub(super) fn configs(self) -> Configs {
        let files = match self {
            Self::Shop => [
                ("api", "/etc/shop/api.json", SHOP),
                ("cache", "/etc/redis.conf", REDIS),
            ],
            Self::Ledger => [
                ("api", "/etc/ledger.ini", LEDGER),
                ("db", "/etc/my.cnf", MARIADB),
            ],
        };
        files
            .into_iter()
            .map(|(part, path, text)| (part, (path, text.to_owned())))
            .collect()
    }
}
