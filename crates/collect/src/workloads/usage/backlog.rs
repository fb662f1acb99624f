//! The queues of connections that a program has yet to accept. When one is full, the kernel drops each further SYN, and to a
//! client that looks like a broken network.

use crate::workloads::netns::Process;

/// How many connections a full queue has dropped since the task started.
pub(super) fn count_overflows(process: &Process) -> u64 {
    parse_counter(&process.table("net/netstat"), "ListenOverflows").unwrap_or_default()
}

/// Whether several connections are waiting at one socket now.
pub(super) fn is_queued(process: &Process) -> bool {
    ["net/tcp", "net/tcp6"].iter().any(|name| {
        process
            .table(name)
            .lines()
            .filter_map(parse_queue_length)
            .any(|count| count > 1)
    })
}

/// The table has a line of names, and below it a line of values.
fn parse_counter(table: &str, name: &str) -> Option<u64> {
    let mut lines = table.lines().filter(|line| line.starts_with("TcpExt:"));
    let column = lines.next()?.split(' ').position(|word| word == name)?;
    lines.next()?.split(' ').nth(column)?.parse().ok()
}

/// Returns how many connections wait at a listening socket. In its line of `/proc/net/tcp`, that is the second of two
/// hexadecimal queue lengths: 3 in `0: 00000000:0050 00000000:0000 0A 00000000:00000003`.
fn parse_queue_length(line: &str) -> Option<u64> {
    const LISTEN: &str = "0A";
    let [_, _, _, LISTEN, queues, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    u64::from_str_radix(queues.split_once(':')?.1, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn connections_that_are_not_accepted_are_counted() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = server.local_addr().unwrap();
        let _clients = [(); 3].map(|()| TcpStream::connect(addr).unwrap());
        let table = std::fs::read_to_string("/proc/thread-self/net/tcp").unwrap();
        let mut own = table
            .lines()
            .filter(|line| line.contains(&format!(":{:04X} ", addr.port())));
        assert_eq!(own.find_map(parse_queue_length), Some(3));
    }

    #[test]
    fn a_counter_is_found_below_its_name() {
        let table = "TcpExt: TW ListenOverflows\nTcpExt: 9 41\nIpExt: InOctets\nIpExt: 7\n";
        assert_eq!(parse_counter(table, "ListenOverflows"), Some(41));
    }
}
