//! When `docker service rollback` is offered for a paused update, and what is said about it.

use serde_json::{Value, json};
use swarm_diagnosis::policy::Policy;
use swarm_doctor::examine::offline;
use swarm_support::{fixtures, report, scenario};

const COMMAND: &str = "docker service rollback web";

/// The report on a paused update to an image that does not exist, after a further change of the service.
fn report_after(edit: impl FnOnce(&mut Value)) -> String {
    let check = "service/update-paused";
    let mut bundle = scenario(check, &fixtures().join(check).join("fires")).bundle;
    let stored = bundle.artifacts.get_mut("engine/services.json").unwrap();
    let mut services: Vec<Value> = serde_json::from_slice(stored).unwrap();
    edit(services.last_mut().unwrap());
    *stored = serde_json::to_vec(&services).unwrap();
    let diagnosis = swarm_doctor::examine::diagnose(&bundle);
    assert!(
        diagnosis
            .all_findings()
            .any(|finding| finding.check == check)
    );
    // A consequence loses its remedy in a report, so the check is also asked alone.
    let paused = swarm_checks::built_in()
        .find(|built_in| built_in.meta.id == check)
        .unwrap();
    let mut out = swarm_model::Findings::new(&paused.meta);
    swarm_model::Check::judge(
        paused,
        &swarm_model::CheckContext::new(&swarm_facts::Snapshot::from_bundle(&bundle)),
        &mut out,
    );
    let steps = &out.found[0].remedy.as_ref().unwrap().steps;
    format!(
        "{} {:?}\n{}",
        steps[0].text,
        steps[0].commands(),
        report(&bundle)
    )
}

#[test]
fn no_rollback_is_offered_once_a_second_update_has_replaced_the_settings_that_worked() {
    for (setting, value) in [
        ("/TaskTemplate/ForceUpdate", json!(1)),
        ("/Mode/Replicated/Replicas", json!(4)),
        ("/Labels", json!({"release": "2"})),
        ("/TaskTemplate/ContainerSpec/Image", json!("nosuch:3")),
    ] {
        let report = report_after(|service| {
            service["PreviousSpec"] = service["Spec"].clone();
            *service["Spec"].pointer_mut(setting).unwrap() = value;
        });
        assert!(
            !report.contains(COMMAND) && report.contains("A rollback may not help"),
            "{setting}: {report}"
        );
    }
}

#[test]
fn a_rollback_names_all_that_it_reverts() {
    let report = report_after(|service| {
        let spec = &mut service["Spec"];
        spec["TaskTemplate"]["ContainerSpec"]["Env"] = json!(["A=1", "B=1", "C=1", "D=1"]);
        spec["Mode"]["Replicated"]["Replicas"] = json!(4);
        spec["EndpointSpec"]["Ports"] = json!([{"PublishedPort": 81, "TargetPort": 80}]);
        spec["Labels"]["release"] = json!("2");
        // Another client leaves out what is empty, which is no change.
        spec["TaskTemplate"]["Resources"] = json!({});
    });
    let all = "reverts the image, A, B, C, D, the number of replicas, the published ports and the service labels";
    assert!(report.contains(COMMAND) && report.contains(all), "{report}");
}

#[test]
fn the_rollback_of_an_image_with_data_warns_of_migrations() {
    assert!(!report_after(|_| ()).contains("migrated"));
    let report = report_after(|service| {
        for spec in ["Spec", "PreviousSpec"] {
            service[spec]["TaskTemplate"]["ContainerSpec"]["Mounts"] =
                json!([{"Type": "volume", "Source": "data", "Target": "/data"}]);
        }
    });
    assert!(report.contains("migrated"), "{report}");
}

#[test]
fn a_restart_of_dockerd_does_not_blame_a_rollback_on_an_older_failure() {
    let bundle = fixtures().join("restart-after-rollback.tar.zst");
    let (_, diagnosis) = offline(&[bundle], &Policy::default()).unwrap();
    let found: Vec<_> = diagnosis
        .all_findings()
        .map(|finding| &finding.summary)
        .collect();
    assert!(found.is_empty(), "{found:?}");
}
