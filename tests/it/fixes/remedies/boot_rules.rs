//! A change of the firewall is repeated in the file that loads its rules at boot, and only where that file is their source.

use super::{Case, block_on, trial};
use swarm_fix::Interrupts;
use swarm_fix::system::System as _;
use swarm_model::{Change, FirewallChange, Step, Target};

/// A change, its file, and the text as a diff: `+` and `|` mark what is added and what is removed.
fn samples() -> [(FirewallChange, &'static str, &'static str); 8] {
    let words = |rule: &str| rule.split(' ').map(String::from).collect();
    let (program, table, chain) = ("iptables", "filter", "INPUT");
    let insert = || FirewallChange::IptablesInsert {
        program: program.into(),
        table: table.into(),
        chain: chain.into(),
        rule: words("-p udp -j ACCEPT"),
    };
    let delete = FirewallChange::IptablesDelete {
        program: program.into(),
        table: table.into(),
        chain: chain.into(),
        rule: words("-s 192.0.2.2 -j DROP"),
        number: 1,
    };
    let chain = || ["inet", "site", "input"].map(String::from);
    let accept = || FirewallChange::NftInsert {
        chain: chain(),
        before: None,
        rule: words("udp dport 4789 accept"),
    };
    let (saved, nft) = ("/etc/iptables/rules.v4", "/etc/nftables.conf");
    [
        (
            insert(),
            saved,
            "*nat\n-A INPUT -j LOG\nCOMMIT\n*filter\n+-A INPUT -p udp -j ACCEPT\n-A INPUT -j DROP\nCOMMIT\n",
        ),
        (
            insert(),
            saved,
            "*filter\n:INPUT DROP [0:0]\n+-A INPUT -p udp -j ACCEPT\nCOMMIT\n",
        ),
        (
            insert(),
            saved,
            "# Ansible managed\n*filter\n:INPUT DROP [0:0]\nCOMMIT\n",
        ),
        (insert(), saved, "*filter\n:INPUT ACCEPT [0:0]\nCOMMIT\n"),
        (
            delete,
            saved,
            "*filter\n|-A INPUT -s 192.0.2.2/32 -j DROP\n-A INPUT -s 192.0.2.3/32 -j DROP\nCOMMIT\n",
        ),
        (
            accept(),
            nft,
            "table inet site {\n chain forward {\n  policy drop;\n }\n chain input { # ours\n  type filter hook input priority 0; policy drop;\n+  udp dport 4789 accept\n  tcp dport { 22, 80 } accept\n }\n}\n",
        ),
        (
            accept(),
            nft,
            "table inet site { chain input { type filter hook input priority 0; policy drop; }; }\n",
        ),
        (
            FirewallChange::NftDelete {
                chain: chain(),
                handle: 2,
            },
            nft,
            "table inet site {\n chain input {\n|  tcp dport 2 drop;\n }\n}\n",
        ),
    ]
}

fn without(mark: char, diff: &str) -> String {
    diff.split_inclusive('\n')
        .filter(|line| !line.starts_with(mark))
        .map(|line| line.trim_start_matches(['+', '|']))
        .collect()
}

pub(super) fn cases() -> impl Iterator<Item = Case> {
    samples().into_iter().map(|(change, path, diff)| Case {
        name: diff.to_owned(),
        steps: vec![Step::saying(
            Target::Node("node1".into()),
            String::new(),
            Change::Firewall {
                changes: vec![change],
            },
        )],
        files: vec![(path.into(), without('+', diff).into())],
    })
}

#[test]
fn the_boot_file_gets_the_same_change() {
    for case in cases() {
        let system = case.system();
        block_on(trial(&system, &Interrupts::default()).apply(&case.steps)).unwrap();
        let written = system.read(&case.files[0].0).unwrap().unwrap();
        assert_eq!(
            String::from_utf8(written).unwrap(),
            without('|', &case.name)
        );
    }
}
