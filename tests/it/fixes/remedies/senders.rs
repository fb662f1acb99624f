//! A remedy opens the ports of a swarm to its nodes only.

use regex::Regex;
use swarm_facts::Snapshot;
use swarm_model::links::senders::Sender;
use swarm_support::{fixtures, healthy};

#[test]
fn no_report_opens_a_swarm_port_without_a_source() {
    let opens = Regex::new(r#"^\s*"(ufw (\w+ )*allow|firewall-cmd.*--add-|ip6?tables.* -[ID] INPUT|nft insert).*\b(2377|7946|4789|esp)\b"#).unwrap();
    let is_limited =
        Regex::new(r"( from |source address=| -s | saddr )[\dN]| out(put)? |--sport").unwrap();
    let mut commands = 0;
    for path in glob::glob(&format!("{}/*/*/fires*/report.json", fixtures().display()))
        .unwrap()
        .flatten()
        // That remedy only saves what the operator has opened.
        .filter(|path| !path.to_string_lossy().contains("firewalld-not-permanent"))
    {
        for line in std::fs::read_to_string(&path)
            .unwrap()
            .lines()
            .filter(|line| opens.is_match(line))
        {
            assert!(is_limited.is_match(line), "{}: {line}", path.display());
            commands += 1;
        }
    }
    assert!(commands > 20, "{commands}");
}

#[test]
fn only_a_private_subnet_that_the_nodes_share_is_offered_as_a_whole() {
    let snapshot = Snapshot::from_bundle(&healthy()["one-manager/node1"]);
    let mut interfaces = vec![snapshot.hosts[0].interfaces.items()[0].clone()];
    for (name, own, node, sender) in [
        ("eth0", "10.1.2.3/16", "10.1.9.9", "10.1.0.0/16"),
        ("eth0", "10.1.2.3/24", "10.1.9.9", "10.1.9.9"),
        ("eth0", "10.1.2.3/0", "10.1.9.9", "10.1.9.9"),
        ("eth0", "192.168.0.3/8", "192.168.0.9", "192.168.0.9"),
        ("eth0", "198.18.0.3/24", "198.18.0.4", "198.18.0.4"),
        ("eth0", "fd00::3/64", "fd00::4", "fd00::/64"),
        ("docker0", "172.17.0.1/16", "172.17.0.9", "172.17.0.9"),
    ] {
        (interfaces[0].name, interfaces[0].addresses) = (name.into(), vec![own.parse().unwrap()]);
        let subnet = Sender::subnet_of(node.parse().unwrap(), &interfaces);
        assert_eq!(subnet.map_or(node.to_owned(), |it| it.to_string()), sender);
    }
}
