//! An operator who gives each question the same answer, reads no plan, and types no name and no value.

use crate::generated::terminal::Terminal;
use anyhow::Result;
use std::time::Duration;
use swarm_lab::Node;

/// An unfinished line is a prompt once nothing has followed it for this time.
const PROMPT_PAUSE: Duration = Duration::from_millis(200);

/// What the operator answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reflex {
    /// `y` to each question. If that is not accepted, `n`.
    Yes,
    /// `n` to each question. This tests the bench: nothing may be harmed, and no symptom may go away.
    No,
}

impl Reflex {
    /// Runs the command at a terminal to its end, and returns its output and its exit code.
    pub(super) fn converse(self, node: &Node, command: &str) -> Result<(String, Option<i32>)> {
        let mut terminal = Terminal::start(node, command)?;
        let mut operator = Operator::new(self);
        while terminal.read_until_quiet(PROMPT_PAUSE) {
            if let Some(answer) = operator.answer(terminal.unanswered()) {
                terminal.type_line(answer)?;
            }
        }
        terminal.close()
    }
}

struct Operator {
    reflex: Reflex,
    /// The last prompt, if it got a y that it did not offer.
    tried_prompt: Option<String>,
}

impl Operator {
    fn new(reflex: Reflex) -> Self {
        Self {
            reflex,
            tried_prompt: None,
        }
    }

    /// What to type after this output, if it ends with a prompt.
    fn answer(&mut self, output: &str) -> Option<&'static str> {
        let prompt = output.rsplit('\n').next()?.strip_suffix(' ')?;
        if !prompt.ends_with([']', ':', '?']) {
            return None;
        }

        let was_refused = self.tried_prompt.take().as_deref() == Some(prompt);
        // A yes to this question changes nothing, and brings the same question again.
        let is_endless = prompt.to_lowercase().contains("check again");
        if self.reflex == Reflex::No || was_refused || is_endless {
            return Some("n");
        }
        if prompt.contains("[1/") {
            return Some("1");
        }
        if !prompt.contains("[y/") {
            self.tried_prompt = Some(prompt.to_owned());
        }
        Some("y")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONVERSATION: [(&str, Option<&str>); 9] = [
        ("A plan:\n", None),
        ("A plan:\nApply? [y/n/s/q/?] ", Some("y")),
        ("y\nDone.\nApply? [y/n/s/q/?] ", Some("y")),
        ("y\nWhich way? [1/2/n/q] ", Some("1")),
        ("1\nType db to confirm [n/s/q/?] ", Some("y")),
        ("y\nType db.\nType db to confirm [n/s/q/?] ", Some("n")),
        ("n\nA plan:\nType db to confirm [n/s/q/?] ", Some("y")),
        ("y\nType db.\nType db to confirm [n/s/q/?] ", Some("n")),
        ("n\nCheck again now? [y/n/s/q/?] ", Some("n")),
    ];

    #[test]
    fn each_question_gets_a_yes_and_one_that_refuses_it_gets_a_no() {
        let mut operator = Operator::new(Reflex::Yes);
        for (output, expected) in CONVERSATION {
            assert_eq!(operator.answer(output), expected, "{output}");
        }
    }

    #[test]
    fn the_other_operator_declines_each_question() {
        let mut operator = Operator::new(Reflex::No);
        for (output, yes) in CONVERSATION {
            assert_eq!(operator.answer(output), yes.and(Some("n")), "{output}");
        }
    }
}
