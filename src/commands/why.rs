//! The command `why`.

use super::{interruptible, print};
use crate::cli::{Layout, Why};
use crate::error::ExpectedError;
use crate::exit::ExitCode;
use crate::report;
use crate::terminal::Terminal;

pub(super) fn why(question: &Why) -> Result<ExitCode, ExpectedError> {
    interruptible(async {
        let answer = crate::why::why(question).await?;
        print(|out| match question.output.format {
            Layout::Json => report::why_json(&answer, out),
            Layout::Table => report::why(&answer, Terminal::stdout(question.output.color), out),
        })?;
        Ok(answer.exit_code())
    })
}
