//! Finds out whether a change of ufw changes other rules too. ufw fills its chains anew from its files.

use crate::context::FixContext;
use std::path::Path;
use std::time::Duration;
use swarm_forecast::Impact;

const LIST_TIMEOUT: Duration = Duration::from_secs(10);
/// For each family: ufw's file, the start of the names of its chains, and the program that lists them.
const FAMILIES: [(&str, &str, &str); 2] = [
    ("/etc/ufw/user.rules", "ufw-user-", "iptables"),
    ("/etc/ufw/user6.rules", "ufw6-user-", "ip6tables"),
];

pub(crate) fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    let edits_ufw = |impact: &Impact| match impact {
        Impact::EditFirewall(edit) => edit.is_in_ufw(),
        // An undo does not say in which firewall.
        _ => matches!(impact, Impact::ClosePorts(_)),
    };
    if !impacts.iter().any(edits_ufw) {
        return;
    }
    for (file, prefix, program) in FAMILIES {
        let Ok(Some(stored)) = context.system.read(Path::new(file)) else {
            continue;
        };
        let listed = context
            .system
            .run(&[program, "-S"].map(str::to_owned), LIST_TIMEOUT);
        let stored = count_rules(&String::from_utf8_lossy(&stored), prefix);
        // A family that is turned off has no chains.
        let differs =
            |listed: String| listed.contains(prefix) && count_rules(&listed, prefix) != stored;
        if listed.is_ok_and(differs) {
            impacts.push(Impact::Unknown(format!(
                "ufw replaces its present rules with those in {file}, and they differ. A ban that is only in the kernel would end"
            )));
        }
    }
}

/// iptables prints a rule in other words than ufw stores it, so only the numbers can be compared.
fn count_rules(rules: &str, prefix: &str) -> [usize; 3] {
    ["input", "output", "forward"].map(|hook| rules.matches(&format!("-A {prefix}{hook} ")).count())
}
