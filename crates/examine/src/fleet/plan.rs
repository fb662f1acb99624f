//! Which nodes are examined, and where they are reached.

use glob::Pattern;
use std::net::IpAddr;
use std::path::Path;
use swarm_facts::link::Peer;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Host, NodeId, NodeName, Snapshot};
use swarm_model::members::moved_host::MovedHost;
use swarm_terminal::error::ExpectedError;

/// The most nodes that are examined.
const MAX_NODES: usize = 10_000;
/// The longest `USER@HOST` that is accepted, in bytes.
const MAX_HOST_LENGTH: usize = 320;

/// A node to examine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    /// The hostname, or the address if no name is known.
    pub(super) name: NodeName,
    pub(super) id: Option<NodeId>,
    /// The address or hostname that ssh connects to.
    pub(super) addr: String,
    /// The address that the user's configuration and known hosts have for it, if it has moved since.
    pub(super) old_addr: Option<IpAddr>,
}

impl Target {
    pub(super) fn new(name: NodeName, id: Option<NodeId>, addr: String) -> Self {
        Self {
            name,
            id,
            addr,
            old_addr: None,
        }
    }

    /// Leads to the new address if this is the host that has moved. Another node may have its old address by now.
    fn follow(&mut self, host: &MovedHost) {
        let Some(new) = host.new else { return };
        let is_unnamed = |name: &NodeName| name.as_str().parse::<IpAddr>().is_ok();
        let has_its_name =
            self.name == host.name || is_unnamed(&self.name) || is_unnamed(&host.name);
        if has_its_name
            && self
                .addr
                .parse()
                .is_ok_and(|addr| [host.old, new].contains(&addr))
        {
            self.addr = new.to_string();
            self.old_addr = Some(host.old);
        }
    }

    fn from_node(node: &Node) -> Self {
        let raft_addr = node.manager.as_ref().and_then(|manager| manager.addr);
        // The node list may show 0.0.0.0 or a loopback address, which does not lead to the node. Then its hostname is used.
        let usable_addr = [raft_addr.map(|addr| addr.ip()), node.addr]
            .into_iter()
            .flatten()
            .find(|addr| !addr.is_unspecified() && !addr.is_loopback());

        Self::new(
            node.name.clone(),
            Some(node.id.clone()),
            usable_addr.map_or_else(|| node.name.to_string(), |addr| addr.to_string()),
        )
    }

    /// Parses a line of the `--hosts` file.
    fn parse(host: &str) -> Result<Self, String> {
        let host = host.trim_start_matches("ssh://");
        if let Some((_, port)) = host.split_once(':')
            && let Ok(port) = port.parse::<u16>()
        {
            return Err(format!(
                "{host:?} has a port; remove it and use --ssh '-p {port} {{addr}}', or set Port in ~/.ssh/config"
            ));
        }
        if !is_host(host) {
            return Err(format!("{host:?} is not a host"));
        }

        // `admin@node2` is a node named node2.
        let name = host.rsplit_once('@').map_or(host, |(_, name)| name);
        Ok(Self::new(name.into(), None, host.to_owned()))
    }

    /// Whether this entry of the `--hosts` file means `host`: by one of its IP addresses, or else by its hostname.
    fn names_host(&self, host: &Host) -> bool {
        match self.addr.parse() {
            Ok(addr) => host
                .interfaces
                .items()
                .iter()
                .any(|interface| interface.holds(addr)),
            Err(_) => self.name == host.name,
        }
    }

    fn matches(&self, pattern: &Pattern) -> bool {
        pattern.matches(self.name.as_str()) || pattern.matches(&self.addr)
    }

    /// Whether both are one node. IDs decide where both are known, because nodes behind one NAT have the same address.
    fn is_same_node(&self, other: &Self) -> bool {
        match (&self.id, &other.id) {
            (Some(one), Some(other)) => one == other,
            _ => self.addr == other.addr,
        }
    }
}

