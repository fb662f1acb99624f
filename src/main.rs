//! Parses the arguments, runs the command, and turns the outcome into an exit code.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Instant;
use swarm_doctor::cli::{self, Cli, Command, Format, Invocation};
use swarm_doctor::commands::execute;
use swarm_doctor::error::notice;
use swarm_doctor::request::names_default_engine;
use swarm_doctor::terminal::Printable;
use swarm_doctor::{debug_log, watchdog};

const USAGE_ERROR: u8 = 2;

fn main() -> ExitCode {
    let started = Instant::now();
    // The name service modules of the host would crash a static glibc. This must come before any lookup or thread.
    swarm_os::name_service::load_no_modules();

    let arguments = match cli::invocation(std::env::args_os()) {
        Ok(Invocation::Arguments(arguments)) => arguments,
        Ok(Invocation::Metadata(metadata)) => return print_docker_plugin_metadata(&metadata),
        Err(error) => {
            notice(&error);
            return ExitCode::from(USAGE_ERROR);
        }
    };

    match cli::parse_arguments(&arguments) {
        Ok(cli) => run(cli, started),
        Err(error) => print_help_or_usage_error(&error),
    }
}

fn run(Cli { command, debug }: Cli, started: Instant) -> ExitCode {
    if debug {
        debug_log::start();
    }

    // Nagios gives other meanings to the exit codes, also when a signal ends the run.
    let is_nagios_plugin = command
        .output()
        .is_some_and(|output| output.format == Format::Nagios);
    if is_nagios_plugin {
        watchdog::exit_as_plugin();
    }

    let suggests_sudo = needs_sudo_hint(&command);
    let code = match execute(command, started) {
        Ok(code) => code,
        Err(error) => {
            notice(&error.to_string());
            error.exit()
        }
    };
    if suggests_sudo {
        notice("without root, most of the node cannot be read; run this command with sudo");
    }

    if is_nagios_plugin {
        ExitCode::from(code.of_plugin())
    } else {
        ExitCode::from(code.number())
    }
}

/// A report says by itself what it could not read. Other commands that read this node need the hint.
fn needs_sudo_hint(command: &Command) -> bool {
    let prints_report = command.output().is_some();
    if prints_report || rustix::process::geteuid().is_root() {
        return false;
    }
    // The hint is only for the engine at this host's default socket. `history` has no source, and reads this host too.
    command.is_about_this_host() && command.live_source().is_none_or(names_default_engine)
}

fn print_docker_plugin_metadata(metadata: &str) -> ExitCode {
    match writeln!(io::stdout(), "{metadata}") {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

/// clap returns `--help` and `--version` as errors too. A failed write is ignored, because there is nowhere left to report it.
fn print_help_or_usage_error(error: &clap::Error) -> ExitCode {
    let is_help_or_version = !error.use_stderr();
    if is_help_or_version {
        let _ = error.print();
        return ExitCode::SUCCESS;
    }

    if let Some(suggestion) = cli::suggestion(error) {
        notice(&suggestion);
    } else {
        let message = error.render().to_string();
        let _ = write!(io::stderr(), "{}", Printable::new(&message));
    }
    ExitCode::from(USAGE_ERROR)
}
