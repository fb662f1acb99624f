//! `cargo xtask faults`: the fault bench.

use anyhow::{Context, Result, ensure};
use clap::Args;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use swarm_bench::{Bench, Fault, Outcome, Swarm, Verdict, shop};
use swarm_lab::{CpuMeter, Guest};
use xtask::guest;

#[derive(Args)]
#[command(args_override_self = true)]
pub(crate) struct Faults {
    /// Only faults whose names start with this, such as `firewall` or `quorum/one-of-two`
    names: Vec<String>,
    /// Engine version, Debian suite or folder of programs; several are assigned to the nodes round-robin
    #[arg(long = "engine", value_name = "VERSION|DIR")]
    engines: Vec<String>,
    /// Also write the outcomes to this JSON file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Store the bundle, the report and the expectation behind each verdict in this folder
    #[arg(long, value_name = "DIR", conflicts_with_all = ["healthy", "churn"])]
    record: Option<PathBuf>,
    /// Only the faults that CI runs
    #[arg(long)]
    ci: bool,
    /// Also apply the fix of each fault that has one, check again, and undo it
    #[arg(long)]
    fix: bool,
    /// Type the remedy of each fault as it is printed, and expect a working swarm; with --fix, where it has no fix
    #[arg(long, conflicts_with_all = ["all_nodes", "healthy", "churn"])]
    as_printed: bool,
    /// Examine all nodes over ssh, from one without the fault
    #[arg(long, conflicts_with = "fix")]
    all_nodes: bool,
    /// Run each fault on servers with systemd, also those that do not ask for them
    #[arg(long)]
    systemd: bool,
    /// List the faults and exit
    #[arg(long)]
    list: bool,
    /// Number of workers, for faults in a swarm of the default size
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(2..))]
    workers: Option<u8>,
    /// Number of labs at the same time
    #[arg(long, value_name = "COUNT", default_value_t = 3)]
    jobs: usize,
    /// Run the doctor this often on healthy swarms, without faults
    #[arg(long, value_name = "RUNS", conflicts_with_all = ["names", "ci", "list", "json", "workers"])]
    healthy: Option<usize>,
    /// Run the doctor for this time on a healthy swarm that changes, without faults
    #[arg(long, value_name = "MINUTES", conflicts_with_all = ["names", "ci", "list", "json", "workers", "healthy"])]
    churn: Option<u64>,
    /// Time `run --all-nodes` on healthy swarms with these numbers of nodes, such as 5,50
    #[arg(long, value_name = "NODES", value_delimiter = ',', conflicts_with_all = ["names", "ci", "list", "healthy", "churn"])]
    scale: Vec<usize>,
    /// The program under test [default: build it]
    #[arg(long, value_name = "FILE")]
    doctor: Option<PathBuf>,
    /// The folder of the fault files [default: tests/live/faults, or tests/live/shop]
    #[arg(long, value_name = "DIR")]
    folder: Option<PathBuf>,
    /// Run in a guest, whose kernel has IPVS: VIPs and the routing mesh work
    #[arg(long, conflicts_with = "list")]
    guest: bool,
    /// Run in QEMU, whose kernel has nftables as well as IPVS; it is four times slower than the guest
    #[arg(long, conflicts_with_all = ["list", "guest", "baseline", "keep", "site", "swarms", "healthy_site", "idle_site"])]
    qemu: bool,
    /// Break a stack of nginx, an application and Redis instead, and compare `run` and `why` with curl
    #[arg(long, conflicts_with_all = ["ci", "fix", "as_printed", "all_nodes", "systemd", "workers", "healthy", "churn", "scale", "qemu", "generate", "healthy_site", "idle_site"])]
    shop: bool,
    /// Only make and undo the faults of the shop, and ask the doctor nothing
    #[arg(long, requires = "shop")]
    no_questions: bool,
    #[command(flatten)]
    generated: crate::generated::Generated,
}

