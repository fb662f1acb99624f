//! `cargo xtask lab`: labs that stay up between commands.

use std::env;
use std::io::{self, Write};
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand, ValueEnum};
use swarm_lab::{CpuMeter, Engine, Guest, Images, Lab, Node, SUITES};

use crate::vm;
use xtask::guest;

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Start a lab
    Up(Up),
    /// Run a command in a node; returns its exit code
    Exec {
        #[command(flatten)]
        name: Name,
        /// node1, node2, ...
        node: String,
        /// The command and its arguments
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// Reboot a node, cut its power, or switch it on
    Power {
        #[command(flatten)]
        name: Name,
        /// node1, node2, ...
        node: String,
        action: Power,
    },
    /// List labs and their nodes
    Status,
    /// Stop and remove a lab
    Down {
        #[command(flatten)]
        name: Name,
        /// All labs on this host, including those of running tests
        #[arg(long)]
        all: bool,
    },
    /// Run the doctor in QEMU, on a kernel with nftables, with and without IPVS
    Vm(vm::Vm),
    /// List engines, and download those named
    Engines {
        /// Versions or Debian suites to download
        engines: Vec<String>,
    },
}

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Power {
    On,
    Off,
    Reboot,
}

#[derive(Args)]
pub(crate) struct Name {
    /// Name of the lab; needed if there are several
    #[arg(long = "lab", default_value = "lab")]
    name: String,
}

#[derive(Args)]
pub(crate) struct Up {
    #[command(flatten)]
    name: Name,
    /// Number of managers
    #[arg(long, default_value_t = 1)]
    managers: usize,
    /// Number of workers
    #[arg(long, default_value_t = 2)]
    workers: usize,
    /// Number of nodes outside the swarm
    #[arg(long, default_value_t = 0)]
    nodes: usize,
    /// Engine version, Debian suite or folder of programs, assigned to the nodes round-robin [default: engine of the host]
    #[arg(long = "engine", value_name = "VERSION|DIR")]
    engines: Vec<String>,
    /// Boots servers: systemd, journald, networkd, sshd, and the user admin with sudo
    #[arg(long)]
    systemd: bool,
    /// Runs the lab in a guest, whose kernel has IPVS: VIPs and the routing mesh work
    #[arg(long)]
    guest: bool,
    /// Starts a registry for images at registry.test:5000
    #[arg(long)]
    registry: bool,
    /// Installs this swarm-doctor on each node; on a server from its Debian package
    #[arg(long, value_name = "FILE")]
    doctor: Option<PathBuf>,
    /// Lets root of each node log in on all others with ssh
    #[arg(long)]
    ssh: bool,
    /// Gives each node the image lab/NAME:1 with this program as its entrypoint
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Deploys two nodes of real NiFi (1.18.0 or 2.3.0), three servers of ZooKeeper and nginx, and waits for the cluster
    #[arg(long, value_name = "VERSION")]
    nifi: Option<String>,
}

