//! A limit that a task has reached, and how to raise it.

use super::{Hypothesis, Symptom};
use swarm_catalogue::quote::field;
use swarm_facts::usage::{Gauge, Resource, Usage};
use swarm_model::phrase::bytes;
use swarm_model::tasks::usage::{blocking_gauge, usage_of};
use swarm_model::{CheckContext, Remedy, ServiceChange, Step, Target, shell_quote};

/// A stopped process or a limit that fits the symptom, or the error of the C library that the program logs.
pub(super) fn lead(
    name: &str,
    symptom: Symptom,
    error: Option<&str>,
    ctx: &CheckContext<'_>,
) -> Option<Hypothesis> {
    if let Some((node, usage)) = usage_of(name, ctx)
        .find(|(_, usage)| symptom == Symptom::Delay && !usage.stopped.is_empty())
    {
        let pids = usage
            .stopped
            .iter()
            .map(u32::to_string)
            .collect::<Vec<_>>()
            .join(" ");
        let remedy = remedy!("service/unpause", node, name).running([format!("kill -CONT {pids}")]);
        return Some(Hypothesis::reason(
            format!(" because a signal has stopped processes of {name} on {node}"),
            remedy,
        ));
    }
    let logs = |words: &str| error.is_some_and(|error| error.to_ascii_lowercase().contains(words));
    let fits = |gauge: &&Gauge| match gauge.resource {
        Resource::Cpu => symptom == Symptom::Delay && gauge.was_reached(),
        Resource::Files => gauge.is_reached() || logs("too many open files"),
        // A program removes the file that did not fit. Each container has 64 MiB of /dev/shm, so that alone says nothing.
        Resource::Space(ref path) => {
            gauge.is_reached()
                || logs("no space left")
                    && (gauge.limit < 64 << 20 || logs(path) || logs("shared memory"))
        }
        // These counters have no time, so an error about something else comes first.
        Resource::Memory => {
            gauge.was_reached()
                && (error.is_none() || logs("kill") || logs("signal 9") || logs("memory"))
        }
        Resource::Processes => {
            gauge.was_reached()
                && (error.is_none()
                    || logs("thread")
                    || logs("fork")
                    || logs("temporarily unavailable"))
        }
    };
    let gauge = usage_of(name, ctx)
        .flat_map(|(_, usage)| &usage.gauges)
        .filter(fits)
        .min_by_key(|gauge| (!gauge.is_reached(), gauge.limit))?;
    let mut lead = Hypothesis::reason(
        format!(" because {name} {}", state(gauge)),
        raise(name, gauge),
    );
    if !gauge.was_reached() {
        lead.remedy = lead.remedy.on_claim();
    }
    let is_idle = |usage: &Usage| {
        usage
            .gauges
            .iter()
            .any(|own| own.resource == Resource::Cpu && own.hits == 0 && own.used < 25)
    };
    if gauge.resource == Resource::Cpu && usage_of(name, ctx).any(|(_, usage)| is_idle(usage)) {
        lead.clause +=
            " in one task while another is idle, so its clients do not spread their requests";
    }
    Some(lead)
}

/// A limit that has killed the program, or that leaves it too little CPU time to start.
pub fn blocking_limit(name: &str, ctx: &CheckContext<'_>) -> Option<Hypothesis> {
    let gauge = blocking_gauge(name, ctx)?;
    Some(Hypothesis::reason(
        format!(" because {name} {}", state(gauge)),
        raise(name, gauge),
    ))
}

/// As it follows the name of the service.
pub(in crate::service) fn state(gauge: &Gauge) -> String {
    let limit = gauge.limit;
    match &gauge.resource {
        Resource::Cpu => format!("is throttled at its CPU limit of {}", limit as f64 / 1000.0),
        Resource::Memory => format!(
            "has had processes killed at its memory limit of {}",
            bytes(limit)
        ),
        Resource::Processes => format!("has reached its limit of {limit} processes and threads"),
        Resource::Files => format!("has reached its limit of {limit} open files"),
        Resource::Space(path) => {
            format!("runs out of space in {path}, which holds {}", bytes(limit))
        }
    }
}

/// The measurement.
pub fn describe(gauge: &Gauge) -> String {
    let Gauge {
        used, limit, hits, ..
    } = *gauge;
    match &gauge.resource {
        Resource::Cpu => {
            format!(
                "CPU limit {}, throttled in {used} % of its busy periods",
                limit as f64 / 1000.0
            )
        }
        Resource::Memory => format!("memory {} of {}, {hits} killed", bytes(used), bytes(limit)),
        Resource::Processes => format!("{used} of {limit} processes and threads, {hits} refused"),
        Resource::Files => format!("{used} of {limit} open files"),
        Resource::Space(path) => format!("{} of {} in {path}", bytes(used), bytes(limit)),
    }
}

pub(in crate::service) fn raise(name: &str, gauge: &Gauge) -> Remedy {
    let doubled = |at_least: u64| gauge.limit.saturating_mul(2).max(at_least);
    let text = "relax the limit here and in the stack file; if the service reaches it again, look for a leak or a flood of requests";
    let set = |change| Step::update(name, text, [change]).by_hand();
    let (what, step) = match &gauge.resource {
        // A limit above the number of CPUs of the node would be rejected.
        Resource::Cpu => (
            "CPU time",
            set(ServiceChange::CpuLimit(u8::from(gauge.limit < 1000))),
        ),
        Resource::Memory => (
            "memory",
            set(ServiceChange::MemoryLimit(
                (doubled(256 << 20) >> 20).cast_signed(),
            )),
        ),
        Resource::Processes => ("processes", set(ServiceChange::ProcessLimit(doubled(256)))),
        Resource::Files => (
            "open files",
            set(ServiceChange::FileLimit(doubled(8192).min(1 << 20))),
        ),
        Resource::Space(path) => {
            let mount = format!(
                "type=tmpfs,{},tmpfs-size={}",
                field("target", path),
                doubled(256 << 20)
            );
            (
                "space",
                Step::update_by_hand(name, text, format!("--mount-add {}", shell_quote(&mount))),
            )
        }
    };
    remedy!("service/relax-limit", Target::AnyManager, name, what).then([step])
}
