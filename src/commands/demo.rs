//! `demo why` and `demo show`, on a recorded web site that fails although all its services run.

use super::print;
use crate::cli::{Demonstrated, When};
use crate::report;
use swarm_diagnosis::{demo, show, why};
use swarm_terminal::Terminal;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

pub(super) fn demonstrate(
    command: Demonstrated,
    name: Option<&str>,
    color: When,
) -> Result<ExitCode, ExpectedError> {
    let (site, terminal) = (demo::site()?, Terminal::stdout(color));
    match command {
        Demonstrated::Why => {
            let answer = why::explain(
                name.unwrap_or(demo::URL),
                None,
                &site.snapshot,
                &site.diagnosis,
            )?;
            print(|out| report::why(&answer, terminal, out))?;
            Ok(answer.exit_code())
        }
        Demonstrated::Show => {
            let sheet = show::show(name.or(Some("api")), &site)?;
            print(|out| report::show(&sheet, terminal, out))
        }
    }
}
