//! Brings the circumstances about in a lab.

use super::circumstances::{Circumstance, Lifetime, SPARE_NODE, Setting, Volume};
use super::site::RECOVERY_LIMIT;
use crate::generated::reach::{NEIGHBOUR, PROXY_PORT};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use swarm_lab::{IMAGE, Lab, Node};

/// The service that somebody else breaks.
pub(super) const OTHER_SERVICE: &str = "blog";
/// The unit `guard` runs this script, so its rules outlast a reboot.
const POLICY_SCRIPT: &str = "/etc/guard.sh";
const IMAGE_WITH_VOLUME: &str = "lab/store:1";

pub(super) fn arrange(lab: &Lab, circumstance: Circumstance) -> Result<()> {
    match circumstance {
        Circumstance::EqualHostnames => rename_spare_node(lab),
        Circumstance::Drain => drain_spare_node(lab),
        Circumstance::Data(volume, node) => start_with_data(lab, volume, lab.node(node)),
        // It is part of the stack file.
        Circumstance::Uploads => Ok(()),
        Circumstance::PlainContainer(lifetime, node) => start_container(lab.node(node), lifetime),
        Circumstance::EgressList => limit_egress(lab),
        Circumstance::NodeList => admit_only_nodes(lab),
        Circumstance::Autolock => manage(lab, "swarm update --autolock=true"),
        Circumstance::Pending(setting, node) => write_setting(lab.node(node), setting),
        Circumstance::BadDeploy => start_service(lab, OTHER_SERVICE, lab.node("node1"), IMAGE),
    }
}

pub(super) fn deploy_bad_release(lab: &Lab) -> Result<()> {
    manage(
        lab,
        &format!("service update -d --no-resolve-image --args false {OTHER_SERVICE}"),
    )
}

pub(super) fn node_id(node: &Node) -> Result<String> {
    let info = node.engine_api("/info", None)?;
    let id = info["Swarm"]["NodeID"]
        .as_str()
        .context("the node has no ID")?;
    Ok(id.to_owned())
}

/// Runs `docker` on the first manager.
fn manage(lab: &Lab, arguments: &str) -> Result<()> {
    lab.node("node1")
        .docker(&Vec::from_iter(arguments.split_whitespace()))
        .map(drop)
}

fn rename_spare_node(lab: &Lab) -> Result<()> {
    let spare = lab.node(SPARE_NODE);
    manage(
        lab,
        &format!("node update --label-add spare=true {SPARE_NODE}"),
    )?;
    spare.shell(
        "echo node1 > /etc/hostname; hostname node1; systemctl restart docker",
        &[],
    )?;

    lab.wait("second node1", RECOVERY_LIMIT, || {
        let nodes =
            lab.node("node1")
                .docker(&["node", "ls", "--format", "{{.Hostname}} {{.Status}}"])?;
        Ok(nodes.matches("node1 Ready").count() == 2)
    })
}

fn drain_spare_node(lab: &Lab) -> Result<()> {
    let spare = lab.node(SPARE_NODE);
    start_service(lab, "archive", spare, IMAGE)?;
    manage(
        lab,
        &format!("node update --availability drain {}", node_id(spare)?),
    )
}

/// Starts a service that is pinned to the node. The arguments end with the image.
fn start_service(lab: &Lab, name: &str, node: &Node, arguments: &str) -> Result<()> {
    let options = format!("--name {name} --constraint node.id=={}", node_id(node)?);
    manage(
        lab,
        &format!(
            "service create -d --no-resolve-image --stop-grace-period 1s {options} {arguments} httpd -f"
        ),
    )?;

    lab.wait(&format!("task of {name}"), RECOVERY_LIMIT, || {
        let states =
            lab.node("node1")
                .docker(&["service", "ps", "--format", "{{.CurrentState}}", name])?;
        Ok(states.starts_with("Running"))
    })
}

fn start_with_data(lab: &Lab, volume: Volume, node: &Node) -> Result<()> {
    let arguments = match volume {
        Volume::Named => format!("--mount src=stock,dst=/data {IMAGE}"),
        Volume::AnonymousByMount => format!("--mount dst=/data {IMAGE}"),
        Volume::Bind => {
            on_all_nodes(lab, "mkdir -p /srv/stock", &[])?;
            format!("--mount type=bind,src=/srv/stock,dst=/data {IMAGE}")
        }
        Volume::AnonymousByImage => {
            let script = "docker create --name base $1; docker commit -c 'VOLUME /data' base $2; docker rm base";
            on_all_nodes(lab, script, &[IMAGE, IMAGE_WITH_VOLUME])?;
            IMAGE_WITH_VOLUME.to_owned()
        }
    };
    start_service(lab, "stock", node, &arguments)?;

    // The task stays where it is.
    let pin = format!("node.id=={}", node_id(node)?);
    manage(
        lab,
        &format!("service update -d --no-resolve-image --constraint-rm {pin} stock"),
    )
}

fn start_container(node: &Node, lifetime: Lifetime) -> Result<()> {
    let option = match lifetime {
        Lifetime::NoRestart => "--restart=no",
        Lifetime::RestartAlways => "--restart=always",
        Lifetime::RemovedOnExit => "--rm",
    };
    let script = "docker run -d --name wiki --stop-timeout 1 -v /data $1 $2 httpd -f";
    node.shell(script, &[option, IMAGE]).map(drop)
}

fn limit_egress(lab: &Lab) -> Result<()> {
    add_policy(
        lab,
        &format!(
            "iptables -w -I DOCKER-USER -i docker_gwbridge -o eth0 -j DROP
iptables -w -I DOCKER-USER -i docker_gwbridge -d {NEIGHBOUR} -p tcp --dport {PROXY_PORT} -j RETURN
iptables -w -I DOCKER-USER -m conntrack --ctstate ESTABLISHED,RELATED -j RETURN"
        ),
    )
}

fn admit_only_nodes(lab: &Lab) -> Result<()> {
    let addresses = Vec::from_iter(lab.nodes().iter().map(Node::address)).join(",");
    for ports in [
        "-p tcp -m multiport --dports 2377,7946",
        "-p udp -m multiport --dports 4789,7946",
    ] {
        add_policy(
            lab,
            &format!("iptables -w -A INPUT -s {addresses} {ports} -j ACCEPT"),
        )?;
        add_policy(
            lab,
            &format!("iptables -w -A INPUT -i eth0 {ports} -j DROP"),
        )?;
    }
    Ok(())
}

fn add_policy(lab: &Lab, commands: &str) -> Result<()> {
    on_all_nodes(
        lab,
        r#"echo "$1" >> $2; eval "$1""#,
        &[commands, POLICY_SCRIPT],
    )
}

fn write_setting(node: &Node, setting: Setting) -> Result<()> {
    let path = "/etc/docker/daemon.json";
    let mut settings: Value = match node.read_file(path) {
        Ok(bytes) => serde_json::from_slice(&bytes)?,
        Err(_) => json!({}),
    };

    match setting {
        Setting::DataRoot => settings["data-root"] = json!("/var/lib/docker-new"),
        Setting::LogDriver => settings["log-driver"] = json!("local"),
    }
    node.write_file(path, format!("{settings:#}\n"))
}

fn on_all_nodes(lab: &Lab, script: &str, arguments: &[&str]) -> Result<()> {
    lab.nodes()
        .iter()
        .try_for_each(|node| node.shell(script, arguments).map(drop))
}
