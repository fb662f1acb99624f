//! A limit that a task has reached, and how to raise it.
//!
//! A [`Gauge`] is the use of one resource against its limit. `is_reached` means right now, and `was_reached` includes the past.

use super::failure::Manner;
use super::{Cause, Failure, Symptom};
use swarm_catalogue::quote::csv_field;
use swarm_facts::usage::{Gauge, Resource, Usage};
use swarm_model::Clause;
use swarm_model::UpdateOption;
use swarm_model::phrase::format_bytes;
use swarm_model::tasks::usage::{blocking_gauge, usage_of};
use swarm_model::{CheckContext, Remedy, ServiceChange, Step, Target};

const MIB: u64 = 1 << 20;
/// The size of /dev/shm in a container, unless it is configured.
const DEFAULT_SHM_BYTES: u64 = 64 * MIB;
/// CPU limits are given in thousandths of a CPU.
const ONE_CPU: u64 = 1000;
/// A task that is throttled in a smaller share of its busy periods may be idle.
const IDLE_THROTTLED_PERCENT: u64 = 25;

// A remedy doubles a limit, and keeps the result within these bounds.
const MIN_RAISED_BYTES: u64 = 256 * MIB;
const MIN_RAISED_PROCESSES: u64 = 256;
const MIN_RAISED_OPEN_FILES: u64 = 8192;
const MAX_OPEN_FILES: u64 = 1 << 20;

/// Finds a stopped process, or a limit that fits the symptom or the error that the program logs.
pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    // `service/limit-reached` reports the limits of a workload whose requests are not seen to fail.
    let Manner::Requests(symptom) = failure.manner else {
        return None;
    };
    let (name, error) = (failure.workload.name, failure.errors.first().copied());
    if symptom == Symptom::Delay
        && let Some(lead) = find_stopped_processes(name, ctx)
    {
        return Some(lead);
    }

    // Prefer a limit that is reached right now, and then the lowest one.
    let gauge = usage_of(name, ctx)
        .flat_map(|(_, usage)| &usage.gauges)
        .filter(|gauge| explains_failure(gauge, symptom, error))
        .min_by_key(|gauge| (!gauge.is_reached(), gauge.limit))?;
    let mut lead = blame_limit(name, gauge);
    if !gauge.was_reached() {
        // Only the program's log points to this limit, so the user has to agree to the change.
        lead.remedy = lead.remedy.on_claim();
    }

    if gauge.resource == Resource::Cpu && usage_of(name, ctx).any(|(_, usage)| is_idle(usage)) {
        let uneven = "another task is idle, so its clients do not spread their requests";
        lead.clauses.push(Clause::Also(uneven.to_owned()));
    }
    Some(lead)
}

fn find_stopped_processes(name: &str, ctx: &CheckContext<'_>) -> Option<Cause> {
    let (node, usage) = usage_of(name, ctx).find(|(_, usage)| !usage.stopped.is_empty())?;
    let pids: Vec<String> = usage.stopped.iter().map(u32::to_string).collect();
    let pids = pids.join(" ");

    Some(Cause::reason(
        [Clause::Because(format!(
            "a signal has stopped processes of {name} on {node}"
        ))],
        remedy!("service/unpause", node, name).with_commands([format!("kill -CONT {pids}")]),
    ))
}

fn explains_failure(gauge: &Gauge, symptom: Symptom, error: Option<&str>) -> bool {
    let logs = |words: &str| error.is_some_and(|error| error.to_ascii_lowercase().contains(words));
    match &gauge.resource {
        Resource::Cpu => symptom == Symptom::Delay && gauge.was_reached(),
        Resource::Files => gauge.is_reached() || logs("too many open files"),
        // A program removes the file that did not fit, so the tmpfs may have room again. But every container has a /dev/shm,
        // so the error counts only if it names the tmpfs, or if the tmpfs is unusually small.
        Resource::Space(path) => {
            let is_likely_place =
                gauge.limit < DEFAULT_SHM_BYTES || logs(path) || logs("shared memory");
            gauge.is_reached() || (logs("no space left") && is_likely_place)
        }
        // The counters for memory and processes do not say when the limit was hit, so an error about something else overrules them.
        Resource::Memory => {
            let is_logged = logs("kill") || logs("signal 9") || logs("memory");
            gauge.was_reached() && (error.is_none() || is_logged)
        }
        Resource::Processes => {
            let is_logged = logs("thread") || logs("fork") || logs("temporarily unavailable");
            gauge.was_reached() && (error.is_none() || is_logged)
        }
    }
}

