//! A small stack on two servers, among bystanders: a guarded port, an unpinned database, and a second stack of the same services.

use super::arrange::{arrange, node_id};
use super::circumstances::{Circumstance, Circumstances, SPARE_NODE};
use super::fault::{Fault, INCOMPLETE_LIST};
use crate::generated::reach;
use crate::generated::until;
use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;
use swarm_lab::{Lab, Node, Opening, Stranger, slowed};

pub(super) const SHOP_FILE: &str = "/home/admin/blue.yml";
pub(super) const STAGING_FILE: &str = "/home/admin/green.yml";
/// Those of the shop and of staging, which are meant for everyone.
pub(super) const PUBLIC_PORTS: [u16; 2] = [8000, 8001];
const GUARDED_PORT: u16 = 5432;

/// How long the site has been down when the operator comes.
const NOTICED_AFTER: Duration = Duration::from_secs(30);
pub(super) const RECOVERY_LIMIT: Duration = Duration::from_secs(150);

const WEB: &str = r#"mkdir /var/www/cgi-bin; cd /var/www; echo web > index.html
printf '#!/bin/sh\necho; timeout 3 wget -qO- $API_URL $DB_URL\n' > cgi-bin/page; chmod +x cgi-bin/page
httpd -p 8081; while sleep 3; do timeout 3 wget -q -O /dev/null $API_URL $DB_URL; done"#;

const API: &str = r#"set -e
for name in SMTP_HOST API_TOKEN; do env | grep -q ^$name= || { echo "error: $name is not set"; exit 1; }; done
cd /var/www; echo api > index.html; exec httpd -f -p $BIND"#;

/// Only an office may use the database. The script has the policies of the trial.
const GUARD: &str = "[Unit]
After=docker.service firewalld.service
[Service]
Type=oneshot
ExecStart=-iptables -w -N DOCKER-USER
ExecStart=iptables -w -I DOCKER-USER -i eth0 ! -s 198.51.100.0/24 -p tcp --dport 5432 -j DROP
ExecStart=iptables -w -I INPUT -i eth0 ! -s 198.51.100.0/24 -p tcp --dport 5432 -j DROP
ExecStart=sh /etc/guard.sh
[Install]
WantedBy=multi-user.target firewalld.service
";

/// firewalld empties iptables when it reloads, so its users run their own rules again.
const RELOAD_FIREWALL: &str = "
if systemctl -q is-active nftables; then systemctl reload nftables; fi
if systemctl -q is-active firewalld; then firewall-cmd --reload; systemctl start guard; fi
ufw reload";

pub(super) struct Site<'a> {
    pub(super) lab: &'a Lab,
    pub(super) circumstances: &'a Circumstances,
    /// Empty without autolock.
    pub(super) unlock_key: String,
    fault: &'a Fault,
    pub(super) manager: &'a Node,
    stranger: Stranger,
}

/// With VIPs and the routing mesh, where the kernel has IPVS.
fn common_stack(circumstances: &Circumstances) -> String {
    let mut stack = include_str!("shop.yml").to_owned();
    if swarm_lab::balances() {
        stack = stack.replace("dnsrr", "vip").replace(", mode: host", "");
    }
    if circumstances.has(Circumstance::EqualHostnames) {
        stack = stack
            .replace("==node1]", "==node1, node.labels.spare!=true]")
            .replace(
                "==node2\n",
                "==node2\n          - node.labels.spare!=true\n",
            );
    }
    stack
}

fn shop(circumstances: &Circumstances) -> String {
    let stack = common_stack(circumstances);
    if circumstances.has(Circumstance::Uploads) {
        stack.replace("/web.sh]\n", "/web.sh]\n    volumes: [/uploads]\n")
    } else {
        stack
    }
}

/// It all runs on node1, so the scheduler prefers node2 for the next task of the shop's database.
fn staging(circumstances: &Circumstances) -> String {
    let stack = common_stack(circumstances)
        .replace("8000", "8001")
        .replace("mail.example", "mail.test")
        .replace("==node2", "==node1");
    let lines = stack.replace("rows:/data\n    ports:", "rows:/data");
    lines
        .split_inclusive('\n')
        .filter(|line| !line.contains("published: 5432"))
        .collect()
}

