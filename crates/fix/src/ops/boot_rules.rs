//! Repeats a firewall change in the file that loads the rules at boot, if that file is clearly their source.
//!
//! A file counts as the source if its systemd unit is enabled and it contains the rule or policy that the change is about.
//! Otherwise the plan gets an expiry: a warning that a reboot undoes the change, with the line that would make it last.
//!
//! An nftables chain is passed as `[family, table, chain]`.

use super::firewall::normalize_rule;
use super::nft::nft_rules;
use super::{PlannedOperations, file};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use swarm_model::FirewallChange;

/// Files of rules on Debian and on Red Hat, each with the unit that loads it.
type RuleFiles = [(&'static str, &'static str); 2];
const IPV4: RuleFiles = [
    ("/etc/iptables/rules.v4", "netfilter-persistent"),
    ("/etc/sysconfig/iptables", "iptables"),
];
const IPV6: RuleFiles = [
    ("/etc/iptables/rules.v6", "netfilter-persistent"),
    ("/etc/sysconfig/ip6tables", "ip6tables"),
];
const NFT: RuleFiles = [
    ("/etc/nftables.conf", "nftables"),
    ("/etc/sysconfig/nftables.conf", "nftables"),
];

const ADVICE: &str = "make the same change in the file or script that loads the firewall rules at boot, or in the tool that manages it";

/// An edit of a file of rules. Lines are counted from 0.
enum LineEdit {
    Insert { before: usize, text: String },
    Remove(usize),
}

/// Plans the edit of the file, or notes that the change is temporary.
pub(super) fn plan(
    planned: &mut PlannedOperations,
    change: &FirewallChange,
    context: &FixContext<'_>,
) {
    match change {
        FirewallChange::IptablesInsert {
            program,
            table,
            chain,
            rule,
        } => {
            let find = |lines: &[&str]| iptables_insertion(lines, table, chain, rule);
            if !try_plan_edit(planned, iptables_sources(program), &find, context) {
                note_temporary(planned, change.command());
            }
        }
        FirewallChange::IptablesDelete {
            program,
            table,
            chain,
            rule,
            ..
        } => {
            let find = |lines: &[&str]| {
                find_iptables_rule(lines, table, chain, rule).map(LineEdit::Remove)
            };
            if !try_plan_edit(planned, iptables_sources(program), &find, context) {
                note_temporary(planned, change.command());
            }
        }
        FirewallChange::NftInsert {
            chain,
            before,
            rule,
        } => {
            let find = |lines: &[&str]| nft_insertion(lines, chain, *before, rule, context);
            if !try_plan_edit(planned, NFT, &find, context) {
                let line = format!("insert rule {} {}", chain.join(" "), rule.join(" "));
                note_temporary(planned, line);
            }
        }
        FirewallChange::NftDelete { chain, handle } => {
            let rule = live_nft_rule(chain, *handle, context).unwrap_or_default();
            let find = |lines: &[&str]| find_nft_rule(lines, chain, &rule).map(LineEdit::Remove);
            if !try_plan_edit(planned, NFT, &find, context) {
                let line = format!("# remove from {}: {rule}", chain.join(" "));
                note_temporary(planned, line);
            }
        }
        // ufw and firewalld store their rules themselves.
        _ => {}
    }
}

/// Adds a line that the user has to put into the boot rules. Consecutive lines share one expiry.
fn note_temporary(planned: &mut PlannedOperations, line: String) {
    match planned.expiries.last_mut() {
        Some(last) if last.advice == ADVICE => last.lines.push(line),
        _ => planned
            .expiries
            .push(RevertReason::at_reboot(ADVICE, vec![line])),
    }
}

/// Plans an edit of the first source whose unit is enabled and in which `find` succeeds. Returns whether there is one.
fn try_plan_edit(
    planned: &mut PlannedOperations,
    sources: RuleFiles,
    find: &dyn Fn(&[&str]) -> Option<LineEdit>,
    context: &FixContext<'_>,
) -> bool {
    let edit = |text: &str| edit_rules(text, find);
    for (path, unit) in sources {
        if is_enabled(unit, context) && file::edit(planned, Path::new(path), context, edit).is_ok()
        {
            return true;
        }
    }
    false
}

fn is_enabled(unit: &str, context: &FixContext<'_>) -> bool {
    let argv = ["systemctl", "is-enabled", "--", unit].map(str::to_owned);
    context.system.run(&argv, Duration::from_secs(10)).is_ok()
}

fn edit_rules(content: &str, find: &dyn Fn(&[&str]) -> Option<LineEdit>) -> Result<String> {
    if file::is_managed(content) {
        return Err(FixError::Refused("a tool manages this file".into()));
    }

    let lines: Vec<&str> = content.split_inclusive('\n').collect();
    match find(&lines) {
        Some(LineEdit::Insert { before, text }) => {
            Ok(lines[..before].concat() + &text + "\n" + &lines[before..].concat())
        }
        Some(LineEdit::Remove(index)) => Ok(lines[..index].concat() + &lines[index + 1..].concat()),
        None => Err(FixError::Refused("the rule is not from this file".into())),
    }
}

fn iptables_sources(program: &str) -> RuleFiles {
    if program.starts_with("ip6") {
        IPV6
    } else {
        IPV4
    }
}