/// The nodes to examine, each once.
#[derive(Debug)]
pub(super) struct Plan {
    targets: Vec<Target>,
    /// The patterns of `--nodes`. Without any, all nodes are wanted.
    only: Vec<Pattern>,
    /// The user named the hosts, so the node list adds none.
    is_fixed: bool,
    pub(super) moved: Vec<MovedHost>,
}

impl Plan {
    /// A plan without nodes.
    pub(super) fn new(only: &[Pattern]) -> Self {
        Self {
            targets: Vec::new(),
            only: only.to_vec(),
            is_fixed: false,
            moved: Vec::new(),
        }
    }

    /// The hosts in a file, one per line; `#` starts a comment.
    pub(super) fn from_hosts_file(path: &Path, only: &[Pattern]) -> Result<Self, ExpectedError> {
        let text = swarm_os::input::HOSTS
            .text(path)
            .map_err(|error| ExpectedError::file("read", path, &error))?;

        let mut plan = Self {
            is_fixed: true,
            ..Self::new(only)
        };
        for (number, line) in (1..).zip(text.lines()) {
            let host = line.split('#').next().unwrap_or_default().trim();
            if host.is_empty() {
                continue;
            }
            if plan.targets.len() == MAX_NODES {
                let error = std::io::Error::other(format!("more than {MAX_NODES} hosts"));
                return Err(ExpectedError::file("read", path, &error));
            }

            let target = Target::parse(host).map_err(|problem| {
                ExpectedError::usage(format!("{}:{number}: {problem}", path.display()))
            })?;
            plan.add(target);
        }
        Ok(plan)
    }

    pub(super) fn targets(&self) -> &[Target] {
        &self.targets
    }

    /// Adds the nodes of a node list, and returns those that are new.
    pub(super) fn add_nodes(&mut self, nodes: &[Node]) -> Vec<Target> {
        if self.is_fixed {
            return Vec::new();
        }

        let mut new_targets = Vec::new();
        for node in nodes.iter().filter(|node| !is_replaced_entry(node, nodes)) {
            new_targets.extend(self.add(Target::from_node(node)));
        }
        new_targets
    }

    /// Adds the peers that a host remembers, for the case that it has no node list.
    pub(super) fn add_peers(&mut self, peers: &[Peer]) {
        if self.is_fixed {
            return;
        }

        for peer in peers {
            self.add(Target::new(
                peer.label().as_str().into(),
                peer.node_id.clone(),
                peer.addr.to_string(),
            ));
        }
    }

    pub(super) fn add_addresses(&mut self, addresses: &[IpAddr]) {
        for addr in addresses.iter().map(ToString::to_string) {
            self.add(Target::new(addr.as_str().into(), None, addr));
        }
    }

    /// Adds the examined host if it is a member of a swarm. With `--hosts`, only finds its entry.
    pub(super) fn add_local_host(&mut self, snapshot: &Snapshot) -> Option<Target> {
        let host = snapshot.hosts.first()?;
        if self.is_fixed {
            return self
                .targets
                .iter()
                .find(|target| target.names_host(host))
                .cloned();
        }

        // A host without a node ID is in no swarm, unless a wrong daemon.json hides its state and stops its engine.
        let id = host.own_id();
        let has_settings = host.daemon_json.peek().is_some_and(Option::is_some);
        let is_stopped = host
            .engine
            .peek()
            .is_some_and(|engine| engine.running().is_none());
        if id.is_none() && !(has_settings && is_stopped) {
            return None;
        }
        let addr = host.info.peek().and_then(|info| info.swarm.node_addr);
        let addr = addr.map_or_else(|| host.name.to_string(), |addr| addr.to_string());
        self.add(Target::new(host.name.clone(), id, addr))
    }

    /// The name of a node, which a node list may have supplied after the node was planned.
    pub(super) fn name_of(&self, target: &Target) -> NodeName {
        self.targets
            .iter()
            .find(|other| other.is_same_node(target))
            .unwrap_or(target)
            .name
            .clone()
    }

