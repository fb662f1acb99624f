//! What needs an engine: the routes of `serve`, the input of programs, and the faults that the receipts of a set fixed.

use crate::{Interface, keys};
use anyhow::{Result, ensure};
use swarm_harness::Output;

/// A fault of which each set has the receipt.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// The check that finds it.
    pub check: &'static str,
    /// The shell command that makes it.
    pub make: &'static str,
    /// A shell command that succeeds while the host is exactly as `make` left it.
    pub present: &'static str,
}

/// One that is fixed in a file, and one that is fixed by a program.
pub const FAULTS: [Fault; 2] = [
    Fault {
        check: "engine/live-restore",
        make: r#"echo '{"live-restore": true}' > /etc/docker/daemon.json"#,
        present: r#"echo '{"live-restore": true}' | cmp - /etc/docker/daemon.json"#,
    },
    Fault {
        check: "host/firewall-drops-swarm",
        make: "iptables -I OUTPUT -p udp --dport 4789 -j DROP",
        // Older releases delete the rule, and newer ones put an accepting rule in front of it.
        present: "iptables -S | grep -e '--dport 4789 -j' | head -1 | grep DROP",
    },
];

/// Prints each route that the first page lists, with its status.
const ROUTES: &str = r#"
    swarm-doctor serve --address 127.0.0.1:9787 >/dev/null 2>&1 &
    trap "kill $!" EXIT
    get() ( exec 3<>/dev/tcp/127.0.0.1/9787 && printf 'GET %s HTTP/1.0\r\n\r\n' "$1" >&3 && cat <&3 )
    until get / >/dev/null 2>&1; do kill -0 $! || exit; sleep 0.1; done
    for path in / $(get / | grep -o '^/[^ ]*'); do echo "route $path $(get "$path" | sed -n '1s/^[^ ]* \([0-9]*\).*/\1/p')"; done
"#;

/// Prints what a program reads; nothing where the release has no rules.
const INPUT: &str = r#"
    folder=$(mktemp -d)
    cat > "$folder/input.toml" <<END
id = "site/input"
title = "the input is copied"
severity = "info"
[program]
command = ["/bin/cp", "/dev/stdin", "$folder/input"]
facts = ["host.disk"]
user = "root"
END
    swarm-doctor run --checks "$folder" site/input >/dev/null 2>&1 || true
    cat "$folder/input" 2>/dev/null || true
"#;

/// The routes and the keys of the input of programs, of the swarm-doctor that is installed on a node.
pub fn interface(run_on_node: impl Fn(&[&str]) -> Result<Output>) -> Result<Interface> {
    let mut lines: Interface = run_on_node(&["bash", "-c", ROUTES])?
        .stdout
        .lines()
        .map(str::to_owned)
        .collect();
    let input = run_on_node(&["sh", "-euc", INPUT])?;
    ensure!(
        input.success(),
        "cannot copy the input of a program: {}",
        input.stderr
    );
    if !input.stdout.is_empty() {
        keys::of_document(
            "input program",
            &serde_json::from_str(&input.stdout)?,
            &mut lines,
        );
    }
    Ok(lines)
}

/// Whether a line comes from a node.
pub fn is_live(line: &str) -> bool {
    line.starts_with("route ") || line.starts_with("input ")
}
