//! `cargo xtask faults --generate`: the options, and the table of grades.

use anyhow::Result;
use clap::Args;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use swarm_bench::Bench;
use swarm_bench::generated::plain_yes::{self, Reflex};
use swarm_bench::generated::site::{self, Layout, Selection};
use swarm_bench::generated::{Generate, Grade, Layer, Trial, swarms};
use swarm_lab::Images;
use swarm_model::Condition;
use swarm_model::conditions::Layer as Model;

#[derive(Args)]
#[command(next_help_heading = "Generated faults")]
pub(crate) struct Generated {
    /// Break this many random parts of a working request, in place of the written faults
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["names", "ci", "list", "fix", "workers", "healthy", "churn"])]
    generate: Option<u64>,
    /// The same seed gives the same faults
    #[arg(long, default_value_t = 1, requires = "generate")]
    seed: u64,
    /// Drain a node of generated swarms instead, and compare with `preflight --drain`
    #[arg(long, requires = "generate", conflicts_with_all = ["pairs", "hold", "baseline"])]
    drains: bool,
    /// Deploy working and broken stacks instead, and check the verdict of `why --wait`
    #[arg(long, requires = "generate", conflicts_with_all = ["pairs", "hold", "baseline", "drains", "site"])]
    deployments: bool,
    /// Reboot servers of a healthy swarm instead, and run the doctor every two seconds meanwhile
    #[arg(long, requires = "generate", conflicts_with_all = ["pairs", "hold", "baseline", "drains", "site", "deployments"])]
    reboots: bool,
    /// Let `--fix` repair a stack on servers instead, in random circumstances, and compare inventories before and after
    #[arg(long, requires = "generate", group = "numbered", conflicts_with_all = ["pairs", "hold", "baseline", "drains", "site", "deployments", "reboots"])]
    repairs: bool,
    /// Answer y to all that `--fix` asks instead, beside witnesses that have to stay as they are
    #[arg(long, requires = "generate", group = "numbered", conflicts_with_all = ["pairs", "hold", "baseline", "drains", "deployments", "reboots", "guest", "qemu"])]
    plain_yes: bool,
    /// Answer n instead, to test that bench: nothing may be harmed, and no symptom may go away
    #[arg(long, requires = "plain_yes")]
    answer_no: bool,
    /// Change a site with a proxy, an API and databases instead, and compare `run`, `why URL` and `why --wait` with curl
    #[arg(long, requires = "generate", group = "numbered", conflicts_with_all = ["pairs", "hold", "drains"])]
    site: bool,
    /// Deploy healthy stacks with VIPs and the routing mesh instead; no error is allowed
    #[arg(long, requires = "generate", group = "numbered", conflicts_with_all = ["pairs", "hold", "baseline", "drains", "deployments", "reboots", "repairs"])]
    swarms: bool,
    /// Run the doctor for this time on the site, with deployments and without faults
    #[arg(long, value_name = "MINUTES", conflicts_with = "generate")]
    healthy_site: Option<u64>,
    /// Run the doctor this often on that site while it is idle, and list what its containers log meanwhile
    #[arg(long, value_name = "RUNS", conflicts_with_all = ["generate", "healthy_site"])]
    idle_site: Option<usize>,
    /// Only these layouts of the site: nginx, traefik, caddy, dokploy, caprover
    #[arg(long = "layout", value_name = "NAME", value_delimiter = ',')]
    layouts: Vec<Layout>,
    /// Give the site these faults in turn, in place of random ones; `none` is a healthy site
    #[arg(
        long = "fault",
        value_name = "NAME",
        value_delimiter = ',',
        requires = "site"
    )]
    site_faults: Vec<String>,
    /// Run the second application on the site; only for the faults `any-value` and `none`
    #[arg(long, requires = "site_faults", conflicts_with = "guest")]
    ledger: bool,
    /// Only the trials with these numbers; for --site, --swarms, --repairs and --plain-yes
    #[arg(
        long = "trial",
        value_name = "NUMBER",
        value_delimiter = ',',
        requires = "numbered"
    )]
    trials: Vec<u64>,
    /// Leave the last site deployed, with its fault, in a lab of this name; reuses that lab if it is up
    #[arg(long, value_name = "LAB")]
    keep: Option<String>,
    /// Break two parts at a time
    #[arg(long, requires = "generate")]
    pairs: bool,
    /// Judge each fault again after this time
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = 0,
        requires = "generate"
    )]
    hold: u64,
    /// Another binary that judges each fault too
    #[arg(long, value_name = "FILE", requires = "generate")]
    baseline: Option<PathBuf>,
}

impl Generated {
    pub(crate) fn is_wanted(&self) -> bool {
        self.generate.is_some() || self.deploys_sites()
    }

    fn deploys_sites(&self) -> bool {
        self.site || self.healthy_site.is_some() || self.idle_site.is_some()
    }

    pub(crate) fn needs_servers(&self) -> bool {
        self.reboots || self.repairs
    }

    pub(crate) fn kept_lab(&self) -> Option<&str> {
        self.keep.as_deref()
    }

    /// The images that a guest should have for these trials.
    pub(crate) fn images(&self) -> Images {
        if self.deploys_sites() {
            site::images()
        } else if self.swarms {
            swarms::images()
        } else {
            Images::default()
        }
    }

