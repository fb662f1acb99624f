//! A small stack on two servers, and what goes wrong with it.

use crate::generated::parts::Random;

pub(super) const STACK: &str = r#"version: "3.8"
x-common: &common
  stop_grace_period: 1s
  configs: [web.sh, api.sh]
services:
  web:
    <<: *common
    image: lab/busybox:1
    command: [sh, /web.sh]
    environment:
      - API_URL=http://api:8080/ # on the overlay
    networks: [front, back]
    ports:
      - {target: 8081, published: 8000, mode: host}
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:8081/
      interval: 3s
    deploy:
      endpoint_mode: dnsrr
      placement: {constraints: [node.hostname==node1]}
  api:
    <<: *common
    image: "lab/busybox:1"
    command: [sh, /api.sh]
    environment:
      BIND: 0.0.0.0:8080
      SMTP_HOST: mail.example
      API_TOKEN: made-up
    networks: [back]
    volumes:
      - /srv/data:/data
    deploy:
      endpoint_mode: dnsrr
      replicas: 1
      resources: {reservations: {memory: 128M}}
      placement:
        constraints:
          - node.hostname==node2
networks: {front: {}, back: {}}
configs:
  web.sh: {file: web.sh}
  api.sh: {file: api.sh}
"#;

pub(super) const WEB: &str = r#"mkdir /var/www/cgi-bin; cd /var/www; echo web > index.html
printf '#!/bin/sh\necho; timeout 3 wget -qO- $API_URL\n' > cgi-bin/page; chmod +x cgi-bin/page
httpd -p 8081; while sleep 3; do timeout 3 wget -q -O /dev/null $API_URL; done"#;

pub(super) const API: &str = r#"set -e
for name in SMTP_HOST API_TOKEN; do env | grep -q ^$name= || { echo "error: $name is not set"; exit 1; }; done
cd /var/www; echo api > index.html; exec httpd -f -p $BIND"#;

const MISTAKES: [(&str, &str); 13] = [
    ("api:8080/", "api:80/"),
    ("//api:", "//localhost:"),
    ("[front, back]", "[front]"),
    ("target: 8081", "target: 80"),
    ("127.0.0.1:8081", "127.0.0.1:3000"),
    ("busybox:1\"", "busybox:2\""),
    ("0.0.0.0:", "127.0.0.1:"),
    ("      SMTP_HOST: mail.example\n", ""),
    ("      API_TOKEN: made-up\n", ""),
    ("/srv/data", "/srv/shop/data"),
    ("replicas: 1", "replicas: 0"),
    ("128M", "900G"),
    ("node.hostname==node2", "node.labels.tier==api"),
];

/// Each also takes effect at the next boot.
const OF_HOSTS: [(&str, &str); 7] = [
    (
        "node2",
        r"printf 'table inet site {\n chain input {\n  type filter hook input priority 0; policy drop;\n  iif lo accept\n  ct state established,related accept\n  tcp dport 22 accept\n }\n}\n' > /etc/nftables.conf; systemctl enable --now nftables",
    ),
    (
        "node1",
        r"printf 'table inet site {\n chain input {\n  type filter hook input priority 0;\n  udp dport 4789 drop\n }\n}\n' > /etc/nftables.conf; systemctl enable --now nftables",
    ),
    ("node2", "ufw allow 22/tcp; ufw --force enable; systemctl enable ufw"),
    (
        "node2",
        r"printf '[Service]\nType=oneshot\nExecStart=iptables -I INPUT -p udp --dport 4789 -j DROP\n[Install]\nWantedBy=multi-user.target\n' > /etc/systemd/system/harden.service; systemctl enable --now harden",
    ),
    ("node1", "echo net.ipv4.ip_forward=0 > /etc/sysctl.d/99-harden.conf; sysctl -w net.ipv4.ip_forward=0"),
    ("node2", "systemctl disable --now docker docker.socket"),
    ("node1", "docker node update --availability drain node2"),
];

#[derive(Debug)]
pub(super) enum Fault {
    InStack { old: &'static str, new: &'static str, is_update: bool },
    OnHost { node: &'static str, script: &'static str },
}

impl Fault {
    /// Any twenty trials in a row have each fault once.
    pub(super) fn draw(seed: u64, number: u64, random: &mut Random) -> Self {
        let mut order = Vec::from_iter(0..MISTAKES.len() + OF_HOSTS.len());
        fastrand::Rng::with_seed(seed).shuffle(&mut order);
        let at = order[number as usize % order.len()];
        if let Some(&(old, new)) = MISTAKES.get(at) {
            return Self::InStack { old, new, is_update: random.one_in(2) };
        }
        let (node, script) = OF_HOSTS[at - MISTAKES.len()];
        Self::OnHost { node, script }
    }
}
