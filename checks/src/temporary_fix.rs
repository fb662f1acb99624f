//! Reports a fix that the next boot would undo.
//!
//! `--fix` records each fix in a receipt on the node. Bundles do not include receipts, so only `preflight --reboot` on
//! that node finds such a fix.

use std::borrow::Cow;
use swarm_facts::{FactGroup, NodeName, Source};
use swarm_model::{CausalLinks, Evidence, Findings, Meta, Remedy, Severity, Step, Subject};

pub static META: Meta = Meta {
    id: Cow::Borrowed("change/fix-temporary"),
    title: Cow::Borrowed("a reboot may undo a fix"),
    healthy: Cow::Borrowed("no fix ends with a reboot"),
    severity: Severity::Warning,
    explain: Cow::Borrowed(
        "A fix since the last boot changed the running system, and could not write the boot configuration. \
         The doctor does not know whether you have done that since.",
    ),
    needs: Cow::Borrowed(&[]),
    links: CausalLinks::NONE,
    caused_by: Cow::Borrowed(&[]),
    remaining: false,
};

/// Reports one receipt, with the steps that make its fix last.
pub fn report(
    receipt: &str,
    title: &str,
    steps: Vec<Step>,
    host: &NodeName,
    out: &mut Findings<'_>,
) {
    let source = Source {
        need: FactGroup::Info,
        artifact: String::new(),
        origin: format!("receipt {receipt}"),
    };
    let evidence = Evidence::Value {
        source,
        shown: "the boot configuration was not changed".to_owned(),
    };

    out.report(
        Subject::Node(host.clone()),
        format!("a reboot may undo the fix \"{title}\""),
        evidence,
    )
    .remedy(Remedy::new(
        "Make the fix last, unless you have done so",
        "Running tasks are not affected.",
        steps,
    ));
}
