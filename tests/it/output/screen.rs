//! The default output fits a terminal of 80 by 24, with no sentence cut.

use crate::support::isolated::doctor;
use swarm_doctor::report::{Format as _, Here, Human, Page};
use swarm_support::{fixtures, scenarios};

fn rows(text: &str) -> usize {
    text.lines()
        .map(|line| line.chars().count().div_ceil(80).max(1))
        .sum()
}

#[test]
fn the_help_the_demo_a_healthy_swarm_and_five_faults_fit_one_screen() {
    for command in [
        "--help",
        "demo",
        "demo why",
        "run --bundle healthy/ipvs/node1",
        "run --bundle five-faults.tar.zst",
    ] {
        let output = doctor()
            .current_dir(fixtures())
            .env("COLUMNS", "80")
            .args(command.split(' '))
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let rows = rows(&text);
        assert!(
            (4..=24).contains(&rows) && !text.contains('…'),
            "{command} takes {rows} rows:\n{text}"
        );
    }
}

#[test]
fn the_classic_troubles_and_five_faults_fit_one_screen_with_all_their_commands() {
    let checks = [
        "apps/advertises-loopback",
        "apps/binds-foreign-address",
        "apps/binds-loopback",
        "dns/vip-pinned-in-hosts",
        "engine/live-restore",
        "host/firewall-drops-access",
        "host/firewall-drops-swarm",
        "network/gossip-join-failed",
        "network/ingress-missing",
        "network/vxlan-blocked",
        "service/task-rejected",
        "swarm/already-a-member",
        "swarm/join-failed",
        "swarm/lost-quorum",
        "swarm/not-a-manager",
        "swarm/stale-advertise-addr",
    ];
    let classic: Vec<_> = scenarios()
        .iter()
        .filter(|scenario| {
            scenario.kind.starts_with("fires") && checks.contains(&scenario.check.as_str())
        })
        .collect();
    assert!(classic.len() > checks.len());
    let five = swarm_doctor::examine::offline(
        &[fixtures().join("five-faults.tar.zst")],
        &Default::default(),
    )
    .unwrap()
    .1;
    let mut wrong = String::new();
    for diagnosis in classic
        .iter()
        .map(|scenario| scenario.diagnosis())
        .chain([&five])
    {
        let mut text = Vec::new();
        Human {
            page: Page {
                here: Some(Here { fixable: true }),
                ..Page::PLAIN
            },
        }
        .render(diagnosis, &mut text)
        .unwrap();
        let text = String::from_utf8(text).unwrap();
        let steps = &diagnosis.findings[0].finding.remedy.as_ref().unwrap().steps;
        let mut commands = steps
            .iter()
            .filter(|step| {
                !step.is_alternative
                    || diagnosis.findings[0].finding.check == "network/vxlan-blocked"
            })
            .flat_map(|step| step.commands());
        if rows(&text) >= 24 || !commands.all(|command| text.contains(&command)) {
            wrong += &format!("{} rows:\n{text}\n", rows(&text));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}
