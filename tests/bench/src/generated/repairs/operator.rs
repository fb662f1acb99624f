//! Answers `--fix` in a terminal. The operator knows the settings of the site, does not know the fault, and types no other command.

use crate::generated::terminal::Terminal;
use anyhow::Result;
use std::time::{Duration, Instant};
use swarm_lab::Node;

const APPLY: &str = "Apply this fix";
const UNLOCK: &str = "Unlock key: ";
const PROMPT_ENDINGS: [&str; 4] = ["] ", "]: ", "): ", UNLOCK];

const ANSWERS: [(&str, &str); 6] = [
    ("Is /home/admin/blue.yml the file of the stack shop", "y"),
    ("Value of SMTP_HOST", "mail.example"),
    ("Value of API_TOKEN", "made-up"),
    ("Image for", "lab/busybox:1"),
    ("Which node", "node2"),
    // A rollback could hide a loss from the inventory.
    ("Roll this fix back", "n"),
];

#[derive(Default)]
pub(super) struct Conversation {
    /// All that the terminal has shown.
    pub(super) screen: String,
    /// The losses and unknowns that the operator accepted by typing a name.
    pub(super) accepted: Vec<String>,
    pub(super) exit_code: Option<i32>,
    /// From the start of the last operation to the end of the command.
    pub(super) time_to_verdict: Option<Duration>,
}

/// Runs the command to its end. `meanwhile` happens when the first plan is shown.
pub(super) fn converse(
    node: &Node,
    command: &str,
    unlock_key: &str,
    meanwhile: impl FnOnce(),
) -> Result<Conversation> {
    let mut terminal = Terminal::start(node, command)?;

    let mut conversation = Conversation::default();
    let mut meanwhile = Some(meanwhile);
    let (mut operations, mut last_operation_at) = (0, None);
    while terminal.read() {
        let announced = terminal.screen().matches("\n... ").count();
        if std::mem::replace(&mut operations, announced) < announced {
            last_operation_at = Some(Instant::now());
        }
        let unanswered = terminal.unanswered();

        let shows_plan = ["Risk: ", APPLY, "\n... "]
            .iter()
            .any(|sign| unanswered.contains(sign));
        if let Some(meanwhile) = meanwhile.take_if(|_| shows_plan) {
            meanwhile();
        }

        if PROMPT_ENDINGS
            .iter()
            .any(|ending| unanswered.ends_with(ending))
        {
            if name_to_type(unanswered).is_some() {
                conversation
                    .accepted
                    .extend(last_warnings(terminal.screen()));
            }
            let answer = answer(unanswered, unlock_key).to_owned();
            terminal.type_line(&answer)?;
        }
    }

    conversation.time_to_verdict = last_operation_at.map(|at| at.elapsed());
    (conversation.screen, conversation.exit_code) = terminal.close()?;
    Ok(conversation)
}

impl Conversation {
    pub(super) fn says(&self, start: &str) -> bool {
        self.screen
            .lines()
            .any(|line| line.trim_start().starts_with(start))
    }
}

fn answer<'a>(screen: &'a str, unlock_key: &'a str) -> &'a str {
    let question = screen.lines().last().unwrap_or_default().trim_start();
    if question.ends_with(UNLOCK) {
        unlock_key
    } else if screen.contains(APPLY) {
        name_to_type(screen).unwrap_or("y")
    } else if question.starts_with("Which way") {
        // The first way that needs no other command.
        if screen.contains("1) by hand") {
            "2"
        } else {
            "1"
        }
    } else {
        ANSWERS
            .iter()
            .find(|(start, _)| question.starts_with(start))
            .map_or("n", |(_, answer)| answer)
    }
}

fn name_to_type(screen: &str) -> Option<&str> {
    let (_, question) = screen.rsplit_once(APPLY)?;
    question
        .split_whitespace()
        .skip_while(|word| *word != "Type")
        .nth(1)
}

/// The `Loss:` and `Unknown:` paragraphs of the last problem on the screen, each on one line.
fn last_warnings(screen: &str) -> Vec<String> {
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let mut warnings = Vec::new();
    let mut lines = screen.lines().peekable();

    while let Some(line) = lines.next() {
        let text = line.trim_start();
        if line.starts_with(|first: char| first.is_ascii_digit()) || text.starts_with("Not applied")
        {
            warnings.clear();
        } else if text.starts_with("Loss: ") || text.starts_with("Unknown: ") {
            let mut paragraph = vec![text];
            while let Some(rest) = lines.next_if(|next| indentation(next) > indentation(line)) {
                paragraph.push(rest.trim_start());
            }
            warnings.push(paragraph.join(" "));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCREEN: &str = "1 service/crash-loop
  Loss: stock starts empty.
2 host/docker-chains-missing on node1
  Loss: The restart removes the container
    wiki.
  Unknown: node1 may not return.
  Restarts: shop_db.
Apply this fix on node1? Type wiki to confirm [n/s/q/?] ";

    #[test]
    fn only_the_warnings_of_the_last_plan_are_accepted() {
        assert_eq!(
            last_warnings(SCREEN),
            [
                "Loss: The restart removes the container wiki.",
                "Unknown: node1 may not return."
            ]
        );
    }

    #[test]
    fn each_prompt_gets_its_answer() {
        for (screen, expected) in [
            (SCREEN, "wiki"),
            ("Apply this fix on node1? [y/n/s/q/?] ", "y"),
            ("Unlock key: ", "key"),
            ("Roll this fix back? [y/n/s/q/?] ", "n"),
            (
                "Is node2 gone for good? Type node1 to confirm [n/s/q/?] ",
                "n",
            ),
        ] {
            assert_eq!(answer(screen, "key"), expected);
        }
    }
}