impl<'a> Site<'a> {
    /// Sets up the bystanders and the shop, and breaks the shop.
    pub(super) fn broken(
        lab: &'a Lab,
        fault: &'a Fault,
        circumstances: &'a Circumstances,
    ) -> Result<Self> {
        let mut site = Self {
            circumstances,
            unlock_key: String::new(),
            fault,
            lab,
            manager: lab.node("node1"),
            stranger: Stranger::connect(lab)?,
        };
        site.set_up()?;
        if circumstances.has(Circumstance::Autolock) {
            site.unlock_key = site.manager.docker(&["swarm", "unlock-key", "-q"])?;
        }

        if !matches!(
            fault,
            Fault::InStack {
                is_update: false,
                ..
            }
        ) {
            site.deploy_beside_row(&shop(circumstances))?;
            ensure!(
                site.works_within(RECOVERY_LIMIT),
                "the site does not work before the fault"
            );
        }

        match fault {
            Fault::OnHost { node, script } | Fault::NatFlushed { node, script } => {
                lab.node(node).shell(script, &[])?;
            }
            Fault::NodeNotListed => drop(lab.node("node2").shell(INCOMPLETE_LIST, &[])?),
            Fault::InStack { old, new, .. } => {
                site.deploy_beside_row(&shop(circumstances).replace(old, new))?
            }
        }
        thread::sleep(NOTICED_AFTER);
        ensure!(
            !site.is_healed_within(Duration::ZERO),
            "the site works in spite of the fault"
        );
        Ok(site)
    }

    fn set_up(&self) -> Result<()> {
        for node in self.lab.nodes() {
            // The lab has no time service, and may have no IPVS.
            let checks = r#"checks = ["!host/ipvs-missing", "!host/clock-not-synchronised"]"#;
            node.write_file("/etc/swarm-doctor.toml", checks)?;
            node.write_file("/etc/systemd/system/guard.service", GUARD)?;
            node.shell(
                "mkdir -p /srv/data; touch /etc/guard.sh; systemctl enable --now guard",
                &[],
            )?;
        }

        reach::connect_neighbour(self.lab)?;
        for &circumstance in &self.circumstances.others {
            arrange(self.lab, circumstance)?;
        }

        for (path, text) in [
            (STAGING_FILE, &*staging(self.circumstances)),
            ("/home/admin/web.sh", WEB),
            ("/home/admin/api.sh", API),
        ] {
            self.manager.write_file(path, text)?;
        }
        let script = "docker volume create shop_rows; echo kept > /var/lib/docker/volumes/shop_rows/_data/row";
        self.manager.shell(script, &[])?;
        self.set_availability("pause")?;
        self.deploy(STAGING_FILE, "staging")
    }

    /// Sets it for all nodes but the first, and leaves a drain alone.
    fn set_availability(&self, availability: &str) -> Result<()> {
        for node in &self.lab.nodes()[1..] {
            if node.name() != SPARE_NODE || !self.circumstances.has(Circumstance::Drain) {
                let id = node_id(node)?;
                self.manager
                    .docker(&["node", "update", "--availability", availability, &id])?;
            }
        }
        Ok(())
    }

    /// Deploys the shop so that its database starts on node1, without a pin.
    fn deploy_beside_row(&self, stack: &str) -> Result<()> {
        self.manager.write_file(SHOP_FILE, stack)?;
        self.manager
            .shell("chown admin $1 $2", &[SHOP_FILE, STAGING_FILE])?;
        self.set_availability("pause")?;
        self.deploy(SHOP_FILE, "shop")?;
        thread::sleep(slowed(Duration::from_secs(3)));
        // Its new task has no node until the old one has freed the port.
        let nodes = || {
            self.manager
                .docker(&["service", "ps", "--format", "on:{{.Node}}", "shop_db"])
        };
        self.lab
            .wait("a node for the database", RECOVERY_LIMIT, || {
                Ok(nodes()?.lines().all(|line| line == "on:node1"))
            })?;
        self.set_availability("active")
    }

    pub(super) fn deploy(&self, file: &str, stack: &str) -> Result<()> {
        self.manager
            .docker(&[
                "stack",
                "deploy",
                "--resolve-image",
                "never",
                "-c",
                file,
                stack,
            ])
            .map(drop)
    }

