//! Changing firewall rules through the program that manages them: iptables, nft, firewalld or ufw.

use super::firewall_program::{run, ufw_list_command};
use super::nft::NftRule;
use super::rule_store::RuleStore;
use super::{Operation, PlannedOperations, Procedure, boot_rules, command_line, to_argv};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_model::FirewallChange;
use swarm_options::Level;

/// One command that changes the firewall, with the means to check and to revert it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FirewallEdit {
    pub(super) argv: Vec<String>,
    /// The command that shows whether the change is in effect; `None` if no program does.
    pub(super) applied: Option<Query>,
    pub(super) inverse: Inverse,
    /// The files in which a firewall program stores its rules.
    pub(super) store: Option<RuleStore>,
}

/// A command that shows whether a change is in effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Query {
    /// This program succeeds.
    Succeeds(Vec<String>),
    /// This program ends with status 1, which means no.
    EndsWithNo(Vec<String>),
    /// ufw lists, or does not list, this rule.
    Ufw { rule: String, listed: bool },
    /// nft lists, or does not list, this rule.
    Nft { rule: NftRule, listed: bool },
}

/// How a change is reverted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Inverse {
    /// Run this command.
    Run(Vec<String>),
    NftInsert(NftRule),
    NftDelete(NftRule),
}

pub(super) fn plan(
    planned: &mut PlannedOperations,
    changes: &[FirewallChange],
    context: &FixContext<'_>,
) -> Result<()> {
    for change in changes {
        let change = with_listed_spelling(change, context);
        let edit = FirewallEdit::new(&change, context)?;
        let is_insertion = matches!(
            change,
            FirewallChange::IptablesInsert { .. } | FirewallChange::NftInsert { .. }
        );
        let is_deletion = matches!(
            change,
            FirewallChange::IptablesDelete { .. } | FirewallChange::NftDelete { .. }
        );

        // A rule is inserted even if the chain already has it, because its position matters.
        let is_needed = is_insertion || !edit.in_effect(context)?;
        if is_needed {
            planned.push(Operation::Firewall(edit));
            boot_rules::plan(planned, &change, context);
        } else if is_deletion {
            // A deletion is "in effect" if its rule does not exist. Any other change that is in effect is skipped.
            return Err(rule_is_gone(&change));
        }
    }
    Ok(())
}

fn rule_is_gone(change: &FirewallChange) -> FixError {
    let command = change.command();
    FixError::Refused(format!(
        "the rule no longer exists: `{command}` would have no effect"
    ))
}

impl FirewallEdit {
    fn new(change: &FirewallChange, context: &FixContext<'_>) -> Result<Self> {
        let query = Query::for_change(change, context)?;
        let inverse = Inverse::for_change(change, &query, context);
        let store = RuleStore::for_change(change, context)?;
        Ok(Self {
            argv: change.argv(),
            applied: Some(query),
            inverse,
            store,
        })
    }

    /// Whether the change is in effect. Without a query, it is assumed to be.
    fn in_effect(&self, context: &FixContext<'_>) -> Result<bool> {
        self.applied
            .as_ref()
            .map_or(Ok(true), |query| query.shows_change_in_effect(context))
    }
}

impl Inverse {
    fn for_change(change: &FirewallChange, query: &Query, context: &FixContext<'_>) -> Self {
        // nft has no fixed inverse command, because the handles of its rules have to be looked up at that time.
        if let Query::Nft { rule, listed } = query {
            let is_insertion = *listed;
            return if is_insertion {
                Self::NftDelete(rule.clone())
            } else {
                Self::NftInsert(rule.clone())
            };
        }

        // If the change takes an interface out of a zone, the inverse puts it back there.
        if let FirewallChange::FirewalldInterface {
            interface,
            permanent,
            ..
        } = change
            && let Some(before) = zone_of(interface, *permanent, context)
        {
            let mut argv = firewall_cmd(*permanent);
            argv.push(format!("--zone={before}"));
            argv.push(format!("--change-interface={interface}"));
            return Self::Run(argv);
        }

        Self::Run(change.inverse().unwrap_or_default())
    }
}

