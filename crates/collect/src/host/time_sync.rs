//! Whether the clock is synchronised, and the running time service.

use crate::engine::namespaces::Scope;
use crate::{Artifact, Session, io_gap};
use std::fs;
use std::io;
use swarm_facts::host::Clock;
use swarm_facts::{GapReason, artifact};

/// Time services, by process name, which the kernel truncates to 15 characters.
const SERVICES: [(&str, &str); 6] = [
    ("chronyd", "chronyd"),
    ("ntpd", "ntpd"),
    ("ntp-daemon", "ntpd-rs"),
    ("openntpd", "openntpd"),
    ("systemd-timesyn", "systemd-timesyncd"),
    ("phc2sys", "phc2sys"),
];

pub(crate) async fn collect_clock(session: &Session) -> Vec<Artifact> {
    session
        .collect_in::<artifact::Clock>(Scope::Kernel, "adjtimex(2)", || {
            let timex = read_kernel_clock().map_err(|error| io_gap(&error, "adjtimex"))?;
            let synchronised = timex.status & libc::STA_UNSYNC == 0;
            Ok(Clock {
                synchronised,
                max_error_us: timex.maxerror,
                service: find_time_service()?,
            })
        })
        .await
}

#[expect(unsafe_code, reason = "neither std nor nix has adjtimex")]
fn read_kernel_clock() -> io::Result<libc::timex> {
    // SAFETY: `timex` is a struct of integers, all of which may be zero.
    let mut timex: libc::timex = unsafe { std::mem::zeroed() };
    // SAFETY: `timex` lives through the call, and `modes` of zero asks the kernel to write to it and set nothing.
    match unsafe { libc::adjtimex(&raw mut timex) } {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(timex),
    }
}

fn find_time_service() -> Result<Option<String>, GapReason> {
    let processes = fs::read_dir("/proc").map_err(|error| io_gap(&error, "list /proc"))?;
    let names = processes
        .flatten()
        .filter(is_process)
        .filter_map(|entry| fs::read_to_string(entry.path().join("comm")).ok());
    Ok(service_among(names).map(str::to_owned))
}

fn is_process(entry: &fs::DirEntry) -> bool {
    entry
        .file_name()
        .as_encoded_bytes()
        .iter()
        .all(u8::is_ascii_digit)
}

/// Finds a time service among process names. Of several, the first by name is chosen, so that the order of processes does not matter.
fn service_among(names: impl Iterator<Item = String>) -> Option<&'static str> {
    names
        .filter_map(|name| SERVICES.iter().find(|(comm, _)| *comm == name.trim_end()))
        .map(|(_, full)| *full)
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_tells_of_its_clock() {
        let timex = read_kernel_clock().unwrap();
        assert!(
            (0..=16_000_000).contains(&timex.maxerror),
            "{}",
            timex.maxerror
        );
        // A maximum error of 16 s means that the clock was never synchronised.
        assert!(timex.maxerror < 16_000_000 || timex.status & libc::STA_UNSYNC != 0);
    }

    #[test]
    fn a_time_service_is_known_by_the_name_of_its_process() {
        let among = |names: &[&str]| service_among(names.iter().map(|name| format!("{name}\n")));
        assert_eq!(
            among(&["systemd", "systemd-timesyn", "sshd"]),
            Some("systemd-timesyncd")
        );
        assert_eq!(among(&["ntpd", "chronyd"]), Some("chronyd"));
        assert_eq!(among(&["systemd", "chronyd-helper"]), None);
        assert!(find_time_service().is_ok());
    }
}
