//! `show`: prints all that is known about one service, node, network or volume.

use super::{block_on_interruptibly, print};
use crate::cli::{SheetFormat, Show};
use crate::report;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::Question;
use swarm_examine::Inquiry;
use swarm_terminal::Terminal;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;

pub(super) fn execute(show: &Show) -> Result<ExitCode, ExpectedError> {
    block_on_interruptibly(async {
        let mut inquiry = Inquiry {
            keeps_node_facts: true,
            shows_progress: show.format == SheetFormat::Table,
            receipts: Some(super::own_receipts()),
            ..Inquiry::of(show.scope.clone())
        };
        if let Some(name) = &show.name {
            inquiry = inquiry.about(Question::Name(name.clone()));
        }

        let examination = inquiry.examine(&Policy::default()).await?.examination;
        for (node, gap) in examination.diagnosis.not_examined() {
            notice(&format!("{node} was not examined: {}", gap.why));
        }

        let name = show.name.as_deref();
        let sheet = match show.format {
            SheetFormat::Markdown => swarm_diagnosis::show::show_matched_words(name, &examination)?,
            SheetFormat::Table | SheetFormat::Json => {
                swarm_diagnosis::show::show(name, &examination)?
            }
        };
        print(|out| match show.format {
            SheetFormat::Table => report::show(&sheet, Terminal::stdout(show.color), out),
            SheetFormat::Json => report::show_json(&sheet, out),
            SheetFormat::Markdown => report::show_markdown(&sheet, out),
        })
    })
}
