//! No remedy makes another check fire: its steps are applied to the facts of each fixture, which are then judged again.
//!
//! The model covers the steps that change settings. What a firewall change, a restart or a join does, the fault bench shows
//! on real engines with `--fix`.

#![expect(
    clippy::print_stdout,
    reason = "a broken fixture has to stop the test, which prints its counts"
)]

use serde_json::Value;
use swarm_doctor::judge::run_checks;
use swarm_doctor::policy::Policy;
use swarm_facts::bundle::Manifest;
use swarm_facts::engine::EngineAction;
use swarm_facts::host::{Address, ModuleState};
use swarm_facts::service::Service;
use swarm_facts::{Fact, FactGroup, Snapshot};
use swarm_forecast::ServiceUpdate;
use swarm_harness::sweep;
use swarm_model::{Change, Finding, ServiceChange, Severity, Step};
use swarm_support::{Scenario, scenarios, swept_scenarios};

#[test]
fn no_remedy_makes_another_check_fire() {
    let (mut applied, mut wrong) = (0, Vec::new());
    for scenario in swept_scenarios() {
        let manifest = &scenario.bundle.manifest;
        for (variant, snapshot, found) in variants(scenario) {
            for finding in &found {
                let Some(remedy) = &finding.remedy else {
                    continue;
                };
                let Some(new) = new_findings(&remedy.steps, &snapshot, manifest, &found) else {
                    continue;
                };
                applied += 1;
                let folder = scenario.folder.display();
                wrong.extend(new.iter().map(|new| {
                    format!(
                        "{folder}, {variant}: {} leads to {}: {}",
                        finding.check, new.check, new.summary
                    )
                }));
            }
        }
    }
    println!("{applied} remedies applied");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(sweep::is_enough(applied, 50), "{applied}");
}

#[test]
fn one_hostname_for_three_replicas_is_found_as_a_side_effect() {
    let fires = scenarios()
        .iter()
        .filter(|scenario| scenario.check.starts_with("apps/"))
        .any(|scenario| {
            let (snapshot, manifest) = (
                scaled(scenario.snapshot(), Some(3)),
                &scenario.bundle.manifest,
            );
            let rename = |service: &Service| {
                Step::saying(
                    swarm_model::Target::AnyManager,
                    String::new(),
                    Change::UpdateService {
                        service: service.name.clone(),
                        changes: vec![ServiceChange::Hostname("member".into())],
                    },
                )
            };
            let steps: Vec<Step> = snapshot
                .services
                .get()
                .iter()
                .flat_map(|all| all.iter())
                .map(rename)
                .collect();
            let new = new_findings(&steps, &snapshot, manifest, &findings(&snapshot, manifest));
            new.iter()
                .flatten()
                .any(|finding| finding.check == "apps/shared-identity")
        });
    assert!(fires);
}

/// The scenario as it was recorded, and in other modes where the number of replicas matters. Each comes with its findings.
fn variants(scenario: &Scenario) -> Vec<(&'static str, Snapshot, Vec<Finding>)> {
    let recorded = scenario.diagnosis().all_findings().cloned().collect();
    let mut variants = vec![("as recorded", scenario.snapshot().clone(), recorded)];
    if scenario.check.starts_with("apps/") || scenario.check.starts_with("dns/") {
        for (name, replicas) in [
            ("1 replica", Some(1)),
            ("3 replicas", Some(3)),
            ("global", None),
        ] {
            let snapshot = scaled(scenario.snapshot(), replicas);
            let found = findings(&snapshot, &scenario.bundle.manifest);
            variants.push((name, snapshot, found));
        }
    }
    variants
}

fn scaled(snapshot: &Snapshot, replicas: Option<u64>) -> Snapshot {
    let mut scaled = snapshot.clone();
    seen(&mut scaled.services)
        .into_iter()
        .flatten()
        .for_each(|service| service.replicas = replicas);
    scaled
}