impl Query {
    /// Refuses a change that would have no effect on nft or ufw.
    fn for_change(change: &FirewallChange, context: &FixContext<'_>) -> Result<Self> {
        let argv = change.argv();
        Ok(match change {
            FirewallChange::IptablesDelete {
                program,
                table,
                chain,
                rule,
                ..
            } => Self::EndsWithNo(iptables_check_command(program, table, chain, rule)),
            FirewallChange::IptablesInsert {
                program,
                table,
                chain,
                rule,
            } => Self::Succeeds(iptables_check_command(program, table, chain, rule)),
            FirewallChange::EngineNat {
                program,
                chain,
                rule,
                ..
            } => Self::Succeeds(iptables_check_command(program, "nat", chain, rule)),

            FirewallChange::NftDelete { chain, handle } => {
                let rule = NftRule::with_handle(*handle, chain, context)?;
                Self::Nft {
                    rule: rule.ok_or_else(|| rule_is_gone(change))?,
                    listed: false,
                }
            }
            FirewallChange::NftInsert { chain, rule, .. } => {
                let rule = NftRule {
                    chain: chain.clone(),
                    rule: rule.join(" "),
                    next: None,
                };
                Self::Nft { rule, listed: true }
            }

            FirewallChange::FirewalldPort { .. } => {
                Self::Succeeds(swap_flag(&argv, "--add-port=", "--query-port="))
            }
            FirewallChange::FirewalldRichRule { .. } => Self::EndsWithNo(swap_flag(
                &argv,
                "--remove-rich-rule=",
                "--query-rich-rule=",
            )),
            FirewallChange::FirewalldAccept { .. } => {
                Self::Succeeds(swap_flag(&argv, "--add-rich-rule=", "--query-rich-rule="))
            }
            FirewallChange::FirewalldInterface { .. } => Self::Succeeds(swap_flag(
                &argv,
                "--change-interface=",
                "--query-interface=",
            )),

            // ufw skips a rule that it already has, so adding the rule again would not move it to the top.
            FirewallChange::UfwAllow { first: true, .. }
            | FirewallChange::UfwAllowFrom { first: true, .. }
                if ufw_has_rule(&ufw_rule(&argv), context)? =>
            {
                let why = "ufw already has this rule after the rule that denies it; see `ufw status numbered`";
                return Err(FixError::Refused(why.into()));
            }
            FirewallChange::UfwRoute { .. }
            | FirewallChange::UfwRoutePort { .. }
            | FirewallChange::UfwAllow { .. }
            | FirewallChange::UfwAllowFrom { .. } => Self::Ufw {
                rule: ufw_rule(&argv),
                listed: true,
            },
            FirewallChange::UfwDelete { .. } => Self::Ufw {
                rule: ufw_rule(&argv),
                listed: false,
            },
        })
    }

    fn shows_change_in_effect(&self, context: &FixContext<'_>) -> Result<bool> {
        match self {
            Self::Succeeds(argv) => answers_yes(argv, context),
            Self::EndsWithNo(argv) => Ok(!answers_yes(argv, context)?),
            Self::Ufw { rule, listed } => Ok(ufw_has_rule(rule, context)? == *listed),
            Self::Nft { rule, listed } => Ok(rule.handle(context)?.is_some() == *listed),
        }
    }
}

/// Runs a command that exits with 0 for yes and with 1 for no.
fn answers_yes(argv: &[String], context: &FixContext<'_>) -> Result<bool> {
    match run(argv, context) {
        Ok(_) => Ok(true),
        Err(error) if error.exited_with(1) => Ok(false),
        Err(error) => Err(error),
    }
}

fn swap_flag(argv: &[String], from: &str, to: &str) -> Vec<String> {
    argv.iter().map(|word| word.replacen(from, to, 1)).collect()
}

impl Procedure for FirewallEdit {
    fn describe(&self) -> String {
        command_line(&self.argv)
    }

    fn describe_revert(&self) -> String {
        match &self.inverse {
            Inverse::Run(argv) => command_line(argv),
            Inverse::NftInsert(rule) => format!("nft: insert again: {}", rule.rule),
            Inverse::NftDelete(rule) => format!("nft: delete: {}", rule.rule),
        }
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(30)
    }

    fn save(&mut self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if let Some(store) = &mut self.store {
            for (_, file) in &mut store.files {
                file.store(receipt_dir, context)?;
            }
        }
        Ok(())
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        run(&self.argv, context).map(drop)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        self.in_effect(context)
    }

    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.in_effect(context)? {
            match &self.inverse {
                Inverse::Run(argv) => {
                    run(argv, context)?;
                }
                Inverse::NftInsert(rule) => rule.insert(context)?,
                Inverse::NftDelete(rule) => rule.delete(context)?,
            }
        }
        if let Some(store) = &self.store {
            store.restore(receipt_dir, context)?;
        }
        Ok(())
    }
}