    /// Runs the trials, if any are asked for.
    pub(crate) fn run(self, bench: &Bench, json: Option<&Path>) -> Result<Option<ExitCode>> {
        let layouts = if self.layouts.is_empty() {
            Layout::ALL.to_vec()
        } else {
            self.layouts
        };
        let print = |line: &str| println!("{line}");
        if let Some(minutes) = self.healthy_site {
            let alarms = site::soak(
                bench,
                &layouts,
                self.keep.as_deref(),
                Duration::from_secs(minutes * 60),
                print,
            )?;
            return Ok(Some(if alarms == 0 {
                ExitCode::SUCCESS
            } else {
                ExitCode::FAILURE
            }));
        }
        if let Some(runs) = self.idle_site {
            let lines = site::count_log_lines(bench, &layouts, self.keep.as_deref(), runs, print)?;
            return Ok(Some(if lines == 0 {
                ExitCode::SUCCESS
            } else {
                ExitCode::FAILURE
            }));
        }
        let Some(count) = self.generate else {
            return Ok(None);
        };
        let numbers: Vec<u64> = if self.trials.is_empty() {
            (0..count).collect()
        } else {
            self.trials
        };
        if self.drains || self.deployments || self.reboots || self.repairs || self.plain_yes {
            let progress = |line: &str| eprintln!("{line}");
            let wrong = if self.drains {
                swarm_bench::generated::drains(bench, count, self.seed, progress)?
            } else if self.repairs {
                swarm_bench::generated::repairs(bench, &numbers, self.seed, progress)?
            } else if self.plain_yes {
                let reflex = if self.answer_no {
                    Reflex::No
                } else {
                    Reflex::Yes
                };
                plain_yes::run(bench, &numbers, self.seed, reflex, progress)?
            } else if self.reboots {
                swarm_bench::generated::reboots(bench, count, self.seed, progress)?
            } else {
                swarm_bench::generated::deployments(bench, count, self.seed, progress)?
            };
            wrong.iter().for_each(|line| println!("wrong: {line}"));
            println!("{} of {} answers were wrong", wrong.len(), numbers.len());
            return Ok(Some(if wrong.is_empty() {
                ExitCode::SUCCESS
            } else {
                ExitCode::FAILURE
            }));
        }
        if self.swarms {
            return crate::swarms::run(bench, self.seed, &numbers, json).map(Some);
        }
        let (faults, hold) = (1 + usize::from(self.pairs), Duration::from_secs(self.hold));
        let generate = Generate {
            count,
            seed: self.seed,
            faults,
            hold,
            baseline: self.baseline,
            layers_of,
        };
        if self.site {
            let application = if self.ledger {
                site::Application::Ledger
            } else {
                site::Application::Shop
            };
            let selection = Selection {
                numbers,
                layouts,
                application,
                faults: self.site_faults,
                kept_lab: self.keep,
            };
            return crate::sites::run(&generate, &selection, bench, json).map(Some);
        }
        let trials: Vec<Trial> = generate.run(bench, show).into_iter().flatten().collect();
        let mut counts: BTreeMap<Grade, (usize, usize)> = BTreeMap::new();
        for trial in &trials {
            counts.entry(trial.grade.0).or_default().0 += 1;
            trial
                .baseline
                .iter()
                .for_each(|(grade, _)| counts.entry(*grade).or_default().1 += 1);
        }
        println!("{:<12} {:>6} {:>8}", "grade", "doctor", "baseline");
        for (grade, (doctor, baseline)) in counts {
            println!("{:<12} {doctor:>6} {baseline:>8}", format!("{grade:?}"));
        }
        let recovered = trials.iter().filter_map(|trial| trial.after_undo.as_ref());
        let lingering = recovered
            .clone()
            .filter(|errors| !errors.is_empty())
            .count();
        println!(
            "{} of {count} trials ran; {lingering} of {} that recovered left an error",
            trials.len(),
            recovered.count()
        );
        if let Some(path) = json {
            std::fs::write(path, serde_json::to_string_pretty(&trials)?)?;
        }
        let is_right = trials.len() as u64 == count
            && lingering == 0
            && trials.iter().all(|trial| trial.grade.0.is_right());
        Ok(Some(if is_right {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }))
    }
}

fn show(trial: &Result<Trial>) {
    let trial = match trial {
        Ok(trial) => trial,
        Err(error) => return eprintln!("{error:#}"),
    };
    let baseline = trial
        .baseline
        .as_ref()
        .map(|(grade, _)| format!(" (baseline {grade:?})"))
        .unwrap_or_default();
    eprintln!(
        "{:4} {:?}{baseline}  {}",
        trial.number,
        trial.grade.0,
        trial.faults.join(" AND ")
    );
    let details = if trial.grade.0.is_right() {
        Vec::new()
    } else {
        trial.symptom.iter().chain(&trial.grade.1).collect()
    };
    details.iter().for_each(|line| eprintln!("       {line}"));
    if let Some(seconds) = trial.right_after.filter(|seconds| *seconds > 0.0) {
        eprintln!("       the right answer came after {seconds:.0} s");
    }
    trial
        .after_undo
        .iter()
        .flatten()
        .for_each(|line| eprintln!("       after the undo: {line}"));
}

/// The layers of faults that a check can be right about, by the conditions that it finds broken.
fn layers_of(check: &str) -> Vec<Layer> {
    let role = swarm_checks::built_in()
        .find(|it| it.meta.id == check)
        .map(|it| it.meta.links)
        .unwrap_or_default();
    let layers = |condition: Condition| match (condition, condition.layer()) {
        (Condition::ForwardRules, _) => vec![Layer::Engine, Layer::Underlay],
        (Condition::Reach, _) => vec![Layer::Service, Layer::Overlay],
        (_, Model::Engine) => vec![Layer::Engine],
        (_, Model::Host | Model::Underlay) => vec![Layer::Underlay],
        (_, Model::Data) => vec![Layer::Overlay],
        (_, Model::Task | Model::Path) => vec![Layer::Service],
        (_, Model::Control) => Vec::new(),
    };
    role.broken().flat_map(layers).collect()
}