impl Faults {
    pub(crate) fn run(self) -> Result<ExitCode> {
        let (faults, shop_faults) = if self.shop {
            (
                Vec::new(),
                self.named(shop::faults(&self.folder())?, |fault| &fault.name)?,
            )
        } else {
            (self.selected()?, Vec::new())
        };
        if self.list {
            faults
                .iter()
                .for_each(|fault| println!("{}: {}", fault.name, fault.say));
            shop_faults
                .iter()
                .for_each(|fault| println!("{}: {}", fault.name, fault.say));
            return Ok(ExitCode::SUCCESS);
        }
        let doctor = match &self.doctor {
            // In a node it is installed under its file name.
            Some(doctor) => {
                ensure!(
                    doctor.ends_with("swarm-doctor"),
                    "{} is not called swarm-doctor",
                    doctor.display()
                );
                doctor.clone()
            }
            None => xtask::build_doctor()?,
        };
        if self.qemu {
            let results = [
                ("--json", self.json.as_deref()),
                ("--record", self.record.as_deref()),
            ];
            return crate::qemu::run(&doctor, &self.folder(), &self.engines, results);
        }
        if self.guest && !swarm_lab::in_guest() {
            return self.run_in_guest(&faults, &doctor);
        }
        let meter = CpuMeter::start();
        let code = self.run_here(faults, &shop_faults, doctor);
        let Err(starved) = meter.check() else {
            return code;
        };
        if let Err(error) = code {
            eprintln!("{error:#}");
        }
        println!("{starved}, so this run is neither a pass nor a miss");
        Ok(ExitCode::from(guest::STARVED))
    }

    fn run_in_guest(&self, faults: &[Fault], doctor: &Path) -> Result<ExitCode> {
        let mut systemd = self.systemd || self.generated.needs_servers();
        let runs_written_faults = !self.generated.is_wanted()
            && self.healthy.is_none()
            && self.churn.is_none()
            && self.scale.is_empty();
        if runs_written_faults {
            faults.iter().try_for_each(Fault::fetch_images)?;
            systemd |= faults.iter().any(|fault| fault.systemd);
        }
        let images = if self.shop {
            shop::images()
        } else {
            self.generated.images()
        };
        let kept = self.generated.kept_lab();
        let mut guest = match kept.and_then(Guest::open) {
            Some(guest) => guest,
            None => Guest::boot(kept, &self.engines, systemd, &images)?,
        };
        if kept.is_some() {
            guest.keep()?;
        }
        // The guest has one CPU.
        guest::repeat_in(
            &guest,
            &["--jobs", "1", "--doctor", &doctor.to_string_lossy()],
        )
        .map(ExitCode::from)
    }

    fn run_here(
        self,
        faults: Vec<Fault>,
        shop_faults: &[shop::Fault],
        doctor: PathBuf,
    ) -> Result<ExitCode> {
        let missing = swarm_lab::missing();
        ensure!(
            missing.is_empty(),
            "no lab can run here: {}",
            missing.join(", ")
        );
        let failures = xtask::target_directory().join("faults");
        let bench = Bench {
            doctor,
            engines: self.engines,
            jobs: self.jobs,
            fix: self.fix,
            as_printed: self.as_printed,
            ssh: self.all_nodes,
            failures,
            record: self.record,
        };
        if self.shop {
            let questions: &[_] = if self.no_questions {
                &[]
            } else {
                &shop::Question::ALL
            };
            return crate::shop::run(&bench, shop_faults, questions, self.json.as_deref());
        }
        if let Some(code) = self.generated.run(&bench, self.json.as_deref())? {
            return Ok(code);
        }
        match (self.healthy, self.churn) {
            (Some(runs), _) => healthy(&bench, runs),
            (None, Some(minutes)) => churn(&bench, minutes),
            (None, None) if !self.scale.is_empty() => scale(&bench, &self.scale),
            (None, None) => broken(&bench, faults, self.json.as_deref()),
        }
    }

    fn folder(&self) -> PathBuf {
        let standard = if self.shop {
            "tests/live/shop"
        } else {
            "tests/live/faults"
        };
        self.folder
            .clone()
            .unwrap_or_else(|| xtask::root().join(standard))
    }

    /// The faults that the command line names, or all if it names none.
    fn named<T>(&self, mut faults: Vec<T>, name_of: fn(&T) -> &str) -> Result<Vec<T>> {
        for name in &self.names {
            let any = faults.iter().any(|fault| name_of(fault).starts_with(name));
            ensure!(
                any,
                "no fault's name starts with {name:?}; --list shows them"
            );
        }
        if !self.names.is_empty() {
            faults.retain(|fault| {
                self.names
                    .iter()
                    .any(|name| name_of(fault).starts_with(name))
            });
        }
        Ok(faults)
    }

