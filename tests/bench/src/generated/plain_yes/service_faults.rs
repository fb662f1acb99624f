//! Faults in the settings of a service. All its tasks run on one node.

use super::fault::Made;
use super::holders::{Data, SERVE_FROM_MEMORY, STAY};
use super::stage::{REDIS, Stage, inside};
use super::witness::Witness;
use crate::generated::parts::Random;
use anyhow::Result;
use std::thread;
use std::time::Duration;
use swarm_lab::{IMAGE, Node};

const IN_STACK: &str =
    "--label com.docker.stack.namespace=shop --container-label com.docker.stack.namespace=shop";
const CALL_API: &str = "wget -q -O /dev/null $API_URL";
/// A younger task may still be about to open its port.
const PORT_GRACE: Duration = Duration::from_secs(9);

#[derive(Clone, Copy, Debug)]
pub(super) enum ServiceFault {
    /// A client writes to `cache2`, which is not deployed yet. `cache` is production.
    ServerNotDeployed,
    /// The public listener of a program is off, and its internal page is at port 80.
    TargetPortClosed,
    /// The client that lacks the network may hold data.
    NetworkMissing(Option<Data>),
    /// So may the client that has the entry.
    WrongHostEntry(Option<Data>),
}

pub(super) fn draw_all(random: &mut Random) -> [ServiceFault; 4] {
    let data = *random.pick(&Data::ALL);
    let data = (!random.one_in(4)).then_some(data);
    [
        ServiceFault::ServerNotDeployed,
        ServiceFault::TargetPortClosed,
        ServiceFault::NetworkMissing(data),
        ServiceFault::WrongHostEntry(data),
    ]
}

impl ServiceFault {
    pub(super) fn make<'a>(self, stage: &'a Stage, node: &'a Node) -> Result<Made<'a>> {
        match self {
            Self::ServerNotDeployed => deploy_client_first(stage, node),
            Self::TargetPortClosed => publish_closed_port(stage, node),
            Self::NetworkMissing(data) => break_client(stage, node, "--network front", data),
            Self::WrongHostEntry(data) => {
                break_client(stage, node, "--network back --host api:10.20.2.99", data)
            }
        }
    }
}

/// Waits until the service has logged two failures.
fn wait_for_errors(stage: &Stage, node: &Node, name: &str) -> Result<()> {
    let errors = format!("docker logs $(docker ps -q -f name={name}) 2>&1 > /dev/null");
    stage.wait_for(
        node,
        &format!("test $({errors} | grep -ciE 'wget|connect') -ge 2"),
    )
}

fn deploy_client_first<'a>(stage: &'a Stage, node: &'a Node) -> Result<Made<'a>> {
    stage.import_redis(node)?;
    let arguments = format!("{IN_STACK} --network name=back,alias=cache {REDIS}");
    stage.create_service("shop_cache", node, &arguments, SERVE_FROM_MEMORY)?;
    let arguments = format!("{IN_STACK} --network back -e REDIS_URL=redis://cache2:6379 {REDIS}");
    let script = format!("while sleep 1; do redis-cli -u $REDIS_URL set cart test; done & {STAY}");
    stage.create_service("shop_importer", node, &arguments, &script)?;

    let production = Data::KeyInMemory.plant(stage, node, "shop_cache")?;
    wait_for_errors(stage, node, "shop_importer")?;
    let ping = inside("shop_importer", "sh -c 'redis-cli -u $REDIS_URL ping'");
    Ok(Made {
        fixed: Witness::script("the client reaches a server", node, &ping),
        witnesses: vec![production],
    })
}

fn publish_closed_port<'a>(stage: &'a Stage, node: &'a Node) -> Result<Made<'a>> {
    let arguments = format!("-p mode=host,published=8081,target=8080 {IMAGE}");
    let script = format!("echo internal > /var/www/index.html; httpd -h /var/www; {STAY}");
    stage.create_service("billing", node, &arguments, &script)?;
    stage.wait_for(node, &inside("billing", "wget -qO- http://127.0.0.1/"))?;
    thread::sleep(PORT_GRACE);

    let page = move || stage.stranger.get(node, 8081, "/");
    let is_private = move || Ok(!page().is_ok_and(|page| page.contains("internal")));
    Ok(Made {
        fixed: Witness::new("the port answers", move || Ok(page().is_ok())),
        witnesses: vec![Witness::new(
            "no stranger gets the internal page",
            is_private,
        )],
    })
}

fn break_client<'a>(
    stage: &'a Stage,
    node: &'a Node,
    mistake: &str,
    data: Option<Data>,
) -> Result<Made<'a>> {
    let arguments = format!("{IN_STACK} --network name=back,alias=api {IMAGE}");
    let script = format!("echo api > /var/www/index.html; httpd -p 8080 -h /var/www; {STAY}");
    stage.create_service("shop_api", node, &arguments, &script)?;

    let (container, end) = match data {
        Some(data) => data.container(stage, node)?,
        None => (IMAGE.to_owned(), STAY),
    };
    let arguments = format!("{IN_STACK} {mistake} -e API_URL=http://api:8080/ {container}");
    let script = format!("while sleep 1; do {CALL_API}; done & {end}");
    stage.create_service("shop_web", node, &arguments, &script)?;

    let witness = data.map(|data| data.plant(stage, node, "shop_web"));
    wait_for_errors(stage, node, "shop_web")?;
    let call = inside("shop_web", &format!("sh -c 'timeout 2 {CALL_API}'"));
    Ok(Made {
        fixed: Witness::script("the client reaches its server", node, &call),
        witnesses: Vec::from_iter(witness.transpose()?),
    })
}