fn findings(snapshot: &Snapshot, manifest: &Manifest) -> Vec<Finding> {
    let policy = Policy::default();
    run_checks(policy.catalogue.checks(), snapshot, manifest, &policy)
        .all_findings()
        .cloned()
        .collect()
}

/// The warnings and errors that only appear after the steps; `None` if the model has none of the steps.
fn new_findings(
    steps: &[Step],
    before: &Snapshot,
    manifest: &Manifest,
    found: &[Finding],
) -> Option<Vec<Finding>> {
    let mut after = before.clone();
    let applied = steps
        .iter()
        .filter_map(|step| apply(step, &mut after))
        .count();
    // No task starts in this model, so a vital that was broken stays so.
    let is_new = |new: &Finding| {
        new.restates.is_none()
            && new.severity >= Severity::Warning
            && found.iter().all(|old| old.check != new.check)
    };
    (applied > 0).then(|| {
        findings(&after, manifest)
            .into_iter()
            .filter(is_new)
            .collect()
    })
}

fn seen<T>(fact: &mut Fact<T>) -> Option<&mut T> {
    match fact {
        Fact::Seen(seen) => Some(&mut seen.value),
        Fact::Unseen(_) => None,
    }
}

fn apply(step: &Step, snapshot: &mut Snapshot) -> Option<()> {
    let host = snapshot.hosts.first_mut()?;
    if !step.is_automatic() {
        return None;
    }
    match &step.change {
        Change::EditJson { pointer, to, .. } => {
            let file = seen(&mut host.daemon_json)?.as_mut()?;
            let mut config = Value::Object(file.parsed.clone().ok()?);
            let (parent, key) = pointer.rsplit_once('/').unwrap();
            let parent = config.pointer_mut(parent)?.as_object_mut()?;
            match to {
                Some(value) => parent.insert(key.to_owned(), serde_json::from_str(value).unwrap()),
                None => parent.remove(key),
            };
            (file.text.0, file.written) = (format!("{config:#}"), Some(snapshot.taken));
            file.parsed = Ok(config.as_object()?.clone());
        }
        Change::SetSysctl { key, to, .. } => {
            drop(seen(&mut host.sysctls)?.0.insert(key.clone(), to.clone()))
        }
        Change::LoadModule { module, .. } => {
            seen(&mut host.modules)?.0.get_mut(module)?.state = ModuleState::Loaded
        }
        Change::AddAddress {
            device,
            addr,
            prefix,
            ..
        } => {
            let interface = seen(&mut host.interfaces)?
                .iter_mut()
                .find(|it| it.name == *device)?;
            interface.addresses.push(Address {
                addr: *addr,
                prefix: *prefix,
            });
        }
        Change::SetAvailability { id, .. } => {
            seen(&mut snapshot.nodes)?
                .iter_mut()
                .find(|node| node.id.as_str() == id)?
                .availability = swarm_facts::Availability::Active;
        }
        Change::RecreateIngress { subnet, .. } => {
            seen(&mut host.networks)?
                .iter_mut()
                .find(|network| network.ingress)?
                .subnets = vec![subnet.clone()];
        }
        Change::UpdateService {
            service, changes, ..
        } => {
            let spec = seen(&mut snapshot.services)?
                .iter_mut()
                .find(|it| it.name == *service)?;
            *spec = ServiceUpdate::with_changes(service, changes.clone()).applied_to(spec)?;
            // Its tasks are replaced, so the specification is all that is known of the application.
            if let Some(apps) = seen(&mut host.apps) {
                apps.apps.retain(|app| app.service_name != *service);
            }
        }
        Change::Engine {
            action: EngineAction::Restart,
            ..
        } => {
            // The engine writes its rules again.
            snapshot.keep(
                &FactGroup::ALL
                    .into_iter()
                    .filter(|need| *need != FactGroup::Firewall)
                    .collect(),
            );
            return None;
        }
        _ => return None,
    }
    Some(())
}
