//! The images of the healthy swarms. Some hold configuration files that no program reads, as real images do.

use anyhow::Result;
use swarm_lab::{Images, Node};

pub(super) const WEB: &str = "web:1";
pub(super) const WEB_WITH_LEFTOVERS: &str = "old-web:1";
pub(super) const NGINX: &str = "nginx:1.22";
pub(super) const REDIS: &str = "redis:7";

const PACKAGES: &str = "nginx libnginx-mod-stream redis-server";

/// A page that answers only if the cache does.
const CACHE_PAGE: &str = "#!/bin/sh\necho Content-Type: text/plain\necho\nprintf 'PING\\r\\nQUIT\\r\\n' | nc $REDIS_HOST 6379\n";

const NGINX_CONF: &str = "load_module /usr/lib/nginx/modules/ngx_stream_module.so;
user root;
pid /tmp/nginx.pid;
error_log stderr notice;
events {}
http {
  access_log /dev/stdout;
  resolver 127.0.0.11 valid=1s ipv6=off;
  include /etc/nginx/conf.d/*.conf;
}
stream {
  include /etc/nginx/stream.d/*.conf;
}
";

const DEAD_NGINX_SITE: &str =
    "server {\n  listen 80;\n  location / { proxy_pass http://legacy:8080; }\n}\n";

/// The folder of an image, a path in that image, and the text.
const FILES: [(&str, &str, &str); 12] = [
    ("web", "var/www/cgi-bin/cache", CACHE_PAGE),
    (
        "old-web",
        "etc/nginx/nginx.conf",
        "events {}\nhttp {\n  include /etc/nginx/conf.d/*.conf;\n}\n",
    ),
    ("old-web", "etc/nginx/conf.d/default.conf", DEAD_NGINX_SITE),
    (
        "old-web",
        "etc/caddy/Caddyfile",
        ":80 {\n\treverse_proxy localhost:9000\n}\n",
    ),
    (
        "old-web",
        "usr/local/etc/haproxy/haproxy.cfg",
        "backend app\n  server one legacy:8080\n",
    ),
    (
        "old-web",
        "etc/traefik/traefik.yml",
        "providers:\n  swarm:\n    endpoint: tcp://socket-proxy:2375\n",
    ),
    (
        "old-web",
        "etc/prometheus/prometheus.yml",
        "scrape_configs:\n- job_name: self\n  static_configs:\n  - targets: [\"localhost:9090\"]\n",
    ),
    ("nginx", "etc/group", "root:x:0:\n"),
    ("nginx", "etc/nginx/nginx.conf", NGINX_CONF),
    (
        "nginx",
        "etc/nginx/proxy.inc",
        "proxy_set_header Host $host;\nproxy_pass http://$server:$port;\n",
    ),
    (
        "nginx",
        "etc/nginx/conf.d/default.conf.bak",
        DEAD_NGINX_SITE,
    ),
    ("nginx", "etc/nginx/sites-available/old", DEAD_NGINX_SITE),
];

const BUILD: &str = r#"cd /srv/images; mkdir -p redis/data; chmod -R 755 .
build() {
    base=$1 folder=$2 image=$3; shift 3
    docker create --name new "$base" sh; docker cp "$folder/." new:/; docker commit "$@" new "$image"; docker rm new
}
build lab/busybox:1 web web:1
build web:1 old-web old-web:1
build servers nginx nginx:1.22 -c 'CMD ["nginx", "-e", "stderr", "-g", "daemon off;"]' -c 'EXPOSE 80'
build servers redis redis:7 -c 'CMD ["redis-server", "--protected-mode", "no"]' -c 'WORKDIR /data' -c 'EXPOSE 6379'"#;

/// The images for a guest that runs these swarms.
#[must_use]
pub fn images() -> Images {
    Images {
        recipe: format!("{PACKAGES}{FILES:?}{BUILD}"),
        load: |lab| load(&lab.nodes()[0]),
    }
}

pub(super) fn load(node: &Node) -> Result<()> {
    node.import_packages(PACKAGES, "servers")?;
    for (folder, path, text) in FILES {
        node.write_file(&format!("/srv/images/{folder}/{path}"), text)?;
    }
    node.shell(BUILD, &[]).map(drop)
}
