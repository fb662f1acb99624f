//! The command `why`.

use super::{interruptible, print};
use crate::cli::{Layout, Why};
use crate::report;
use terminal::Terminal;
use terminal::error::ExpectedError;
use terminal::exit::ExitCode;

pub(super) fn why(question: &Why) -> Result<ExitCode, ExpectedError> {
    interruptible(async {
        let answer = crate::why::why(question, &question.subject).await?;
        print(|out| match question.output.format {
            Layout::Json => report::why_json(&answer, out),
            Layout::Table => report::why(&answer, Terminal::stdout(question.output.color), out),
        })?;
        Ok(answer.exit_code())
    })
}