/// For the CPU, `used` is the percentage of busy periods in which the task was throttled.
fn is_idle(usage: &Usage) -> bool {
    usage.gauges.iter().any(|gauge| {
        gauge.resource == Resource::Cpu && gauge.hits == 0 && gauge.used < IDLE_THROTTLED_PERCENT
    })
}

fn blame_limit(name: &str, gauge: &Gauge) -> Cause {
    Cause::reason(
        [Clause::Because(format!(
            "{name} {}",
            describe_reached_limit(gauge)
        ))],
        raise_limit(name, gauge),
    )
}

/// A limit that has killed the program, or that leaves it too little CPU time to start.
pub fn blocking_limit(name: &str, ctx: &CheckContext<'_>) -> Option<Cause> {
    blocking_gauge(name, ctx).map(|gauge| blame_limit(name, gauge))
}

/// Completes a sentence that begins with the name of the service.
pub(in crate::service) fn describe_reached_limit(gauge: &Gauge) -> String {
    let limit = gauge.limit;
    match &gauge.resource {
        Resource::Cpu => format!(
            "is throttled at its CPU limit of {}",
            limit as f64 / ONE_CPU as f64
        ),
        Resource::Memory => format!(
            "has had processes killed at its memory limit of {}",
            format_bytes(limit)
        ),
        Resource::Processes => format!("has reached its limit of {limit} processes and threads"),
        Resource::Files => format!("has reached its limit of {limit} open files"),
        Resource::Space(path) => {
            format!(
                "runs out of space in {path}, which holds {}",
                format_bytes(limit)
            )
        }
    }
}

/// Describes the measured use and the limit.
pub fn describe_gauge(gauge: &Gauge) -> String {
    let Gauge {
        used, limit, hits, ..
    } = *gauge;
    match &gauge.resource {
        Resource::Cpu => {
            format!(
                "CPU limit {}, throttled in {used} % of its busy periods",
                limit as f64 / ONE_CPU as f64
            )
        }
        Resource::Memory => format!(
            "memory {} of {}, {hits} killed",
            format_bytes(used),
            format_bytes(limit)
        ),
        Resource::Processes => format!("{used} of {limit} processes and threads, {hits} refused"),
        Resource::Files => format!("{used} of {limit} open files"),
        Resource::Space(path) => format!(
            "{} of {} in {path}",
            format_bytes(used),
            format_bytes(limit)
        ),
    }
}

pub(in crate::service) fn raise_limit(name: &str, gauge: &Gauge) -> Remedy {
    let doubled_or_at_least = |at_least: u64| gauge.limit.saturating_mul(2).max(at_least);
    let text = "relax the limit here and in the stack file; if the service reaches it again, look for a leak or a flood of requests";
    let update_step = |change| Step::update(name, text, [change]).needs_consent();

    let (what, step) = match &gauge.resource {
        // A limit above the node's number of CPUs would be rejected. So raise it to one CPU, or remove it with 0.
        Resource::Cpu => {
            let cpus = if gauge.limit < ONE_CPU { 1 } else { 0 };
            ("CPU time", update_step(ServiceChange::CpuLimit(cpus)))
        }
        Resource::Memory => (
            "memory",
            update_step(ServiceChange::MemoryLimit(
                (doubled_or_at_least(MIN_RAISED_BYTES) / MIB).cast_signed(),
            )),
        ),
        Resource::Processes => (
            "processes",
            update_step(ServiceChange::ProcessLimit(doubled_or_at_least(
                MIN_RAISED_PROCESSES,
            ))),
        ),
        Resource::Files => (
            "open files",
            update_step(ServiceChange::FileLimit(
                doubled_or_at_least(MIN_RAISED_OPEN_FILES).min(MAX_OPEN_FILES),
            )),
        ),
        Resource::Space(path) => {
            let mount = format!(
                "type=tmpfs,{},tmpfs-size={}",
                csv_field("target", path),
                doubled_or_at_least(MIN_RAISED_BYTES)
            );
            (
                "space",
                Step::update_by_hand(name, text, [UpdateOption::MountAdd.with(mount)]),
            )
        }
    };
    remedy!("service/relax-limit", Target::AnyManager, name, what).then([step])
}
