//! `cargo xtask test`: installs missing packages, then runs all checks and tests.

use crate::{consumers, deny, dist, features, skips, steady};
use anyhow::{anyhow, bail, ensure};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

const LINTS: &[&str] = &["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"];
/// The tests that go through every fixture. They compute for minutes and have no time limits, so they run beside the live tests,
/// in one process that judges each fixture once.
const SWEEPS: [&str; 6] =
    ["agreement::", "anonymous::", "contract::", "remedies::", "side_effects::", "withheld::"];
const LIVE_TESTS: &str = "live tests";

/// Runs the steps until the first failure; with `all` also the slow ones, with `quick` only those that need neither root nor
/// an engine.
pub(crate) fn test(all: bool, quick: bool) -> anyhow::Result<()> {
    features::ensure_shared()?;
    if !quick {
        install(all)?;
        consumers::fetch(all);
        consumers::python()?;
        deny::check()?;
    }
    let mut steps: Vec<(&str, &[&str])> = vec![
        ("format", &["fmt", "--all", "--check"]),
        ("lints", LINTS),
        ("pages", &["xtask", "generate", "--check"]),
    ];
    let mut offline = vec!["test", "--workspace", "--no-fail-fast", "--"];
    if !quick {
        offline.extend(SWEEPS.iter().flat_map(|name| ["--skip", name]));
    }
    steps.push(("unit and fixture tests", &offline));
    let live = [steady::PROGRAMS_WITH_LABS, &["--ignored", "live::"]].concat();
    if !quick {
        steps.push((LIVE_TESTS, &live));
    }
    if all {
        steps.push(("optimised static binary", &["xtask", "dist"]));
        steps.push((
            "slow format tests",
            &["test", "--test", "it", "formats::", "--", "--ignored", "--nocapture"],
        ));
        steps.push((
            "many nodes as one swarm",
            &["test", "--test", "it", "scale::", "--", "--ignored", "--nocapture"],
        ));
    }
    skips::clear()?;
    let mut unsteady = Vec::new();
    for (name, arguments) in steps {
        println!("== {name}: cargo {}", arguments.join(" "));
        let began = Instant::now();
        let builds = (name == LIVE_TESTS).then(|| thread::spawn(move || in_spare_time(all)));
        let first = steady::run(arguments);
        if let Some(builds) = builds {
            builds.join().map_err(|_| anyhow!("the thread of the builds panicked"))??;
        }
        // A second try has the machine to itself, and the reason of a failure stands at the end of the output.
        let passed = if name == LIVE_TESTS { steady::passes(first?, &mut unsteady)? } else { first?.passed };
        ensure!(passed, "{name} failed");
        println!("== {name}: {:.0} s", began.elapsed().as_secs_f64());
    }
    println!("== passed only on their second try: {}", unsteady.len());
    unsteady.iter().for_each(|test| println!("   {test}"));
    skips::report()?;
    if quick {
        return Ok(());
    }
    // A lab that remains after its tests is a leak: it is taken down, and this step fails.
    let left = swarm_lab::sweep()?;
    if !left.is_empty() {
        bail!("tests left labs behind: {}", left.join(", "));
    }
    Ok(())
}

/// The static binary and the sweeps, in the time in which the live tests wait for their engines.
fn in_spare_time(all: bool) -> anyhow::Result<()> {
    // `cargo test` needs the lock of the target directory until its first test starts.
    thread::sleep(Duration::from_secs(10));
    // The priority is that of this thread, and of the programs that it starts.
    rustix::process::setpriority_process(None, 19)?;
    if !all {
        dist::on_an_empty_root(&dist::build(
            "dev",
            swarm_package::Architecture::named(std::env::consts::ARCH)?,
        )?)?;
        println!("== static binary, not optimised: passed");
    }
    let sweeps = ["test", "--workspace", "--lib", "--test", "it", "--no-fail-fast", "--"];
    ensure!(
        crate::cargo().args(sweeps).args(SWEEPS).status()?.success(),
        "the sweeps over all fixtures failed"
    );
    println!("== sweeps: passed");
    Ok(())
}

/// Installs packages for the live tests and the format tests with apt. Without root, these tests are skipped with a reason.
pub(crate) fn install(all: bool) -> anyhow::Result<()> {
    let mut missing = swarm_lab::missing();
    missing.extend(swarm_lab::missing_for_servers());
    let readers = consumers::missing(all);
    missing.extend(readers.iter().map(|package| format!("no {package}")));
    if missing.is_empty() {
        return Ok(());
    }
    println!("missing here: {}", missing.join("; "));
    if !rustix::process::geteuid().is_root() {
        println!("only root can install it and run engines; live tests will be skipped");
        return Ok(());
    }
    let apt = |arguments: &[&str]| {
        // Debian's docker.io would start an engine on this host; `policy-rc.d` with exit code 101 prevents it.
        Command::new("apt-get")
            .args(["-q", "-y"])
            .args(arguments)
            .env("DEBIAN_FRONTEND", "noninteractive")
            .status()
    };
    let policy = Policy::forbid_services()?;
    let done = apt(&["update"]).and_then(|_| {
        let mut install = vec!["install", "--no-install-recommends"];
        install.extend_from_slice(&swarm_lab::APT_PACKAGES);
        install.extend_from_slice(&readers);
        apt(&install)
    });
    drop(policy);
    match done {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => bail!("apt-get ended with {status}"),
        Err(error) => {
            println!("there is no apt-get here ({error}); live tests that need more are skipped");
            Ok(())
        }
    }
}

/// A temporary `policy-rc.d`, unless the host already has one; removed on drop.
struct Policy(Option<&'static str>);

impl Policy {
    fn forbid_services() -> anyhow::Result<Self> {
        use std::os::unix::fs::PermissionsExt;
        const PATH: &str = "/usr/sbin/policy-rc.d";
        if std::fs::exists(PATH)? {
            return Ok(Self(None));
        }
        std::fs::write(PATH, "#!/bin/sh\nexit 101\n")?;
        std::fs::set_permissions(PATH, std::fs::Permissions::from_mode(0o755))?;
        Ok(Self(Some(PATH)))
    }
}

impl Drop for Policy {
    fn drop(&mut self) {
        if let Some(path) = self.0 {
            drop(std::fs::remove_file(path));
        }
    }
}