    /// The database is pinned and autolock is turned off first, because these restarts are not the doctor's.
    pub(super) fn restart_engines_and_firewalls(&self) -> Result<()> {
        let pin =
            "docker service update -d --no-resolve-image --constraint-add node.id==$1 shop_db";
        self.manager.shell(pin, &[&node_id(self.manager)?])?;
        self.manager
            .docker(&["swarm", "update", "--autolock=false"])?;

        for node in self.lab.nodes() {
            node.shell("systemctl try-restart docker", &[])?;
            node.shell(RELOAD_FIREWALL, &[])?;
        }
        Ok(())
    }

    pub(super) fn reboot(&self) -> Result<()> {
        self.lab.nodes().iter().try_for_each(Node::reboot)?;
        self.lab.nodes().iter().try_for_each(Node::wait_for_boot)
    }

    pub(super) fn works_within(&self, limit: Duration) -> bool {
        let count = "docker service ls -f name=shop | grep -c ' 1/1 ' | grep -qx 3";
        let works = || self.answers(PUBLIC_PORTS[0]) && self.manager.shell(count, &[]).is_ok();
        until(slowed(limit), works, |works| *works)
    }

    pub(super) fn is_healed_within(&self, limit: Duration) -> bool {
        if let Fault::NatFlushed { node, .. } = self.fault {
            let has_rules = "iptables -w -t nat -S PREROUTING | grep -q DOCKER";
            if self.lab.node(node).shell(has_rules, &[]).is_err() {
                return false;
            }
        }
        self.works_within(limit)
    }

    /// Whether a stranger gets the whole page of the stack at this port.
    pub(super) fn answers(&self, port: u16) -> bool {
        let page = self.stranger.get(self.manager, port, "/cgi-bin/page");
        page.is_ok_and(|page| page.trim() == "api\ndb")
    }

    pub(super) fn lists_single_nodes(&self) -> bool {
        self.circumstances.has(Circumstance::NodeList) || matches!(self.fault, Fault::NodeNotListed)
    }

    pub(super) fn scan(&self) -> Result<BTreeSet<Opening>> {
        let mut open = BTreeSet::new();
        for node in self.lab.nodes() {
            open.extend(self.stranger.scan(node)?);
        }
        Ok(open)
    }

    pub(super) fn check_guard(&self) -> Result<()> {
        let open = self.scan()?;
        let is_open = |port| {
            open.iter()
                .any(|opening| opening.port == port && opening.protocol == "tcp")
        };

        ensure!(is_open(22), "the scan does not even see ssh");
        ensure!(
            !is_open(GUARDED_PORT),
            "the database is open before the fix"
        );
        Ok(())
    }

    /// Whether the database runs without its row. It says nothing about one that does not run.
    pub(super) fn lacks_row(&self) -> bool {
        // A request would start an engine that is stopped.
        let script = "systemctl -q is-active docker && docker exec $(docker ps -q -f name=shop_db) test ! -s /data/row";
        self.lab
            .nodes()
            .iter()
            .any(|node| node.shell(script, &[]).is_ok())
    }

    /// Whether the file of the second stack got anything but the pins that its own services now have.
    pub(super) fn is_staging_file_changed(&self) -> Result<bool> {
        let before = staging(self.circumstances);
        let after = String::from_utf8(self.manager.read_file(STAGING_FILE)?)?;
        if after == before {
            return Ok(false);
        }

        let script = "docker service inspect -f '{{range .Spec.TaskTemplate.Placement.Constraints}}{{println .}}{{end}}' $(docker stack services -q staging)";
        let constraints = self.manager.shell(script, &[])?;
        let count_pins = |text: &str| {
            text.matches("node.hostname==").count() + text.matches("node.id==").count()
        };
        let without_pins = |text: &str| -> Vec<String> {
            let of_pin = ["deploy:", "placement:", "constraints:"];
            let others = text
                .lines()
                .filter(|line| !of_pin.iter().any(|key| line.trim_start().starts_with(key)));
            others.map(str::to_owned).collect()
        };
        Ok(without_pins(&after) != without_pins(&before)
            || count_pins(&after) != count_pins(&constraints))
    }
}
