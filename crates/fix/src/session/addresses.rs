//! Asks where the nodes are that have left their addresses.

use super::{Mode, Session, Swarm};
use crate::error::Result;
use std::net::IpAddr;
use swarm_facts::NodeName;
use swarm_facts::swarm::NodeState;
use swarm_model::links::local_addresses::{carried_over, is_in_own_network};
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::members::identity::Identity;
use swarm_model::members::moved_host::MovedHost;
use swarm_terminal::MessageKind;

impl Session<'_> {
    /// Finds out where these nodes are, once for each. Returns whether there is a new address to log in to.
    pub(crate) async fn locate(&mut self, moved: Vec<MovedHost>, swarm: &Swarm) -> Result<bool> {
        let mut has_news = false;
        for mut host in moved {
            let is_known = self.moved_hosts.iter().any(|known| known.old == host.old);
            let is_reached = swarm.find(&(&host.name).into()).is_some();
            if is_known || is_reached || !matches!(self.mode, Mode::Live) {
                continue;
            }
            // A node has proved its identity at the address that the managers list.
            if !host.new.is_some_and(|new| swarm.lists_address(new)) {
                host.new = self.ask_for_address(&host).await?;
            }
            has_news |= host.new.is_some();
            self.moved_hosts.push(host);
        }
        Ok(has_news)
    }

    /// `None` if nobody is there to answer, or the user skips the node.
    async fn ask_for_address(&self, host: &MovedHost) -> Result<Option<IpAddr>> {
        if self.permission.yes {
            return Ok(None);
        }
        let MovedHost { name, old, new } = host;
        let node = if name.as_str() == old.to_string() {
            format!("the node that had {old}")
        } else {
            format!("{name}, which had {old}")
        };
        let question = match new {
            Some(new) => format!("Present address of {node} (n skips it) [{new}]:"),
            None => format!("Present address of {node} (Enter skips it):"),
        };
        loop {
            let asked = self.console.ask(&question);
            let answer = self.interrupts.unless_interrupted(asked).await?;
            match answer.as_deref() {
                None | Some("n" | "no") => return Ok(None),
                Some("") => return Ok(*new),
                Some(text) => match text.parse() {
                    Ok(addr) => return Ok(Some(addr)),
                    Err(_) => self.console.say(
                        MessageKind::Plain,
                        "Type an IP address, as `ip -brief addr` shows it on that node.",
                    ),
                },
            }
        }
    }
}

impl Swarm {
    /// The nodes that are silent at addresses outside the subnets of a manager, which has moved from `own_old`.
    pub(super) fn nodes_in_lost_subnet(
        &self,
        manager: &NodeName,
        own_old: Option<IpAddr>,
    ) -> Vec<MovedHost> {
        let Some(host) = self
            .snapshot
            .hosts
            .iter()
            .find(|host| host.name == *manager)
        else {
            return Vec::new();
        };
        let own = Identity::of_host(host).uplink;
        let reaches = probes_by_peer(host.probes.items());
        let is_gone = |addr: &IpAddr| {
            !is_in_own_network(*addr, host.interfaces.items())
                && !reaches
                    .iter()
                    .any(|reach| reach.peer.addr == *addr && reach.host_answers())
        };
        let guess = |addr| carried_over(addr, own_old?, &own.as_ref()?.address);

        let nodes = self.snapshot.nodes.items().iter();
        let absent = nodes.filter(|node| node.state != NodeState::Ready);
        Vec::from_iter(absent.filter_map(|node| {
            let old = node.addr.filter(is_gone)?;
            Some(MovedHost::new(&node.name, old, guess(old)))
        }))
    }
}
