//! Repeats a change of firewall rules in the file that loads them at boot, where that file is clearly their source.

use super::firewall::{essence, nft_rules};
use super::{Planned, file};
use crate::FixContext;
use crate::error::FixError;
use crate::lasting::Expiry;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use swarm_model::FirewallChange;

/// Files of rules on Debian and on Red Hat, each with the unit that loads it.
type Sources = [(&'static str, &'static str); 2];
const IPV4: Sources = [
    ("/etc/iptables/rules.v4", "netfilter-persistent"),
    ("/etc/sysconfig/iptables", "iptables"),
];
const IPV6: Sources = [
    ("/etc/iptables/rules.v6", "netfilter-persistent"),
    ("/etc/sysconfig/ip6tables", "ip6tables"),
];
const NFT: Sources = [
    ("/etc/nftables.conf", "nftables"),
    ("/etc/sysconfig/nftables.conf", "nftables"),
];

/// Lines of a file, and the line that takes their place.
type Splice = (Range<usize>, Option<String>);

/// Plans the edit, or notes that the change is temporary. ufw and firewalld store their rules themselves.
pub(super) fn plan(planned: &mut Planned, change: &FirewallChange, context: &FixContext<'_>) {
    let of_iptables = |program: &str| {
        if program.starts_with("ip6") {
            IPV6
        } else {
            IPV4
        }
    };
    let listed = |chain, handle| {
        nft_rules(chain, context)
            .ok()?
            .into_iter()
            .find(|rule| rule.1 == handle)
            .map(|rule| rule.0)
    };
    let mut write =
        |sources, find: &dyn Fn(&[&str]) -> Option<Splice>| write(planned, sources, find, context);
    let (is_written, line) = match change {
        FirewallChange::IptablesInsert {
            program,
            table,
            chain,
            rule,
        } => {
            let line = format!("-A {chain} {}", rule.join(" "));
            let find = |lines: &[&str]| {
                first_saved_rule(lines, table, chain).map(|at| (at..at, Some(line.clone())))
            };
            (write(of_iptables(program), &find), change.command())
        }
        FirewallChange::IptablesDelete {
            program,
            table,
            chain,
            rule,
            ..
        } => {
            let find =
                |lines: &[&str]| saved_rule(lines, table, chain, rule).map(|at| (at..at + 1, None));
            (write(of_iptables(program), &find), change.command())
        }
        FirewallChange::NftInsert {
            chain,
            before,
            rule,
        } => {
            let find = |lines: &[&str]| {
                let at = match before {
                    Some(handle) => nft_rule(lines, chain, &listed(chain, *handle)?)?,
                    None => first_nft_rule(lines, chain)?,
                };
                let first = lines[nft_chain(lines, chain)?.start];
                Some((
                    at..at,
                    Some(format!(
                        "{}{}",
                        &first[..first.len() - first.trim_start().len()],
                        rule.join(" ")
                    )),
                ))
            };
            (
                write(NFT, &find),
                format!("insert rule {} {}", chain.join(" "), rule.join(" ")),
            )
        }
        FirewallChange::NftDelete { chain, handle } => {
            let rule = listed(chain, *handle).unwrap_or_default();
            let find = |lines: &[&str]| nft_rule(lines, chain, &rule).map(|at| (at..at + 1, None));
            (
                write(NFT, &find),
                format!("# remove from {}: {rule}", chain.join(" ")),
            )
        }
        _ => return,
    };
    const ADVICE: &str = "make the same change in the file or script that loads the firewall rules at boot, or in the tool that manages it";
    match planned
        .expiries
        .last_mut()
        .filter(|last| last.advice == ADVICE)
    {
        _ if is_written => {}
        Some(last) => last.lines.push(line),
        None => planned.expiries.push(Expiry::at_reboot(ADVICE, vec![line])),
    }
}

