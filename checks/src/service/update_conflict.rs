use std::collections::BTreeMap;
use swarm_facts::Host;
use swarm_facts::log::Line;
use swarm_model::freshness;
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The managers refused an update because the object had changed since it was read.
    ///
    /// ## Why it matters
    /// An update names the version that it is based on. When two programs, such as two CI jobs, or an autoscaler and a person,
    /// update a service at the same time, one of them is refused with `update out of sequence`, and its change is not made.
    ///
    /// ## How to fix it
    /// Repeat the command that failed, and let only one program at a time update a service.
    ///
    /// ## When it is wrong
    /// The program repeats refused updates by itself. A refusal is reported for ten minutes.
    ///
    /// Source: swarmkit `manager/state/store/memory.go`, `ErrSequenceConflict`; moby#30084.
    "service/update-conflict": Info, "an update was refused because of another one at the same time";
    healthy "no update was refused because of another one";
    needs EngineLog, Services;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    // For each request, the number of refusals and the log line of the last one.
    let mut refusals = BTreeMap::new();
    for refused in
        refused_requests(log).filter(|refused| is_no_older(refused.at, now, freshness::RECENT))
    {
        if refused.reason.contains("update out of sequence") {
            let (count, last) = refusals
                .entry(refused.request)
                .or_insert((0_u32, refused.line));
            *count += refused.line.repeated;
            *last = refused.line;
        }
    }

    for (request, (count, line)) in refusals {
        // The request `POST /services/ID/update` is about the object `services/ID`.
        let object = request
            .trim_start_matches("POST /")
            .trim_end_matches("/update")
            .to_owned();
        let id = object.rsplit('/').next().unwrap_or_default();
        // A later update succeeded, so the refused one was probably repeated.
        if object.starts_with("services/") && was_updated_since(id, line, ctx) {
            continue;
        }

        let updates = if count == 1 {
            "1 update".to_owned()
        } else {
            format!("{count} updates")
        };
        let verb = if count == 1 { "was" } else { "were" };
        let summary = format!(
            "{updates} of {object} {verb} refused because the object had changed since it was read"
        );
        out.report(
            Subject::Node(host.name.clone()),
            summary,
            Evidence::log(log, line),
        )
        .remedy(remedy!("service/repeat-update", Target::AnyManager, id));
    }
    Ok(())
}

fn was_updated_since(id: &str, refusal: &Line, ctx: &CheckContext<'_>) -> bool {
    let Ok(services) = ctx.snapshot.services.get() else {
        return false;
    };
    let service = services
        .iter()
        .find(|service| service.id.as_str() == id || service.name == id);
    service.is_some_and(|service| service.updated > refusal.at)
}