    /// Adds a node, and returns it if it is new and wanted. A known node only has its name and ID completed.
    fn add(&mut self, mut target: Target) -> Option<Target> {
        self.moved.iter().for_each(|host| target.follow(host));
        let is_wanted =
            self.only.is_empty() || self.only.iter().any(|pattern| target.matches(pattern));
        if !is_wanted || self.targets.len() >= MAX_NODES {
            return None;
        }

        if let Some(other) = self
            .targets
            .iter_mut()
            .find(|other| other.is_same_node(&target))
        {
            other.id = other.id.take().or(target.id);
            let is_named_by_address = other.name.as_str().parse::<IpAddr>().is_ok();
            if is_named_by_address {
                other.name = target.name;
            }
            return None;
        }

        self.targets.push(target.clone());
        Some(target)
    }
}

/// A host that leaves and joins again keeps its old entry in the node list, as Down.
fn is_replaced_entry(node: &Node, nodes: &[Node]) -> bool {
    node.state == NodeState::Down
        && nodes
            .iter()
            .any(|other| other.state == NodeState::Ready && other.name == node.name)
}

/// Whether a text is safe to give to ssh as `[USER@]HOST`, such as `admin@node2` or `fe80::1%eth0`. A leading `-` is refused,
/// because ssh would take the text for an option.
pub(super) fn is_host(text: &str) -> bool {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "._:@%-".contains(char);
    !text.is_empty()
        && text.len() <= MAX_HOST_LENGTH
        && !text.starts_with('-')
        && text.chars().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_cannot_be_an_option_or_hold_a_blank() {
        for good in ["node2", "admin@192.0.2.2", "fe80::1%eth0", "a.example"] {
            assert!(is_host(good), "{good}");
        }
        for bad in ["", "-oProxyCommand=x", "a b", "a;b", "$(x)", "a\nb"] {
            assert!(!is_host(bad), "{bad}");
        }
    }

    #[test]
    fn nodes_behind_one_address_are_each_in_the_plan() {
        let node =
            |name: &str| Target::new(name.into(), Some(NodeId(name.into())), "192.0.2.9".into());
        let mut plan = Plan::new(&[]);
        assert_eq!(
            ["a", "b", "a"].map(|name| plan.add(node(name)).is_some()),
            [true, true, false]
        );
        assert_eq!(plan.name_of(&node("b")).as_str(), "b");
    }

    #[test]
    fn a_moved_host_is_followed_and_the_next_holder_of_its_address_is_not() {
        let [old, new] = ["192.0.2.3", "192.0.2.33"].map(|addr| addr.parse().unwrap());
        let mut plan = Plan::new(&[]);
        plan.moved = vec![MovedHost::new(&"three".into(), old, Some(new))];
        let mut reached = |name: &str| {
            let target = Target::new(name.into(), Some(name.into()), old.to_string());
            plan.add(target).map(|it| (it.addr, it.old_addr)).unwrap()
        };
        assert_eq!(reached("three"), (new.to_string(), Some(old)));
        assert_eq!(reached("four"), (old.to_string(), None));
    }

    #[test]
    fn a_file_of_hosts_names_each_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("hosts");
        std::fs::write(&path, "# nodes\nnode1\nadmin@node2 # the second\n\nnode1\n").unwrap();
        let names = |only: &[Pattern]| {
            let plan = Plan::from_hosts_file(&path, only).unwrap();
            plan.targets()
                .iter()
                .map(|target| target.name.to_string())
                .collect::<Vec<_>>()
        };
        assert_eq!(names(&[]), ["node1", "node2"]);
        assert_eq!(names(&[Pattern::new("*2").unwrap()]), ["node2"]);
        std::fs::write(&path, "node1\n-oProxyCommand=x\n").unwrap();
        let error = Plan::from_hosts_file(&path, &[]).unwrap_err().to_string();
        assert!(
            error.ends_with(":2: \"-oProxyCommand=x\" is not a host"),
            "{error}"
        );
    }
}
