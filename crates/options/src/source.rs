//! Options of the source: which engine and which host.

use super::values;
use clap::Args;
use std::path::PathBuf;
use std::time::Duration;

/// Where facts are collected from.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Source options")]
pub struct Source {
    /// Engine, as for docker -H [env: DOCKER_HOST]
    ///
    /// unix:///path, tcp://host:port or ssh://user@host. With ssh the whole host is examined, as if swarm-doctor ran there.
    #[arg(short = 'H', long, value_name = "URL", conflicts_with = "context")]
    pub host: Option<String>,
    /// Docker context of the engine [env: DOCKER_CONTEXT]
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    pub context: Option<String>,
    /// Directory to read the host's files from
    #[arg(long, value_name = "PATH", default_value = "/", hide_short_help = true)]
    pub root: PathBuf,
    /// How far back to read the engine log
    #[arg(
        long,
        value_name = "DURATION",
        default_value = "24h",
        value_parser = values::duration,
        env = "SWARM_DOCTOR_SINCE",
        hide_env = true, hide_short_help = true)]
    pub since: Duration,
    /// Timeout per engine API request
    #[arg(
        long,
        value_name = "DURATION",
        default_value = "2s",
        value_parser = values::duration,
        env = "SWARM_DOCTOR_TIMEOUT",
        hide_env = true, hide_short_help = true)]
    pub timeout: Duration,
    /// Timeout for collecting one kind of fact
    ///
    /// Checks that need the fact wait for it. The default is 4 s more than --timeout.
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = values::duration,
        hide_short_help = true,
        env = "SWARM_DOCTOR_CHECK_TIMEOUT",
        hide_env = true
    )]
    pub check_timeout: Option<Duration>,
    /// Capture gossip packets, at most for this long
    ///
    /// Only a capture can prove that 7946/udp works. 5s is enough for three nodes.
    #[arg(
        long,
        hide_short_help = true,
        value_name = "DURATION",
        value_parser = values::duration,
        env = "SWARM_DOCTOR_LISTEN",
        hide_env = true
    )]
    pub listen: Option<Duration>,
    /// Treat a service as an application, such as nifi=ingest
    ///
    /// For services whose image is not recognised. Repeatable.
    #[arg(long = "app", value_name = "PROGRAM=SERVICE", value_parser = parse_app, hide_short_help = true)]
    pub apps: Vec<App>,
    /// Also probe this connection, such as web=db:5432
    ///
    /// For a bundle that `why` is to answer from. Repeatable.
    #[arg(
        long = "connect",
        value_name = "CLIENT=NAME:PORT",
        hide_short_help = true
    )]
    pub connections: Vec<swarm_facts::connection::Connection>,
    /// The URL for which `why` has each node send a request
    #[arg(long, value_name = "URL", hide = true)]
    pub request: Option<swarm_facts::connection::request::Url>,
    /// A node that serves the port of that URL
    #[arg(long, value_name = "ADDRESS", hide = true)]
    pub request_at: Option<std::net::IpAddr>,
    /// A URL of the configuration that each node requests
    #[arg(long = "request-listed", value_name = "URL", hide = true)]
    pub listed_urls: Vec<swarm_facts::connection::request::Url>,
    /// Have each node request the sites that it finds
    #[arg(
        long,
        value_name = "HOW",
        hide = true,
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "asked"
    )]
    pub request_sites: Option<Sites>,
    /// A URL whose secret parts are taken out of logs
    #[arg(long = "mask-url", value_name = "URL", hide = true)]
    pub masked_urls: Vec<swarm_facts::connection::request::Url>,
    /// Contact only the swarm and hosts that its services name
    #[arg(long, hide = true)]
    pub swarm_only: bool,
    /// Also collect the details of this service or stack
    ///
    /// Its log, configs, processes and data, for a bundle that `show` is to read.
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    pub focus: Option<String>,
}

pub use swarm_facts::connection::request::Sites;

impl Default for Source {
    /// This host, as without options.
    fn default() -> Self {
        Self {
            host: None,
            context: None,
            root: "/".into(),
            since: Duration::from_secs(24 * 60 * 60),
            timeout: Duration::from_secs(2),
            check_timeout: None,
            listen: None,
            apps: Vec::new(),
            connections: Vec::new(),
            request: None,
            request_at: None,
            listed_urls: Vec::new(),
            request_sites: None,
            masked_urls: Vec::new(),
            swarm_only: false,
            focus: None,
        }
    }
}

/// A service and the program that it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct App {
    /// The program, by the name that swarm-doctor gives it.
    pub program: String,
    /// The service, by name.
    pub service: String,
}

/// Parses `PROGRAM=SERVICE`.
fn parse_app(text: &str) -> Result<App, String> {
    let Some((program, service)) = text
        .split_once('=')
        .filter(|(_, service)| !service.is_empty())
    else {
        return Err("PROGRAM=SERVICE is expected, such as nifi=stack1_ingest".into());
    };

    match swarm_facts::app::Program::named(program) {
        Some(program) => Ok(App {
            program: program.name.to_owned(),
            service: service.to_owned(),
        }),
        None => {
            let known: Vec<_> = swarm_facts::app::PROGRAMS
                .iter()
                .map(|program| program.name)
                .collect();
            Err(format!("{program:?} is not one of {}", known.join(", ")))
        }
    }
}