fn write(
    planned: &mut Planned,
    sources: Sources,
    find: &dyn Fn(&[&str]) -> Option<Splice>,
    context: &FixContext<'_>,
) -> bool {
    let edit = |text: &str| {
        if file::is_managed(text) {
            return Err(FixError::Refused("a tool manages this file".into()));
        }
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let (place, line) = find(&lines)
            .ok_or_else(|| FixError::Refused("the rule is not from this file".into()))?;
        Ok(lines[..place.start].concat()
            + &line.map(|line| line + "\n").unwrap_or_default()
            + &lines[place.end..].concat())
    };
    sources.into_iter().any(|(path, unit)| {
        let question = ["systemctl", "is-enabled", "--", unit].map(str::to_owned);
        context
            .system
            .run(&question, Duration::from_secs(10))
            .is_ok()
            && file::edit(planned, Path::new(path), context, edit).is_ok()
    })
}

/// The lines of a table in the format of `iptables-save`.
fn saved_table(lines: &[&str], table: &str) -> Option<Range<usize>> {
    let start = lines
        .iter()
        .position(|line| line.trim().strip_prefix('*') == Some(table))?;
    Some(start..(start..lines.len()).find(|at| lines[*at].trim() == "COMMIT")?)
}

fn saved_rule(lines: &[&str], table: &str, chain: &str, rule: &[String]) -> Option<usize> {
    let words = |line: &str| shlex::split(line.strip_prefix(&format!("-A {chain} "))?);
    saved_table(lines, table)?
        .find(|at| words(lines[*at]).is_some_and(|words| essence(&words) == essence(rule)))
}

/// Where a chain begins. One that stops nothing in the file has got the rule at fault from elsewhere.
fn first_saved_rule(lines: &[&str], table: &str, chain: &str) -> Option<usize> {
    let (mut table, rule, policy) = (
        saved_table(lines, table)?,
        format!("-A {chain} "),
        format!(":{chain} DROP"),
    );
    let stops = |line: &&str| {
        line.starts_with(&policy)
            || line.starts_with(&rule) && (line.contains("-j DROP") || line.contains("-j REJECT"))
    };
    let own = &lines[table.clone()];
    let is_clear = own.iter().any(stops)
        && !own
            .iter()
            .any(|line| line.starts_with(['[', ' ']) || line.starts_with("-I"));
    is_clear.then(|| {
        table
            .find(|at| lines[*at].starts_with(&rule))
            .unwrap_or(table.end)
    })
}

/// The words of a line for nft, without its comment and quotes.
fn nft_words(line: &str) -> Vec<&str> {
    let code = line.split('#').next().unwrap_or_default();
    code.split_whitespace()
        .map(|word| word.trim_matches(['"', ';']))
        .filter(|word| !word.is_empty())
        .collect()
}

/// The lines between the braces of a chain, if its table and it each begin on a line of their own.
fn nft_chain(lines: &[&str], [family, table, chain]: &[String; 3]) -> Option<Range<usize>> {
    let inside = |mut range: Range<usize>, head: &[&str]| {
        let start = range.find(|at| nft_words(lines[*at]) == head)? + 1;
        let mut depth = 1_usize;
        let end = range.find(|at| {
            let code = nft_words(lines[*at]).concat();
            depth = (depth + code.matches('{').count()).saturating_sub(code.matches('}').count());
            depth == 0
        })?;
        Some(start..end)
    };
    inside(
        inside(0..lines.len(), &["table", family, table, "{"])?,
        &["chain", chain, "{"],
    )
}

fn nft_rule(lines: &[&str], chain: &[String; 3], rule: &str) -> Option<usize> {
    nft_chain(lines, chain)?.find(|at| {
        nft_words(lines[*at]) == nft_words(rule) && !lines[at - 1].trim_end().ends_with('\\')
    })
}

/// The line after the policy of a chain that drops packets.
fn first_nft_rule(lines: &[&str], chain: &[String; 3]) -> Option<usize> {
    nft_chain(lines, chain)?
        .find(|at| nft_words(lines[*at]).ends_with(&["policy", "drop"]))
        .map(|at| at + 1)
}
