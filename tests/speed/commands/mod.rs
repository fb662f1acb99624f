//! Times each command through each interface, on a real swarm of three sizes: `cargo speed commands`, as root.
//! It needs a build, as `busy_log` does. `SWARM_DOCTOR_SEED` draws other services, and `SWARM_LAB_ENGINE` names the engine.

mod changes;
mod servers;
mod swarm;

use crate::busy_log::{measured_doctor, median};
use std::time::{Duration, Instant};
use swarm::{STACK_FILE, Swarm};
use swarm_lab::Node;

/// The services that each size adds to the shop. Each has ten times as many tasks.
const SIZES: [usize; 3] = [0, 300, 3_000];
const RUNS: usize = 3;
/// A command that is slower than this runs only once.
const MAX_REPEATED_SECONDS: f64 = 2.0;
const USAGE_FILE: &str = "/run/usage";
const USAGE_FORMAT: &str = "%M,%U,%S";

const ON_SOCKET: [&str; 12] = [
    "run",
    "run --dry-run",
    "why shop_web",
    "why shop --wait 1m",
    "show shop_web",
    "timeline",
    "preflight STACK",
    "preflight --drain node2",
    "collect -f BUNDLE",
    "collect --anonymize -f /root/other.tar.zst",
    "backup --force -f /root/backup.tar.zst",
    "run --all-nodes",
];
const OVER_SSH: [&str; 6] = [
    "run",
    "why shop_web",
    "show shop_web",
    "timeline",
    "preflight STACK",
    "collect -f BUNDLE",
];
const ON_BUNDLE: [&str; 8] = [
    "run --bundle BUNDLE",
    "why shop_web --bundle BUNDLE",
    "show shop_web --bundle BUNDLE",
    "timeline --bundle BUNDLE",
    "preflight --drain node2 --bundle BUNDLE",
    "matrix --bundle BUNDLE",
    "merge BUNDLE",
    "diff BUNDLE BUNDLE",
];
const WITHOUT_SWARM: [&str; 5] = [
    "run STACK",
    "explain 'no suitable node'",
    "list",
    "history",
    "demo",
];
const OF_DOCKER: [&str; 2] = ["docker node ls", "docker service ps shop_web"];

#[derive(Clone, Copy)]
struct Cost {
    seconds: f64,
    mib: f64,
    /// The command's own work, without that of the engine.
    cpu_seconds: f64,
    code: i32,
}

type Row = (String, Cost);

impl Cost {
    /// Adds what `time` has written about the last command.
    fn of_last(node: &Node, seconds: f64, code: i32) -> Self {
        let usage = String::from_utf8(node.read_file(USAGE_FILE).unwrap()).unwrap();
        let usage = Vec::from_iter(usage.trim().split(',').map(|it| it.parse::<f64>().unwrap()));
        Self {
            seconds,
            mib: usage[0] / 1024.0,
            cpu_seconds: usage[1] + usage[2],
            code,
        }
    }
}

fn run_once(node: &Node, command: &str) -> Cost {
    let command = command
        .replace("STACK", STACK_FILE)
        .replace("BUNDLE", "/root/node1.tar.zst");
    // The shell takes the time, so that entering the node does not count.
    let script = format!(
        "s=$EPOCHREALTIME; command time -qo {USAGE_FILE} -f {USAGE_FORMAT} {command} >/dev/null; echo $? $s $EPOCHREALTIME"
    );
    let shell = node.command(&["bash", "-c", &script]).unwrap();
    let output = shell.timeout(Duration::from_mins(5)).run().unwrap();
    let figures = Vec::from_iter(
        output
            .stdout
            .split_whitespace()
            .map(|it| it.parse::<f64>().unwrap()),
    );
    let code = figures[0] as i32;
    assert!(
        [0, 1, 3].contains(&code),
        "{command}: {code}: {}",
        output.stderr
    );
    Cost::of_last(node, figures[2] - figures[1], code)
}

fn measure(node: &Node, command: &str) -> Cost {
    let first = run_once(node, command);
    let repeats = if first.seconds < MAX_REPEATED_SECONDS {
        RUNS - 1
    } else {
        0
    };
    let others = (0..repeats).map(|_| run_once(node, command).seconds);
    Cost {
        seconds: median(others.chain([first.seconds])),
        ..first
    }
}

fn measure_all(swarm: &Swarm) -> Vec<Row> {
    let (manager, outsider) = (swarm.manager(), swarm.outsider());
    let remote = format!(" -H ssh://{}", manager.address());
    let mut rows = Vec::from_iter(OF_DOCKER.map(|it| (it.to_owned(), measure(manager, it))));
    for (interface, node, commands, options) in [
        ("socket", manager, &ON_SOCKET[..], ""),
        ("ssh", outsider, &OVER_SSH, &remote),
        ("bundle", manager, &ON_BUNDLE, ""),
        ("no swarm", outsider, &WITHOUT_SWARM, ""),
    ] {
        for command in commands {
            let cost = measure(node, &format!("swarm-doctor {command}{options}"));
            rows.push((format!("{interface}: {command}"), cost));
        }
    }
    rows.extend(servers::serve(manager));
    rows.extend(servers::mcp(manager));
    rows.extend(changes::fix_and_undo(manager));
    rows.push(changes::restore(manager));
    rows
}

#[test]
#[ignore = "a benchmark"]
fn each_through_each_interface() {
    let mut swarm = Swarm::start(1, 1, &measured_doctor());
    swarm.lab.start_ssh().unwrap();
    let [small, large, tenfold] = SIZES.map(|services| {
        let began = Instant::now();
        swarm.grow_to(services);
        let rows = measure_all(&swarm);
        println!(
            "{services} more services, measured in {:.0?}",
            began.elapsed()
        );
        rows
    });

    println!(
        "| seconds, MiB and exit code | small | large | tenfold | growth | of own CPU time |\n| --- | --: | --: | --: | --: | --: |"
    );
    for (at, (name, _)) in small.iter().enumerate() {
        let costs = [&small, &large, &tenfold].map(|rows| rows[at].1);
        let cells = costs.map(
            |Cost {
                 seconds, mib, code, ..
             }| format!("{seconds:.2}, {mib:.0}, {code}"),
        );
        println!(
            "| {name} | {} | {:.1} | {:.1} |",
            cells.join(" | "),
            costs[2].seconds / costs[1].seconds,
            costs[2].cpu_seconds / costs[1].cpu_seconds
        );
    }
}

#[test]
#[ignore = "a benchmark"]
fn run_on_twelve_nodes() {
    let mut swarm = Swarm::start(3, 9, &measured_doctor());
    swarm.grow_to(0);
    let both = |_| ["swarm-doctor run", "docker node ls"].map(|it| run_once(swarm.manager(), it));
    let pairs = Vec::from_iter((0..61).map(both));
    assert!(pairs.iter().flatten().all(|cost| cost.code == 0));

    let [own, docker] = [0, 1].map(|at| median(pairs.iter().map(|pair| pair[at].seconds)) * 1e3);
    let mib = median(pairs.iter().map(|pair| pair[0].mib));
    println!(
        "run takes {own:.0} ms and {mib:.0} MiB, {:.2} times the {docker:.0} ms of docker node ls",
        own / docker
    );
}
