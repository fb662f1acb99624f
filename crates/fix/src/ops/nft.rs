//! Lists, inserts and deletes the rules of an nftables chain.

use super::firewall_program::run;
use super::to_argv;
use crate::context::FixContext;
use crate::error::Result;
use serde::{Deserialize, Serialize};

/// A rule of nft and its position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NftRule {
    /// Family, table and chain.
    pub(super) chain: [String; 3],
    /// The rule as nft lists it.
    pub(super) rule: String,
    /// The handle of the next rule.
    pub(super) next: Option<u64>,
}

impl NftRule {
    /// The rule with this handle, if the chain has it.
    pub(super) fn with_handle(
        handle: u64,
        chain: &[String; 3],
        context: &FixContext<'_>,
    ) -> Result<Option<Self>> {
        let rules = nft_rules(chain, context)?;
        let Some(index) = rules.iter().position(|(_, number)| *number == handle) else {
            return Ok(None);
        };
        let (rule, _) = &rules[index];
        let next = rules.get(index + 1).map(|(_, number)| *number);
        Ok(Some(Self {
            chain: chain.clone(),
            rule: rule.clone(),
            next,
        }))
    }

    /// Inserts the rule at its old position, or at the end if the rule after it is gone.
    pub(super) fn insert(&self, context: &FixContext<'_>) -> Result<()> {
        let rules = nft_rules(&self.chain, context)?;
        let [family, table, chain] = self.chain.clone();
        let listed = |next: &u64| rules.iter().any(|(_, number)| number == next);
        let mut argv = match self.next.filter(listed) {
            Some(next) => to_argv(&[
                "nft",
                "insert",
                "rule",
                &family,
                &table,
                &chain,
                "handle",
                &next.to_string(),
            ]),
            None => to_argv(&["nft", "add", "rule", &family, &table, &chain]),
        };
        argv.push(self.rule.clone());
        run(&argv, context).map(drop)
    }

    pub(super) fn delete(&self, context: &FixContext<'_>) -> Result<()> {
        let Some(handle) = self.handle(context)? else {
            return Ok(());
        };
        let [family, table, chain] = &self.chain;
        let argv = [
            "nft",
            "delete",
            "rule",
            family,
            table,
            chain,
            "handle",
            &handle.to_string(),
        ];
        run(&to_argv(&argv), context).map(drop)
    }

    pub(super) fn handle(&self, context: &FixContext<'_>) -> Result<Option<u64>> {
        // nft lists names in quotes, however they were given.
        let unquoted = |rule: &str| rule.replace('"', "");
        let rules = nft_rules(&self.chain, context)?;
        Ok(rules
            .iter()
            .find(|(rule, _)| unquoted(rule) == unquoted(&self.rule))
            .map(|(_, handle)| *handle))
    }
}

/// The rules of a chain as nft lists them, with their handles.
pub(super) fn nft_rules(
    chain: &[String; 3],
    context: &FixContext<'_>,
) -> Result<Vec<(String, u64)>> {
    let mut argv = to_argv(&["nft", "--handle", "--stateless", "list", "chain"]);
    argv.extend(chain.iter().cloned());
    let text = run(&argv, context)?;
    Ok(text.lines().filter_map(parse_nft_rule).collect())
}

/// Splits a line such as `tcp dport 2377 accept # handle 7` into the rule and its handle.
fn parse_nft_rule(line: &str) -> Option<(String, u64)> {
    let (rule, handle) = line.trim().rsplit_once(" # handle ")?;
    // The lines that open the table and the chain have handles too.
    if rule.ends_with('{') {
        return None;
    }
    Some((rule.to_owned(), handle.parse().ok()?))
}