/// iptables deletes a rule only if it is spelled as listed, comments included. This gives a deletion that spelling.
fn with_listed_spelling(change: &FirewallChange, context: &FixContext<'_>) -> FirewallChange {
    let FirewallChange::IptablesDelete {
        program,
        table,
        chain,
        rule,
        number,
    } = change
    else {
        return change.clone();
    };

    let argv = to_argv(&[program, "-t", table, "-S", chain, &number.to_string()]);
    // If the rule cannot be listed, nothing matches below, and the deletion keeps its own spelling.
    let output = run(&argv, context).unwrap_or_default();
    let words = shlex::split(output.trim()).unwrap_or_default();
    // The first two words are `-A CHAIN`.
    let listed = words.get(2..).unwrap_or_default();

    let rule = if normalize_rule(listed) == normalize_rule(rule) {
        listed.to_vec()
    } else {
        rule.clone()
    };
    FirewallChange::IptablesDelete {
        program: program.clone(),
        table: table.clone(),
        chain: chain.clone(),
        rule,
        number: *number,
    }
}

/// The sorted words of an iptables rule without comments, match modules and defaults, for comparing two spellings.
pub(super) fn normalize_rule(rule: &[String]) -> Vec<&str> {
    let mut words: Vec<&str> = Vec::new();
    let mut rest = rule.iter().map(String::as_str);
    while let Some(word) = rest.next() {
        match word {
            "-m" | "--comment" => {
                // Skip the argument of the option too.
                rest.next();
            }
            "--reject-with" => {
                // Port unreachable is the default answer of REJECT.
                let answer = rest.next();
                words.extend(answer.filter(|kind| !kind.ends_with("port-unreachable")));
            }
            // iptables lists the single address `192.0.2.1` as `192.0.2.1/32`.
            _ => words.push(word.strip_suffix("/32").unwrap_or(word)),
        }
    }
    words.sort();
    words
}

/// A command that succeeds if iptables has a rule, and exits with 1 if it does not.
fn iptables_check_command(program: &str, table: &str, chain: &str, rule: &[String]) -> Vec<String> {
    let mut argv = to_argv(&[program, "-t", table, "-C", chain]);
    argv.extend(rule.iter().cloned());
    argv
}

fn firewall_cmd(permanent: bool) -> Vec<String> {
    let mut argv = to_argv(&["firewall-cmd"]);
    if permanent {
        argv.push("--permanent".to_owned());
    }
    argv
}

fn zone_of(interface: &str, permanent: bool, context: &FixContext<'_>) -> Option<String> {
    let mut argv = firewall_cmd(permanent);
    argv.push(format!("--get-zone-of-interface={interface}"));
    run(&argv, context).ok().map(|zone| zone.trim().to_owned())
}

/// The rule that a command of ufw adds or deletes, as ufw lists it: `ufw insert 1 allow 2377/tcp` gives `ufw allow 2377/tcp`.
fn ufw_rule(argv: &[String]) -> String {
    argv.iter()
        .filter(|word| !matches!(word.as_str(), "delete" | "insert" | "1" | "prepend"))
        .cloned()
        .collect::<Vec<_>>()
        .join(" ")
}

fn ufw_has_rule(rule: &str, context: &FixContext<'_>) -> Result<bool> {
    Ok(run(&ufw_list_command(), context)?
        .lines()
        .any(|line| line == rule))
}

#[cfg(test)]
mod tests {
    use super::normalize_rule;

    #[test]
    fn a_rule_is_identified_by_what_it_does() {
        let split = |text: &str| shlex::split(text).unwrap();
        let listed = split(
            r#"-p tcp -m comment --comment "see \"7\", then" -m tcp --dport 2377 -s 192.0.2.1/32 -j REJECT --reject-with icmp-port-unreachable"#,
        );
        assert_eq!(listed[5], "see \"7\", then");
        assert_eq!(
            normalize_rule(&listed),
            normalize_rule(&split("-s 192.0.2.1 -p tcp --dport 2377 -j REJECT"))
        );
        assert_ne!(
            normalize_rule(&listed),
            normalize_rule(&split("-s 192.0.2.2 -p tcp --dport 2377 -j REJECT"))
        );
        assert_ne!(
            normalize_rule(&listed),
            normalize_rule(&split("-p tcp --dport 2377 -j REJECT"))
        );
    }
}