    fn selected(&self) -> Result<Vec<Fault>> {
        let mut faults = swarm_bench::faults(&self.folder())?;
        faults.retain(|fault| !self.ci || fault.ci);
        let mut faults = self.named(faults, |fault| &fault.name)?;
        for fault in &mut faults {
            fault.systemd |= self.systemd;
        }
        if self.all_nodes {
            faults = faults.iter().filter_map(Fault::from_another_node).collect();
        }
        if self.as_printed {
            faults = faults.iter().filter_map(Fault::with_remedy).collect();
        }
        if let Some(workers) = self.workers {
            for fault in faults
                .iter_mut()
                .filter(|fault| fault.swarm == Swarm::default())
            {
                fault.swarm.workers = workers.into();
            }
        }
        Ok(faults)
    }
}

fn broken(bench: &Bench, faults: Vec<Fault>, json: Option<&Path>) -> Result<ExitCode> {
    let (began, count) = (Instant::now(), faults.len());
    let outcomes = bench.run(faults, |outcome| {
        eprintln!(
            "{:5.0} s  {}  {:?}",
            outcome.seconds, outcome.fault, outcome.verdict
        );
        if let Some(miss) = &outcome.first_miss {
            eprintln!("         first answer: {miss}");
        }
        for other in &outcome.others {
            eprintln!("         from {}: {other}", outcome.from);
        }
    });
    println!("{}", swarm_bench::table(&outcomes, 160));
    if let Some(path) = json {
        let text = serde_json::to_string_pretty(&outcomes)?;
        std::fs::write(path, text)
            .with_context(|| format!("failed to write {}", path.display()))?;
    }
    let failed = outcomes
        .iter()
        .filter(|outcome| outcome.verdict.fails())
        .count();
    let minutes = began.elapsed().as_secs_f64() / 60.0;
    println!(
        "{count} faults, {} verdicts, {failed} failed, {minutes:.1} min",
        outcomes.len()
    );
    let number = |is: fn(&Outcome) -> bool| outcomes.iter().filter(|it| is(it)).count();
    println!(
        "right at the first answer: {}, only later: {}, never: {}",
        number(|it| it.first_miss.is_none() && it.right_after.is_some()),
        number(|it| it.first_miss.is_some() && it.right_after.is_some()),
        number(|it| it.first_miss.is_some() && it.right_after.is_none())
    );
    if bench.as_printed {
        println!(
            "healed by --fix: {}, healed as printed: {}, need a person: {}, failed: {failed}",
            number(|it| it.fixed.is_some()),
            number(|it| it.verdict == Verdict::Healed),
            number(|it| matches!(it.verdict, Verdict::Person(_)))
        );
    }
    if failed > 0 {
        println!(
            "logs and bundles of the failed labs: {}",
            bench.failures.display()
        );
    }
    Ok(guest::exit_code(
        failed > 0,
        number(|it| matches!(it.verdict, Verdict::Starved(_))),
    ))
}

fn healthy(bench: &Bench, runs: usize) -> Result<ExitCode> {
    let alarms = swarm_bench::healthy(bench, runs, |line| println!("{line}"))?;
    for alarm in &alarms {
        println!("false alarm: {alarm}");
    }
    Ok(if alarms.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn scale(bench: &Bench, sizes: &[usize]) -> Result<ExitCode> {
    let mut first = None;
    for nodes in sizes {
        let cost = swarm_bench::all_nodes_cost(bench, *nodes)?;
        let figures @ [paths, seconds, memory] = [
            (nodes * (nodes - 1)) as f64,
            cost.time.as_secs_f64(),
            cost.memory as f64 / 1024.0,
        ];
        let base = first.get_or_insert(figures);
        let ratios = [0, 1, 2].map(|at| figures[at] / base[at]);
        println!(
            "{nodes} nodes: {paths} paths, {seconds:.2} s, {memory:.0} MiB; as ratios to the first: {ratios:.1?}"
        );
    }
    Ok(ExitCode::SUCCESS)
}

fn churn(bench: &Bench, minutes: u64) -> Result<ExitCode> {
    let (runs, alarms) = swarm_bench::churn(bench, Duration::from_secs(60 * minutes), |line| {
        println!("{line}")
    })?;
    for alarm in &alarms {
        println!("not confirmed: {alarm}");
    }
    println!(
        "{runs} runs, {} alarms that the settled swarm does not confirm",
        alarms.len()
    );
    Ok(if alarms.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
