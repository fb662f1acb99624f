//! `show`: prints all that is known about one service, node, network or volume.

use super::{block_on_interruptibly, print};
use crate::cli::{SheetFormat, Show};
use crate::report;
use swarm_diagnosis::why::Question;
use swarm_examine::scope_for_question;
use swarm_terminal::Terminal;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;

pub(super) fn execute(show: &Show) -> Result<ExitCode, ExpectedError> {
    block_on_interruptibly(async {
        let scope = match &show.name {
            Some(name) => scope_for_question(&show.scope, Question::Name(name.clone())),
            None => show.scope.clone(),
        };

        let examination = swarm_examine::examination(&scope, None).await?;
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
