//! Labels on the services and containers that a run creates. If the run is killed, the next one finds them by these labels.

use nix::unistd::getpid;
use std::collections::HashMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The ID of the run.
pub(super) const RUN: &str = swarm_facts::own_service::RUN_LABEL;
/// The Unix time after which the object is stale.
pub(super) const UNTIL: &str = "swarm-doctor.until";
/// The process of the run, as `BOOT PID START_TIME`.
pub(super) const OWNER: &str = "swarm-doctor.owner";
/// The ID of the task's container, on the container that this task has started.
pub(super) const PARENT: &str = "swarm-doctor.parent";

/// Labels as the engine lists them.
pub(super) type Labels = HashMap<String, String>;

pub(super) fn unix_time_after(time: Duration) -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .saturating_add(time)
        .as_secs()
}

/// Whether the run that created an object is over, because its time is up or its process has ended.
pub(super) fn is_stale(labels: &Labels) -> bool {
    let until: Option<u64> = labels.get(UNTIL).and_then(|until| until.parse().ok());
    let has_expired = until.is_none_or(|until| until < unix_time_after(Duration::ZERO));

    has_expired || labels.get(OWNER).is_some_and(|owner| has_ended(owner))
}

/// The value of [`OWNER`] for this process.
pub(super) fn owner_label() -> String {
    let pid = getpid().as_raw();
    format!(
        "{} {pid} {}",
        boot_and_pid_namespace(),
        process_start_time(pid).unwrap_or_default()
    )
}

fn has_ended(owner: &str) -> bool {
    let mut words = owner.split(' ');
    let (Some(boot), Some(pid), Some(start_time)) = (words.next(), words.next(), words.next())
    else {
        return false;
    };

    // A process on another host cannot be checked, so it counts as running.
    let is_on_this_host = boot == boot_and_pid_namespace();
    // The process has ended if its pid is gone, or was reused by a process with another start time.
    is_on_this_host
        && pid
            .parse()
            .is_ok_and(|pid| process_start_time(pid).as_deref() != Some(start_time))
}

/// A pid is unique only within one boot and one pid namespace.
fn boot_and_pid_namespace() -> String {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = std::fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    format!("{}/{}", boot.trim(), namespace.display())
}

/// The start of a process, in clock ticks since boot.
fn process_start_time(pid: i32) -> Option<String> {
    // `starttime` is field 22 in proc(5). Here the fields are counted from 0, after the pid and the `(name)`.
    const START_TIME_FIELD: usize = 19;

    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, fields_after_name) = stat.rsplit_once(") ")?;
    fields_after_name
        .split(' ')
        .nth(START_TIME_FIELD)
        .map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(owner: &str, until: u64) -> Labels {
        [
            (OWNER.to_owned(), owner.to_owned()),
            (UNTIL.to_owned(), until.to_string()),
        ]
        .into()
    }

    #[test]
    fn what_belongs_to_a_run_that_goes_on_is_not_stale() {
        let later = unix_time_after(Duration::from_secs(60));
        assert!(!is_stale(&labels(&owner_label(), later)));
        assert!(!is_stale(&labels("another/pid:[1] 7 100", later)));
        assert!(is_stale(&labels(&owner_label(), 1)));
        assert!(is_stale(&labels(
            &format!("{} 1 0", boot_and_pid_namespace()),
            later
        )));
        assert!(is_stale(&Labels::new()));
    }
}
