//! Kernel settings and memory, from `/proc`.

use crate::engine::namespaces::Scope;
use crate::{Artifact, Session, io_gap};
use std::fs;
use std::io::ErrorKind;
use swarm_facts::host::{Memory, Sysctls};
use swarm_facts::{GapReason, artifact};

/// The kernel settings that a swarm depends on.
const SYSCTLS: [&str; 24] = [
    "fs.inotify.max_user_instances",
    "fs.inotify.max_user_watches",
    "kernel.pid_max",
    "net.bridge.bridge-nf-call-ip6tables",
    "net.bridge.bridge-nf-call-iptables",
    "net.core.somaxconn",
    "net.ipv4.conf.all.rp_filter",
    "net.ipv4.conf.default.rp_filter",
    "net.ipv4.ip_forward",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_nonlocal_bind",
    "net.ipv4.neigh.default.gc_thresh1",
    "net.ipv4.neigh.default.gc_thresh2",
    "net.ipv4.neigh.default.gc_thresh3",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.vs.conn_reuse_mode",
    "net.ipv4.vs.conntrack",
    "net.ipv4.vs.expire_nodest_conn",
    "net.ipv6.conf.all.disable_ipv6",
    "net.ipv6.conf.all.forwarding",
    "net.netfilter.nf_conntrack_count",
    "net.netfilter.nf_conntrack_max",
    "vm.max_map_count",
];

pub(crate) async fn collect_sysctls(session: &Session) -> Vec<Artifact> {
    session
        .collect_from_network::<artifact::Sysctls>("/proc/sys", read_sysctls)
        .await
}

fn add_interface_settings(sysctls: &mut Sysctls) {
    let Ok(devices) = fs::read_dir("/proc/sys/net/ipv4/conf") else {
        return;
    };
    for device in devices.flatten() {
        let Ok(name) = device.file_name().into_string() else {
            continue;
        };
        let is_container_link = name.starts_with("veth");
        // Dots separate the parts of a sysctl's key, so a name such as `eth0.100` would make the key ambiguous.
        if is_container_link || name.contains('.') {
            continue;
        }

        for setting in ["forwarding", "rp_filter", "arp_ignore"] {
            if let Ok(value) = fs::read_to_string(device.path().join(setting)) {
                sysctls.0.insert(
                    format!("net.ipv4.conf.{name}.{setting}"),
                    value.trim_end().to_owned(),
                );
            }
        }
    }
}

/// The settings that exist; a setting of a missing kernel module has no file.
fn read_sysctls() -> Result<Sysctls, GapReason> {
    let mut sysctls = Sysctls::default();
    for key in SYSCTLS {
        let path = format!("/proc/sys/{}", key.replace('.', "/"));
        match fs::read_to_string(&path) {
            Ok(value) => {
                sysctls
                    .0
                    .insert(key.to_owned(), value.trim_end().to_owned());
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(io_gap(&error, &format!("read {path}"))),
        }
    }
    add_interface_settings(&mut sysctls);

    if sysctls.0.is_empty() {
        return Err(GapReason::Unreachable {
            what: "/proc/sys is empty".into(),
        });
    }
    Ok(sysctls)
}

pub(crate) async fn collect_memory(session: &Session) -> Vec<Artifact> {
    session
        .collect_in::<artifact::Memory>(Scope::Kernel, "/proc/meminfo", || {
            let text = fs::read_to_string("/proc/meminfo")
                .map_err(|error| io_gap(&error, "read /proc/meminfo"))?;
            parse_meminfo(&text)
        })
        .await
}

fn parse_meminfo(text: &str) -> Result<Memory, GapReason> {
    Ok(Memory {
        total_bytes: parse_bytes(text, "MemTotal")?,
        available_bytes: parse_bytes(text, "MemAvailable")?,
    })
}

fn parse_bytes(text: &str, key: &str) -> Result<u64, GapReason> {
    let number = text.lines().find_map(|line| {
        line.strip_prefix(key)?
            .strip_prefix(':')?
            .strip_suffix(" kB")
    });
    let kilobytes: Option<u64> = number.and_then(|number| number.trim().parse().ok());
    kilobytes
        .map(|number| number * 1024)
        .ok_or_else(|| GapReason::Malformed {
            line: 0,
            what: format!("no {key}"),
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_as_the_kernel_has_them() {
        let sysctls = read_sysctls().unwrap();
        let forward = fs::read_to_string("/proc/sys/net/ipv4/ip_forward").unwrap();
        assert_eq!(sysctls.value("net.ipv4.ip_forward"), Some(forward.trim()));
        assert_eq!(
            sysctls.value("vm.max_map_count").is_some(),
            fs::exists("/proc/sys/vm/max_map_count").unwrap()
        );
        assert!(sysctls.0.values().all(|value| !value.ends_with('\n')));
    }

    #[test]
    fn the_names_are_in_order_and_each_once() {
        assert!(SYSCTLS.is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn memory_is_counted_in_bytes() {
        let text = "MemTotal:       16384 kB\nMemFree:            1 kB\nMemAvailable:    8192 kB\n";
        assert_eq!(
            parse_meminfo(text),
            Ok(Memory {
                total_bytes: 16_777_216,
                available_bytes: 8_388_608
            })
        );
        assert!(parse_meminfo("MemTotal: 1 kB\n").is_err());
        assert!(
            parse_meminfo(&fs::read_to_string("/proc/meminfo").unwrap())
                .unwrap()
                .total_bytes
                > 0
        );
    }
}
