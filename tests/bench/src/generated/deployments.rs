//! Generated deployments, of which every second one is broken, against the verdict of `why STACK --wait`.

use super::parts::Random;
use crate::fault::Swarm;
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::Result;
use serde_json::{Value, json};
use std::time::Duration;
use swarm_lab::Node;

/// How many seconds after the outcome the verdict may come.
const PROMPT: f64 = 10.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    Plain,
    SlowRollout,
    SlowToBeHealthy,
    Crashes,
    CrashesAndRollsBack,
    Unhealthy,
    Rejected,
    Unschedulable,
}

use Version::{
    Crashes, CrashesAndRollsBack, Plain, Rejected, SlowRollout, SlowToBeHealthy, Unhealthy,
    Unschedulable,
};

const WORKING: [Version; 3] = [Plain, SlowRollout, SlowToBeHealthy];
const BROKEN: [Version; 5] = [
    Crashes,
    CrashesAndRollsBack,
    Unhealthy,
    Rejected,
    Unschedulable,
];

impl Version {
    fn service(self, release: u32) -> Value {
        let script = match self {
            Crashes | CrashesAndRollsBack => "sleep 1; exit 1",
            SlowToBeHealthy => "sleep 12; exec httpd -f -p 80",
            Unhealthy => "sleep 999",
            _ => "exec httpd -f -p 80",
        };
        let mut service = json!({
            "image": swarm_lab::IMAGE, "command": ["sh", "-c", script], "environment": {"RELEASE": release}, "stop_grace_period": "1s",
            "deploy": {"replicas": 2, "endpoint_mode": "dnsrr"},
        });
        let health = |retries: u32| json!({"test": "nc 127.0.0.1 80 < /dev/null", "interval": "2s", "retries": retries});
        match self {
            Plain | Crashes => {}
            SlowRollout => service["deploy"]["update_config"]["delay"] = json!("20s"),
            SlowToBeHealthy => service["healthcheck"] = health(30),
            Unhealthy => service["healthcheck"] = health(1),
            CrashesAndRollsBack => {
                service["deploy"]["update_config"]["failure_action"] = json!("rollback")
            }
            Rejected => service["volumes"] = json!(["/missing:/data"]),
            Unschedulable => {
                service["deploy"]["placement"]["constraints"] = json!(["node.labels.ssd==true"])
            }
        }
        service
    }

    /// Deploys it; returns the time just before.
    fn deploy(self, manager: &Node, stack: &str, release: u32) -> Result<String> {
        let file =
            json!({"version": "3.9", "services": {"web": self.service(release)}}).to_string();
        manager.shell(
            r#"date +%s.%N; echo "$1" | docker stack deploy --resolve-image never -c - $2 > /dev/null"#,
            &[&file, stack],
        )
    }
}

/// Prints the time of the outcome by swarm's own records, for the service `$1` that was deployed at `$2`: the first failure of an
/// update, the third failure in one slot of a first deployment, or else the last change of a task or the end of the update.
const OUTCOME: &str = r#"
tasks=$(docker inspect -f '{{.Status.State}} {{.Slot}} {{json .CreatedAt}} {{json .Status.Timestamp}}' $(docker service ps -q $1) | tr -d '"' |
    while read -r state slot made at; do echo $(date -d $at +%s.%N) $state $slot $(date -d $made +%s.%N); done | awk "\$4 > $2" | sort -n)
update=$(docker service inspect -f '{{with .UpdateStatus}}{{.State}} {{with .CompletedAt}}{{.Unix}}{{end}}{{end}}' $1)
case $update in
    completed*) echo ${update#* } ;;
    paused* | rollback*) echo "$tasks" | awk '/failed|rejected/ { print $1; exit }' ;;
    *) echo "$tasks" | awk '{ at = $1 } /failed|rejected/ && ++failures[$3] == 3 { exit } END { print at }' ;;
esac"#;

/// Makes so many deployments, `jobs` at a time in one swarm; returns each wrong or late verdict.
///
/// # Errors
/// If the swarm cannot be set up.
pub fn deployments(
    bench: &Bench,
    count: u64,
    seed: u64,
    progress: impl Fn(&str) + Sync,
) -> Result<Vec<String>> {
    let scene = Scene::up(
        Swarm {
            managers: 1,
            workers: 1,
            nodes: 0,
        },
        bench,
    )?;
    let (sender, wrong) = std::sync::mpsc::channel();
    let work = |lane: usize| {
        for number in (lane as u64..count).step_by(bench.jobs) {
            let (is_right, line) = trial(scene.lab.node("node1"), seed, number)
                .unwrap_or_else(|error| (false, format!("{number}: {error:#}")));
            progress(&line);
            if !is_right {
                drop(sender.send(line));
            }
        }
    };
    std::thread::scope(|scope| {
        (0..bench.jobs).for_each(|lane| drop(scope.spawn(move || work(lane))))
    });
    Ok(wrong.try_iter().collect())
}

fn trial(manager: &Node, seed: u64, number: u64) -> Result<(bool, String)> {
    let (random, stack, is_broken) = (
        &mut Random::new(seed, number),
        format!("stack{number}"),
        number % 2 == 1,
    );
    let version = *random.pick(if is_broken { &BROKEN[..] } else { &WORKING });
    let failure = *random.pick(&BROKEN);
    let earlier = random
        .pick(&[vec![], vec![Plain], vec![Plain, failure]])
        .clone();
    for (release, version) in (1..).zip(&earlier) {
        version.deploy(manager, &stack, release)?;
        std::thread::sleep(Duration::from_secs(12));
    }

    let began = version.deploy(manager, &stack, 9)?;
    let answer = manager
        .command(&["swarm-doctor", "why", &stack, "--wait", "3m"])?
        .timeout(Duration::from_secs(200))
        .run()?;
    let answered: f64 = manager.shell("date +%s.%N", &[])?.parse()?;
    let outcome = manager.shell(OUTCOME, &[&format!("{stack}_web"), &began]);
    // The network may still be in use.
    drop(manager.docker(&["stack", "rm", &stack]));

    let (delay, exit) = (
        answered - outcome?.parse::<f64>()?,
        answer.status.code().unwrap_or(-1),
    );
    let verdict = answer
        .stdout
        .lines()
        .find(|line| !line.starts_with("Waiting"))
        .unwrap_or_default();
    let line = format!(
        "{number}: {version:?} after {earlier:?}: exit {exit}, {delay:.1} s after the outcome: {verdict}"
    );
    Ok((exit == i32::from(is_broken) && delay <= PROMPT, line))
}
