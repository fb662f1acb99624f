//! How long a program may take from the start of its task until it accepts connections.

use crate::paths::listening::ListenerMismatch;
use crate::paths::usual_port;
use swarm_catalogue::programs::{PROGRAMS, contains_word};
use swarm_facts::SignedDuration;
use swarm_facts::connection::REDIS_PORT;
use swarm_facts::service::base_name;

/// How long swarm takes to point names, VIPs and published ports at a new task.
pub const SET_UP_TIME: SignedDuration = SignedDuration::from_secs(8);

const START_TIME: SignedDuration = SignedDuration::from_mins(1);
/// The exception for the programs that the catalogue lists as slow, such as NiFi.
const SLOW_START_TIME: SignedDuration = SignedDuration::from_mins(10);

/// How long the program in an image may take to open its port.
pub fn start_time(image: &str) -> SignedDuration {
    if contains_word(&PROGRAMS.slow, base_name(image)) {
        SLOW_START_TIME
    } else {
        START_TIME
    }
}

/// How long a task may refuse connections at a port. `mismatch` is what its sockets show, if they are known.
///
/// A program that already listens on another port or address has started, and gets little time. The exception is a well-known
/// program that may open its ports one after the other.
pub fn time_to_open(image: &str, port: u16, mismatch: Option<&ListenerMismatch>) -> SignedDuration {
    match mismatch {
        None | Some(ListenerMismatch::Silent) => start_time(image),
        Some(ListenerMismatch::OtherPorts(_)) if may_open_later(image, port) => start_time(image),
        Some(ListenerMismatch::OtherPorts(_) | ListenerMismatch::Elsewhere(_)) => SET_UP_TIME,
    }
}

fn may_open_later(image: &str, port: u16) -> bool {
    // Redis opens all its ports at once.
    if port == REDIS_PORT {
        return false;
    }

    let is_slow_program = start_time(image) > START_TIME;
    match usual_port(image) {
        Some(usual) => usual == port,
        None => is_slow_program,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_program_that_may_still_open_the_port_gets_time() {
        let other_port = ListenerMismatch::OtherPorts(vec![25672]);
        for (image, port, mismatch, seconds) in [
            ("shop/api", 80, None, 60),
            ("shop/api", 80, Some(&other_port), 8),
            ("rabbitmq:4", 5672, Some(&other_port), 60),
            ("elasticsearch:9", 9201, Some(&other_port), 8),
            ("apache/nifi:2.3.0", 8443, Some(&other_port), 600),
        ] {
            assert_eq!(
                time_to_open(image, port, mismatch).as_secs(),
                seconds,
                "{image}"
            );
        }
    }
}
