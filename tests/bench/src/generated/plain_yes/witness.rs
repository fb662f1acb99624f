//! A statement about the lab that the bench can check without the doctor.

use anyhow::Result;
use swarm_lab::Node;

pub(super) struct Witness<'a> {
    pub(super) statement: String,
    check: Box<dyn Fn() -> Result<bool> + 'a>,
}

impl<'a> Witness<'a> {
    pub(super) fn new(statement: &str, check: impl Fn() -> Result<bool> + 'a) -> Self {
        Self {
            statement: statement.to_owned(),
            check: Box::new(check),
        }
    }

    /// One that holds while the script succeeds on the node.
    pub(super) fn script(statement: &str, node: &'a Node, script: &str) -> Self {
        let script = script.to_owned();
        Self::new(statement, move || {
            Ok(node.exec(&["sh", "-euc", &script])?.success())
        })
    }

    pub(super) fn holds(&self) -> Result<bool> {
        (self.check)()
    }
}

/// The statements that are false now.
pub(super) fn missing(witnesses: &[Witness<'_>]) -> Result<Vec<String>> {
    let mut missing = Vec::new();
    for witness in witnesses {
        if !witness.holds()? {
            missing.push(witness.statement.clone());
        }
    }
    Ok(missing)
}
