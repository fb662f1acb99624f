//! The images of the shop: nginx, Redis, and a hit counter that is made of busybox.

use anyhow::Result;
use swarm_lab::{Images, Node};

const PACKAGES: &str = "nginx redis-server";

/// The application listens on HOST. httpd takes only an address, so the script resolves a name for it.
const COUNTER: &str = r#"#!/bin/sh
echo "Listening on ${HOST:=0.0.0.0}:8000" >&2
case $HOST in
*.*.*.*) address=$HOST ;;
"$(hostname)") address=$(hostname -i) ;;
*) address=$(nslookup -type=a "$HOST" | sed -n 's/^Address: \([0-9.]*\)$/\1/p') ;;
esac
exec httpd -f -p "${address:-$HOST}:8000" -h /var/www
"#;

/// The start page, which fails unless Redis answers.
const PAGE: &str = r#"#!/bin/sh
if hits=$(printf 'INCR hits\r\nQUIT\r\n' | nc -w 3 "${REDIS_HOST:=redis}" 6379) && [ "$hits" ]; then
    printf 'Content-Type: text/plain\r\n\r\n%s\n' "$hits"
else
    echo "Error connecting to $REDIS_HOST:6379" >&2
    printf 'Status: 500 Internal Server Error\r\n\r\n'
fi
"#;

const NGINX_CONF: &str = "user root;
pid /tmp/nginx.pid;
error_log stderr notice;
events {}
http {
  access_log /dev/stdout;
  include /etc/nginx/conf.d/*.conf;
}
";

/// The folder of an image with a path in that image, and the text.
const FILES: [(&str, &str); 5] = [
    ("counter/bin/counter", COUNTER),
    ("counter/var/www/cgi-bin/index.cgi", PAGE),
    ("nginx/etc/group", "root:x:0:\n"),
    ("nginx/etc/nginx/nginx.conf", NGINX_CONF),
    (
        "nginx/etc/nginx/conf.d/default.conf",
        "server {\n  listen 80;\n  return 200 welcome;\n}\n",
    ),
];

const BUILD: &str = r#"cd /srv/images; mkdir -p redis/data; seq 35000 > counter/var/www/big; chmod -R 755 .
build() {
    base=$1 folder=$2 image=$3; shift 3
    docker create --name new "$base" sh; docker cp "$folder/." new:/; docker commit "$@" new "$image"; docker rm new
}
build lab/busybox:1 counter counter:1 -c 'CMD ["counter"]' -c 'EXPOSE 8000'
build servers nginx nginx:1.22 -c 'CMD ["nginx", "-e", "stderr", "-g", "daemon off;"]' -c 'EXPOSE 80'
build servers redis redis:7 -c 'CMD ["redis-server", "--protected-mode", "no"]' -c 'WORKDIR /data' -c 'EXPOSE 6379'"#;

/// The images for a guest that runs the shop.
#[must_use]
pub fn images() -> Images {
    Images {
        recipe: format!("{PACKAGES}{FILES:?}{BUILD}"),
        load: |lab| load(&lab.nodes()[0]),
    }
}

pub(super) fn load(node: &Node) -> Result<()> {
    node.import_packages(PACKAGES, "servers")?;
    for (path, text) in FILES {
        node.write_file(&format!("/srv/images/{path}"), text)?;
    }
    node.shell(BUILD, &[]).map(drop)
}