impl Command {
    pub(crate) fn run(self) -> Result<ExitCode> {
        if let Self::Exec { name, .. } | Self::Power { name, .. } = &self
            && let Some(guest) = Guest::open(&name.name)
        {
            return guest::repeat_in(&guest, &[]).map(ExitCode::from);
        }
        match self {
            Self::Up(up) if up.guest && !swarm_lab::in_guest() => return up.run_in_guest(),
            Self::Up(up) => up.run()?,
            Self::Exec {
                name,
                node,
                command,
            } => return exec(&name.name, &node, &command),
            Self::Power { name, node, action } => power(&name.name, &node, action)?,
            Self::Status => status()?,
            Self::Down { name, all } => down(&name.name, all)?,
            Self::Vm(vm) => vm.run()?,
            Self::Engines { engines } => list_engines(&engines)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Up {
    fn run_in_guest(self) -> Result<ExitCode> {
        if let Some(version) = &self.nifi {
            swarm_lab::fetch_nifi(version)?;
        }
        let mut guest = Guest::boot(
            Some(&self.name.name),
            &self.engines,
            self.systemd,
            &Images::default(),
        )?;
        let code = guest::repeat_in(&guest, &[])?;
        if code == 0 {
            guest.keep()?;
        }
        Ok(ExitCode::from(code))
    }

    fn run(self) -> Result<()> {
        // A later failure would leave the lab up.
        for file in self.doctor.iter().chain(&self.program) {
            ensure!(file.is_file(), "there is no file {}", file.display());
        }

        let missing = swarm_lab::missing();
        let packages = swarm_lab::APT_PACKAGES.join(" ");
        ensure!(
            missing.is_empty(),
            "no lab can run here: {}; Debian's packages are: {packages}",
            missing.join(", ")
        );
        let (start, meter) = (Instant::now(), CpuMeter::start());
        let engines: Vec<&str> = self.engines.iter().map(String::as_str).collect();
        let lab = Lab::builder()
            .managers(self.managers)
            .workers(self.workers)
            .nodes(self.nodes)
            .engines(&engines)
            .name(&self.name.name)
            .systemd(self.systemd)
            .keep()
            .up();
        if let Err(starved) = meter.check() {
            eprintln!("{starved}");
        }
        let lab = lab?;
        if self.registry {
            lab.start_registry()?;
        }
        if let Some(doctor) = &self.doctor {
            lab.install_doctor(doctor)?;
        }
        if self.ssh {
            lab.start_ssh()?;
        }
        if let Some(program) = &self.program {
            let name = program.file_name().unwrap_or_default().to_string_lossy();
            lab.import_program(program, &format!("lab/{name}:1"))?;
        }
        if let Some(version) = &self.nifi {
            lab.start_nifi(version)?;
        }
        let took = start.elapsed();
        show(&lab);
        eprintln!("up in {:.1} s", took.as_secs_f64());
        Ok(())
    }
}

fn find_node<'a>(lab: &'a Lab, name: &str) -> Result<&'a Node> {
    let node = lab.nodes().iter().find(|node| node.name() == name);
    node.with_context(|| format!("lab {} has no such node", lab.name()))
}

fn power(lab: &str, node: &str, action: Power) -> Result<()> {
    let lab = Lab::open(lab)?;
    let node = find_node(&lab, node)?;
    match action {
        Power::On => node.power_on(),
        Power::Off => node.power_off(),
        Power::Reboot => node.reboot(),
    }
}

fn exec(lab: &str, node: &str, words: &[String]) -> Result<ExitCode> {
    let lab = Lab::open(lab)?;
    let node = find_node(&lab, node)?;
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let terminal = env::var("TERM").unwrap_or_else(|_| "dumb".to_owned());
    let status = node
        .command(&words)?
        .env("TERM", &terminal)
        .into_std()
        .status()
        .context("failed to start nsenter")?;
    // As a shell does: 128 plus the number of the signal.
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    Ok(ExitCode::from(
        code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1),
    ))
}

fn status() -> Result<()> {
    for name in swarm_lab::names()? {
        if let Some(guest) = Guest::open(&name) {
            println!("{name} is a guest, with:");
            if let Err(error) = guest::repeat_in(&guest, &[]) {
                println!("{error:#}");
            }
            continue;
        }
        match Lab::open(&name) {
            Ok(lab) => show(&lab),
            Err(error) => println!("{name}: {error:#}"),
        }
    }
    Ok(())
}

fn down(name: &str, all: bool) -> Result<()> {
    if !all {
        return Lab::take_down(name);
    }
    let mut left = Vec::new();
    for name in swarm_lab::names()? {
        match Lab::take_down(&name) {
            Ok(()) => println!("{name} is down"),
            Err(error) => left.push(format!("{name}: {error:#}")),
        }
    }
    ensure!(left.is_empty(), "{}", left.join("; "));
    Ok(())
}

fn list_engines(wanted: &[String]) -> Result<()> {
    for wanted in wanted {
        Engine::find(wanted)?;
    }
    if let Ok(host) = Engine::host() {
        println!("{:<10} host      /", host.version());
    }
    for (suite, version) in SUITES {
        match Engine::fetched(suite) {
            Some(engine) => println!("{:<10} {suite:<9} {}", engine.version(), engine.root()),
            None => println!("{version:<10} {suite:<9} not fetched"),
        }
    }
    Ok(())
}

/// Prints the lab and its nodes. A closed pipe, for example with `head`, is not an error.
fn show(lab: &Lab) {
    let mut text = format!("{} in {}\n", lab.name(), lab.dir().display());
    for node in lab.nodes() {
        let pid = node
            .pid1()
            .map_or_else(|| "-".to_owned(), |pid| pid.to_string());
        let (name, address, version, state) = (
            node.name(),
            node.address(),
            node.engine().version(),
            state(node),
        );
        text += &format!("  {name:<8} {address:<12} {version:<9} pid {pid:<8} {state}\n");
    }
    let _ = io::stdout().write_all(text.as_bytes());
}

/// The current role of the node, which a test may have changed.
fn state(node: &Node) -> String {
    if node.pid1().is_none() {
        return "off".to_owned();
    }
    if node.engine_pid().is_none() {
        return "no engine".to_owned();
    }
    if !node.engine_answers() {
        return "engine does not answer".to_owned();
    }
    let format = "{{.Swarm.LocalNodeState}}{{if .Swarm.ControlAvailable}} manager{{end}}";
    match node.docker(&["info", "--format", format]) {
        Ok(state) if state == "active" => "active worker".to_owned(),
        Ok(state) => state,
        Err(error) => format!("{error:#}"),
    }
}