fn iptables_insertion(
    lines: &[&str],
    table: &str,
    chain: &str,
    rule: &[String],
) -> Option<LineEdit> {
    Some(LineEdit::Insert {
        before: find_iptables_chain_start(lines, table, chain)?,
        text: format!("-A {chain} {}", rule.join(" ")),
    })
}

/// The lines of a table in the format of `iptables-save`: from its header, such as `*filter`, up to `COMMIT`.
fn find_iptables_table(lines: &[&str], table: &str) -> Option<Range<usize>> {
    let start = lines
        .iter()
        .position(|line| line.trim().strip_prefix('*') == Some(table))?;
    let end = (start..lines.len()).find(|index| lines[*index].trim() == "COMMIT")?;
    Some(start..end)
}

fn find_iptables_rule(lines: &[&str], table: &str, chain: &str, rule: &[String]) -> Option<usize> {
    let words = |line: &str| shlex::split(line.strip_prefix(&format!("-A {chain} "))?);
    find_iptables_table(lines, table)?.find(|index| {
        words(lines[*index]).is_some_and(|words| normalize_rule(&words) == normalize_rule(rule))
    })
}

/// The line at which the rules of a chain begin.
///
/// `None` if the chain blocks nothing in this file, because the blocking rule then comes from elsewhere.
fn find_iptables_chain_start(lines: &[&str], table: &str, chain: &str) -> Option<usize> {
    let mut table_range = find_iptables_table(lines, table)?;
    let table_lines = &lines[table_range.clone()];
    let append = format!("-A {chain} ");

    // A chain is declared with its policy, as in `:INPUT DROP [0:0]`.
    let drop_policy = format!(":{chain} DROP");
    let has_drop_policy = table_lines
        .iter()
        .any(|line| line.starts_with(&drop_policy));
    let has_blocking_rule = table_lines
        .iter()
        .filter(|line| line.starts_with(&append))
        .any(|line| line.contains("-j DROP") || line.contains("-j REJECT"));
    if !has_drop_policy && !has_blocking_rule {
        return None;
    }

    // Give up if a line starts with counters (`[0:0] -A ...`), is indented or inserts a rule. The first `-A` line may then not
    // be the first rule.
    if table_lines
        .iter()
        .any(|line| line.starts_with(['[', ' ']) || line.starts_with("-I"))
    {
        return None;
    }

    let first_rule = table_range.find(|index| lines[*index].starts_with(&append));
    Some(first_rule.unwrap_or(table_range.end))
}

/// Inserts `rule` before the rule with `next_handle`, or else at the top of the chain.
fn nft_insertion(
    lines: &[&str],
    chain: &[String; 3],
    next_handle: Option<u64>,
    rule: &[String],
    context: &FixContext<'_>,
) -> Option<LineEdit> {
    let before = match next_handle {
        Some(handle) => find_nft_rule(lines, chain, &live_nft_rule(chain, handle, context)?)?,
        None => find_nft_chain_start(lines, chain)?,
    };

    let first_line = lines[find_nft_chain(lines, chain)?.start];
    let indent = &first_line[..first_line.len() - first_line.trim_start().len()];
    Some(LineEdit::Insert {
        before,
        text: format!("{}{}", indent, rule.join(" ")),
    })
}

/// The text of the rule with this handle in the running firewall.
fn live_nft_rule(chain: &[String; 3], handle: u64, context: &FixContext<'_>) -> Option<String> {
    let rules = nft_rules(chain, context).ok()?;
    let (rule, _) = rules.into_iter().find(|(_, other)| *other == handle)?;
    Some(rule)
}

/// The words of a line for nft, without its comment and quotes.
fn nft_words(line: &str) -> Vec<&str> {
    let code = line.split('#').next().unwrap_or_default();
    code.split_whitespace()
        .map(|word| word.trim_matches(['"', ';']))
        .filter(|word| !word.is_empty())
        .collect()
}

/// The lines between the braces of a chain, if the table and the chain each begin on a line of their own.
fn find_nft_chain(lines: &[&str], [family, table, chain]: &[String; 3]) -> Option<Range<usize>> {
    let table_range = find_nft_block(lines, 0..lines.len(), &["table", family, table, "{"])?;
    find_nft_block(lines, table_range, &["chain", chain, "{"])
}

/// The lines inside the block that begins with the words `head`.
fn find_nft_block(lines: &[&str], mut range: Range<usize>, head: &[&str]) -> Option<Range<usize>> {
    let start = range.find(|index| nft_words(lines[*index]) == head)? + 1;

    // `find` has consumed the range up to and including the head, whose brace is still open.
    let mut depth = 1_usize;
    for index in range {
        let code = nft_words(lines[index]).concat();
        depth += code.matches('{').count();
        depth = depth.saturating_sub(code.matches('}').count());
        if depth == 0 {
            return Some(start..index);
        }
    }
    None
}

/// The line of a rule. A line after a backslash does not count, because it continues another rule.
fn find_nft_rule(lines: &[&str], chain: &[String; 3], rule: &str) -> Option<usize> {
    find_nft_chain(lines, chain)?.find(|index| {
        nft_words(lines[*index]) == nft_words(rule) && !lines[index - 1].trim_end().ends_with('\\')
    })
}

/// The line after the policy of a chain that drops packets.
fn find_nft_chain_start(lines: &[&str], chain: &[String; 3]) -> Option<usize> {
    find_nft_chain(lines, chain)?
        .find(|index| nft_words(lines[*index]).ends_with(&["policy", "drop"]))
        .map(|index| index + 1)
}
