//! No step declares a milder effect than its commands have, and no remedy promises less than its steps do.

use super::loses_state;
use regex::Regex;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use swarm_catalogue::ErrorSource;
use swarm_model::{Command, Effect};
use swarm_support::scenarios;

/// The mildest effect that a step with this command may declare.
fn least_effect(command: &str) -> Effect {
    static KINDS: LazyLock<[(Regex, Effect); 5]> = LazyLock::new(|| {
        [
            (
                "swarm leave|force-new-cluster|--data-path-port|volume rm|mkfs",
                Effect::ResetsMembership,
            ),
            (
                "--cap-add|--group-add|update --user root|network connect|entrypoint chown",
                Effect::GrantsAccess,
            ),
            ("(restart|stop) docker", Effect::RestartsEngine),
            ("service (update|rollback)", Effect::ChangesTraffic),
            (
                "sysctl -w|modprobe|mkdir|sed -i|iptables -[IAD]| create -",
                Effect::Configures,
            ),
        ]
        .map(|(pattern, effect)| (Regex::new(pattern).unwrap(), effect))
    });
    let by_kind = KINDS
        .iter()
        .find(|(pattern, _)| pattern.is_match(command))
        .map(|(_, effect)| *effect);
    by_kind
        .max(loses_state(command).then_some(Effect::EmptiesNode))
        .unwrap_or(Effect::Reads)
}

fn understated(
    name: &str,
    effect: Effect,
    commands: impl IntoIterator<Item = String>,
) -> Option<String> {
    let command = commands
        .into_iter()
        .find(|command| least_effect(command) > effect)?;
    Some(format!("{name}: {effect:?} for {command}"))
}

#[test]
fn each_table_and_row_declares_the_effect_of_its_commands() {
    #[derive(Deserialize)]
    struct Table {
        text: Option<String>,
        effect: Option<Effect>,
        #[serde(default, rename = "replace-tasks")]
        replace_tasks: bool,
        #[serde(default)]
        commands: Vec<Command>,
        #[serde(default)]
        step: Vec<Table>,
    }
    let mut wrong = Vec::new();
    for row in ErrorSource::ALL.iter().flat_map(|place| place.rows()) {
        wrong.extend(understated(
            &row.id,
            row.effect,
            row.commands.iter().map(Command::line),
        ));
        assert_eq!(
            row.harmless.is_some(),
            row.effect.needs_two_facts(),
            "{}",
            row.id
        );
    }
    for path in glob::glob(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/crates/model/src/remedies/tables/*.toml"
    ))
    .unwrap()
    {
        let text = std::fs::read_to_string(path.unwrap()).unwrap();
        for (name, table) in
            toml::from_str::<std::collections::BTreeMap<String, Table>>(&text).unwrap()
        {
            for step in table
                .step
                .iter()
                .chain([&table])
                .filter(|step| step.text.is_some() && !step.replace_tasks)
            {
                assert!(step.effect.is_some(), "{name} declares no effect");
                wrong.extend(understated(
                    &name,
                    step.effect.unwrap(),
                    step.commands.iter().map(Command::line),
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn no_remedy_of_a_scenario_is_riskier_than_it_says() {
    let mut wrong = BTreeSet::new();
    for scenario in scenarios()
        .iter()
        .filter(|scenario| scenario.kind.starts_with("fires"))
    {
        let ctx = swarm_model::CheckContext::new(scenario.snapshot());
        let found = scenario.own_findings().found.iter().cloned();
        let found =
            Vec::from_iter(found.map(|finding| swarm_model::with_fitted_remedy(finding, &ctx)));
        for remedy in found.iter().flat_map(|finding| &finding.remedy) {
            for step in &remedy.steps {
                wrong.extend(understated(&scenario.check, step.effect, step.commands()));
            }
            let promises_no_harm = remedy.impact.starts_with("Running tasks are not affected.");
            if remedy.impact.is_empty()
                || promises_no_harm && remedy.effect() >= Effect::RestartsTasks
            {
                wrong.insert(format!(
                    "{}: {:?}: {}",
                    remedy.title,
                    remedy.effect(),
                    remedy.impact
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// `explain` prints that paragraph for a pasted text.
#[test]
fn the_first_advice_of_each_check_loses_nothing() {
    for check in swarm_checks::built_in() {
        let (_, advice) = check.meta.explain.split_once("## How to fix it").unwrap();
        let first: Vec<&str> = advice
            .trim_start()
            .lines()
            .map(str::trim)
            .take_while(|line| !line.is_empty())
            .collect();
        assert!(!loses_state(&first.join(" ")), "{}", check.meta.id);
    }
}
