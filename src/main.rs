//! Parses the arguments, runs the command, and turns the outcome into an exit code.

use clap::Parser;
use std::io::Write as _;
use std::process;
use std::time::Instant;
use swarm_doctor::cli::{Cli, Format, Invocation, OVERVIEW, RUN_OVERVIEW, invocation, suggestion};
use swarm_doctor::commands::execute;
use swarm_doctor::error::notice;
use swarm_doctor::terminal::Printable;

fn main() -> process::ExitCode {
    let began = Instant::now();
    swarm_os::name_service::load_no_modules();
    let words = match invocation(std::env::args_os()) {
        Ok(Invocation::Arguments(words)) => words,
        Ok(Invocation::Metadata(text)) => {
            // Docker takes a plugin without an answer for a broken one.
            let written = writeln!(std::io::stdout(), "{text}");
            return process::ExitCode::from(u8::from(written.is_err()));
        }
        Err(error) => {
            notice(&error);
            return process::ExitCode::from(2);
        }
    };
    let overview = match &words[..] {
        [_, option, ..] if option == "--help" || option == "-h" => Some(OVERVIEW),
        [_, command, options @ ..]
            if (command == "run" || command == "check") && options.contains(&"-h".into()) =>
        {
            Some(RUN_OVERVIEW)
        }
        _ => None,
    };
    if let Some(overview) = overview {
        drop(write!(std::io::stdout(), "{overview}"));
        return process::ExitCode::SUCCESS;
    }
    let Cli { command, debug } = match Cli::try_parse_from(words) {
        Ok(cli) => cli,
        Err(error) if !error.use_stderr() => {
            // Help that cannot be written, such as to a closed pipe, is not an error.
            drop(error.print());
            return process::ExitCode::SUCCESS;
        }
        Err(error) => {
            match suggestion(&error) {
                Some(text) => notice(&text),
                // If standard error is closed as well, the error cannot be reported.
                None => drop(write!(
                    std::io::stderr(),
                    "{}",
                    Printable::new(&error.render().to_string())
                )),
            }
            return process::ExitCode::from(2);
        }
    };
    if debug {
        swarm_doctor::debug_log::start();
    }
    let plugin = command
        .output()
        .is_some_and(|output| output.format == Format::Nagios);
    if plugin {
        swarm_doctor::watchdog::exit_as_plugin();
    }
    // A report says so itself.
    let lacks_root = command.output().is_none()
        && command.is_about_this_host()
        && command
            .live_source()
            .is_none_or(swarm_doctor::request::names_default_engine)
        && !rustix::process::geteuid().is_root();
    let code = execute(command, began).unwrap_or_else(|error| {
        notice(&error.to_string());
        error.exit()
    });
    if lacks_root {
        notice("without root, most of the node cannot be read; run this command with sudo");
    }
    process::ExitCode::from(if plugin {
        code.of_plugin()
    } else {
        code.number()
    })
}
