//! Error lines of dockerd that need no separate finding: those of healthy engines, and those that another check
//! judges.

use crate::model::missing_image::is_missing_image;
use facts::log::{Line, has_part};

/// What is known about an error line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Known {
    /// Healthy engines write it while services, tasks and networks change.
    Routine,
    /// The engine refused a request, and its client has the reason.
    Refusal,
    /// This check reads it: where the check is silent, the line has no consequence any more.
    JudgedBy(&'static str),
    /// Written a few times, it has no consequence; repeated over a minute, it has.
    RoutineUnlessRepeated,
}

use Known::{JudgedBy, Refusal, Routine, RoutineUnlessRepeated};

/// Parts of the message or of its `error` field, all of which have to occur.
#[rustfmt::skip]
const KNOWN: &[(&[&str], Known)] = &[
    // Kernels without a sysctl, containers without write access to sysfs: the engine goes on without them.
    (&["error reading the kernel parameter"], Routine),
    (&["error setting the kernel parameter"], Routine),
    (&["enabling default vlan on bridge"], Routine),
    (&["set bridge default vlan failed"], Routine),
    (&["reexec to set bridge default vlan failed"], Routine),
    (&["AppArmor enabled on system but the docker-default profile could not be loaded"], Routine),
    // Races of removal: the endpoint, network or rule is gone already.
    (&["Inconsistent driver and libnetwork state for endpoint"], Routine),
    (&["Error on iptables delete"], Routine),
    (&["Failed to delete interface"], Routine),
    (&["failed removing service binding"], Routine),
    (&["failed adding service binding", "not found"], RoutineUnlessRepeated),
    (&["failed to get network during CreateEndpoint", "not found"], Routine),
    (&["failed removing container name resolution"], Routine),
    (&["failed disabling service binding"], Routine),
    (&["Failed to delete real server"], Routine),
    (&["Failed to delete service for vip"], Routine),
    (&["Failed to set LB weight of real server"], Routine),
    (&["Failed to delete firewall mark rule"], Routine),
    // The helper that writes these rules finds the load balancer removed. dockerd logs a line of its own if it had to add a rule
    // (libnetwork `service_linux.go` up to engine 20.10).
    (&["setting into container net ns", "/netns/lb_"], Routine),
    (&["failed get network namespace", "/netns/lb_"], Routine),
    (&["Failed to delete ingress"], Routine),
    (&["remove failed", "has active endpoints"], RoutineUnlessRepeated),
    (&["remove failed", "not found"], Routine),
    (&["remove task failed"], RoutineUnlessRepeated),
    // A task arrives before the load balancer of its network has an interface, which adds all tasks once it has.
    (&["Failed find interface name for endpoint", "to create LB alias"], RoutineUnlessRepeated),
    (&["failed to deactivate service binding for container"], Routine),
    (&["No endpoints in sandbox while trying to remove endpoint"], Routine),
    (&["Failed leaving network", "from the agent cluster"], Routine),
    (&["Could not delete endpoint state for endpoint"], RoutineUnlessRepeated),
    (&["remove failed", "unknown network"], Routine),
    (&["fatal task error", "unknown network"], Routine),
    (&["fatal task error", "No such container"], Routine),
    (&["Failed to allocate network resources for node", "could not find network allocator state"], Routine),
    (&["Failed to find network", "on node"], Routine),
    (&["error deallocating attachment for network"], Routine),
    (&["error reallocating node", "cannot be found"], Routine),
    (&["Failed add IP alias"], Routine),
    (&["Failed to remove IP alias"], Routine),
    // A backend arrives for a network whose load balancer is not there yet, or was removed (libnetwork `service_linux.go`).
    (&["addLBBackend "], RoutineUnlessRepeated),
    (&["failed adding container name resolution"], RoutineUnlessRepeated),
    // The containerd image store looks for signatures at each pull, load and tag; only an image with an index can have one.
    (&["failed to validate image signature", "expected image index descriptor"], Routine),
    (&["set up rule failed", " -D "], Routine),
    (&["failed to remove node", "dispatcher is stopped"], Routine),
    // Each orchestrator of a new leader deletes the tasks of removed services (swarmkit `orchestrator/taskinit/init.go`).
    (&["failed to delete task", "object does not exist"], Routine),
    // At each start the overlay driver skips the files that removed namespaces left (libnetwork `populateVNITbl`).
    (&["during vni population", "invalid argument"], Routine),
    (&["during vni population", "no such file or directory"], Routine),
    // The listener for OOM events of a container that has ended (containerd `pkg/oom/v1/v1.go`).
    (&["cgroups: epoll wait"], Routine),
    // A service is removed, or a task ends, before an update comes to it (swarmkit `manager/orchestrator/update/updater.go`).
    (&["update failed", "service was deleted"], Routine),
    (&["update failed", "was already shut down when reached by updater"], Routine),
    (&["update failed", "not found while trying to shut it down"], Routine),
    (&["failed deregistering node after heartbeat expiration", "could not find node"], Routine),
    (&["Failed allocation for service", "could not find local network state"], Routine),
    (&["Unexpected update table event"], Routine),
    (&["Failed to get service ", "could not find service"], Routine),
    (&["task allocation failure: ", "has pending allocations"], RoutineUnlessRepeated),
    (&["could not find an available IP"], JudgedBy("network/addresses-exhausted")),
    (&["unexpected HTTP error handling", "<nil>"], Routine),
    // A request that was refused: its client has the reason.
    (&["Error initializing swarm: "], Refusal),
    (&["Error joining swarm: "], Refusal),
    (&["Error inspecting swarm: "], Refusal),
    (&["Error configuring swarm: "], Refusal),
    (&["Error unlocking swarm: "], Refusal),
    (&["Error retrieving swarm unlock key: "], Refusal),
    (&["Error getting services: "], Refusal),
    (&["Error creating service "], Refusal),
    (&["Error updating service "], Refusal),
    (&["Error removing service "], Refusal),
    (&["Error getting nodes: "], Refusal),
    (&["Error updating node "], Refusal),
    (&["Error removing node "], Refusal),
    (&["Error getting tasks: "], Refusal),
    // A client asked for an object that does not exist.
    (&["Error getting ", "not found"], Routine),
    // The subnet of a network that is being removed is given to a new one.
    (&["Pool overlaps with other one"], RoutineUnlessRepeated),
    // The cluster object exists already whenever a manager starts again.
    (&["error creating cluster object", "name conflicts with an existing object"], Routine),
    // firewalld logs each rule and chain that dockerd removes to be sure that there is none.
    (&["COMMAND_FAILED: ", "does a matching rule exist"], Routine),
    (&["COMMAND_FAILED: ", " -F ", "No chain/target/match"], Routine),
    (&["COMMAND_FAILED: ", " -X ", "No chain/target/match"], Routine),
    // The end of a session, of a stream or of a process.
    (&["context canceled"], Routine),
    (&["agent: exiting"], Routine),
    (&["agent: closing session failed"], Routine),
    (&["logs call failed"], Routine),
    (&["stream copy error"], Routine),
    (&["copy stream failed"], Routine),
    (&["attach: std"], Routine),
    (&["copy shim log"], Routine),
    (&["Error streaming logs"], Routine),
    (&["error streaming logs"], Routine),
    (&["Error running exec"], Routine),
    (&["Error setting up exec command"], Routine),
    (&["cleanup", "failed to delete container from containerd: no such container"], Routine),
    (&["failed to cleanup exec"], Routine),
    (&["Could not send KILL signal", "process already finished"], Routine),
    (&["Error sending stop", "permission denied"], JudgedBy("engine/stop-signal-denied")),
    (&["error killing container", "permission denied"], JudgedBy("engine/stop-signal-denied")),
    (&["Error sending stop"], Routine),
    (&["Container failed to exit within"], Routine),
    (&["Container", "failed to exit within"], Routine),
    (&["Error waiting for container"], Routine),
    (&["failed to shut down cluster node"], Routine),
    (&["Force shutdown"], Routine),
    (&["shutting down container"], Routine),
    (&["Handler for "], Refusal),
    (&["Not continuing with push after error"], Routine),
    (&["Not continuing with pull after error"], Routine),
    (&["Attempting next endpoint for pull after error"], Routine),
    (&["Health check for container"], Routine),
    (&["health check", "failed"], Routine),
    (&["node: ", " is unknown to memberlist"], Routine),
    (&["[resolver] error writing resolver resp"], Routine),
    (&["fatal task error", "task: non-zero exit"], RoutineUnlessRepeated),
    (&["fatal task error", "unhealthy container"], JudgedBy("service/crash-loop")),
    // A raft member without its peers logs these while an election runs.
    (&["failed to update raft address"], RoutineUnlessRepeated),
    (&["error while becoming leader"], RoutineUnlessRepeated),
    (&["Failed to join network", "into agent cluster"], RoutineUnlessRepeated),
    // Judged elsewhere.
    (&["pulling image failed"], JudgedBy("service/image-unavailable")),
    (&["No such image"], JudgedBy("service/image-unavailable")),
    (&["agent: session failed"], JudgedBy("swarm/session-failed")),
    (&["session message handler failed"], JudgedBy("swarm/join-stalled")),
    (&["node configure failed"], JudgedBy("network/ingress-missing")),
    (&["Failed creating ingress network"], JudgedBy("network/ingress-missing")),
    (&["Failed getting ingress network"], JudgedBy("network/ingress-missing")),
    (&["ingress sandbox"], JudgedBy("network/ingress-missing")),
    (&["rror in agentInit"], JudgedBy("network/port-taken")),
    (&["cluster exited with error"], JudgedBy("swarm/join-failed")),
    (&["failed to retrieve remote root CA certificate"], JudgedBy("swarm/join-failed")),
    (&["failed to request and save new certificate"], JudgedBy("swarm/join-failed")),
    (&["failed to sign CSR", "certificate signing request"], JudgedBy("swarm/external-ca-failing")),
    (&["[resolver] failed to query external DNS server"], JudgedBy("dns/upstream-unreachable")),
    (&["ore than ", " concurrent queries"], JudgedBy("dns/upstream-unreachable")),
    (&["Reprogramming on L3 miss failed"], JudgedBy("network/fdb-stale")),
    (&["could not resolve peer \""], JudgedBy("network/fdb-stale")),
    (&["It is possible that ipvs is not enabled in your kernel"], JudgedBy("host/ipvs-missing")),
    (&["swarm component could not be started"], JudgedBy("swarm/state-damaged")),
    (&["Error in joining gossip cluster"], JudgedBy("network/gossip-join-failed")),
    (&["Failed to join memberlist"], JudgedBy("network/gossip-join-failed")),
    (&["failed to send node join on retry"], JudgedBy("network/gossip-join-failed")),
    (&["memberlist: "], JudgedBy("network/gossip-port-blocked")),
    (&["Bulk sync to node"], JudgedBy("network/gossip-sync-unanswered")),
    (&["periodic bulk sync failure"], JudgedBy("network/gossip-port-blocked")),
    (&["Failed to send gossip to"], JudgedBy("network/gossip-port-blocked")),
    (&["Error in responding to bulk sync"], JudgedBy("network/gossip-port-blocked")),
    (&["Error bulk syncing while joining network"], JudgedBy("network/gossip-port-blocked")),
    (&["Failed to log msg "], JudgedBy("service/log-driver-failing")),
    (&["Error writing log message"], JudgedBy("service/log-driver-failing")),
    (&["heartbeat to manager"], JudgedBy("swarm/session-unstable")),
    (&["Could not get ipvs family information"], JudgedBy("host/ipvs-missing")),
    (&["ipvs handle"], JudgedBy("host/ipvs-missing")),
    (&["/proc/sys/net/ipv4/vs/"], JudgedBy("host/ipvs-missing")),
    (&["Failed Adding "], JudgedBy("network/esp-blocked")),
    (&["too many open files"], JudgedBy("engine/file-limit-reached")),
    (&["containerd.sock"], JudgedBy("engine/containerd-unresponsive")),
    (&["no space left on device"], JudgedBy("host/disk-full")),
    (&["failed to renew the certificate"], JudgedBy("swarm/certificate-overdue")),
    (&["sending message to an unrecognized member ID"], Routine),
    (&["raft: member was removed from the cluster"], JudgedBy("swarm/removed-from-swarm")),
    (&["could not resolve address"], JudgedBy("swarm/manager-unreachable")),
    (&["Could not parse VIP address"], Routine),
];

/// What commands, lists of tasks and the logs of hosts show, and the check that judges its cause.
const SHOWN: &[(&str, &str)] = &[
    ("no suitable node", "service/unschedulable"),
    ("The swarm does not have a leader", "swarm/lost-quorum"),
    ("Swarm is encrypted and needs to be unlocked", "swarm/autolock-locked"),
    ("This node is not a swarm manager", "swarm/not-a-manager"),
    ("Timeout was reached before node joined", "swarm/join-failed"),
    ("A valid join token is necessary", "swarm/join-failed"),
    ("remote CA does not match fingerprint", "swarm/join-failed"),
    ("task: non-zero exit", "service/crash-loop"),
    ("unhealthy container", "service/crash-loop"),
    ("No such image", "service/image-unavailable"),
    ("failed to resolve reference ", "service/image-unavailable"),
    ("not manually attachable", "network/not-attachable"),
    ("is already part of a swarm", "swarm/already-a-member"),
    ("update out of sequence", "service/update-conflict"),
    ("Pool overlaps with other one", "network/address-pool-conflict"),
    ("secret not found: ", "stack/external-missing"),
    ("config not found: ", "stack/external-missing"),
    ("is declared as external, but", "stack/external-missing"),
    ("attaching to network failed", "network/attachment-timeout"),
    ("prospective new cluster member", "swarm/join-failed"),
    ("code = DeadlineExceeded desc = context deadline exceeded", "swarm/lost-quorum"),
    ("code = Unknown desc = context deadline exceeded", "swarm/lost-quorum"),
    ("error: port is missing", "service/traefik-route"),
    ("Could not find network named", "service/traefik-route"),
    ("is too old. Minimum supported API version is", "engine/api-version-too-old"),
    ("master not discovered", "apps/cluster-not-formed"),
    ("ReplicaSetNoPrimary", "apps/cluster-not-formed"),
    ("CLUSTERDOWN", "apps/cluster-not-formed"),
    ("Additional property ", "stack/malformed"),
    ("must be a integer", "stack/malformed"),
    ("must be a string", "stack/malformed"),
    ("must be a list", "stack/malformed"),
    ("must be a mapping", "stack/malformed"),
    ("Ignoring unsupported options", "stack/option-ignored"),
    ("update paused due to failure", "service/update-paused"),
    ("incomplete log stream", "swarm/node-down"),
    ("Cannot connect to the Docker daemon", "engine/unreachable"),
    ("failed to connect to the docker API at", "engine/unreachable"),
    ("permission denied while trying to connect to the ", "engine/unreachable"),
    ("received message larger than max", "swarm/message-too-large"),
    ("conflicts with existing route", "network/subnet-overlap"),
    ("Failed to create a new service for vip", "host/ipvs-missing"),
    ("Failed to create real server", "network/ipvs-backend-stale"),
    ("Failed to add ingress", "host/ingress-rules-missing"),
    ("no destination available", "service/replicas-missing"),
    ("could not add neighbor entry", "network/fdb-stale"),
    ("vxlan: Cannot bind port", "network/port-taken"),
    ("with own address as source address", "network/duplicate-mac"),
    ("Failed to allocate and map port", "service/port-shadows-program"),
    ("IPv4 forwarding is disabled", "host/ip-forward-off"),
    ("trying to send message larger than max", "swarm/message-too-large"),
    ("killed by the OOM killer", "host/out-of-memory"),
    ("System clock wrong by", "host/clock-not-synchronised"),
    ("addrConn.createTransport failed to connect", "swarm/session-failed"),
];

/// Parts of lines of level warning that report a failure, not a fallback.
const FAILURES: &[&str] = &["failed to create proxy for port", "no buffer space available"];

/// Whether a warning reports a failure.
pub(super) fn is_failure(message: &str, error: &str) -> bool {
    FAILURES.iter().any(|part| has_part(message, part) || has_part(error, part))
}

/// What is known about a line of dockerd, whatever else is known about its node.
pub fn known_line(line: &Line) -> Option<Known> {
    let shown = || {
        SHOWN
            .iter()
            .find(|(part, _)| line.message.contains(part) || line.error().contains(part))
            .map(|(_, check)| JudgedBy(check))
    };
    known(&line.message, line.error()).filter(|known| *known != Refusal).or_else(shown)
}

/// What is known about an error line with this message and `error` field.
pub(super) fn known(message: &str, error: &str) -> Option<Known> {
    let holds = |part: &&str| has_part(message, part) || has_part(error, part);
    let of_image = || {
        (message == "fatal task error" && is_missing_image(error))
            .then_some(JudgedBy("service/image-unavailable"))
    };
    KNOWN.iter().find(|(parts, _)| parts.iter().all(holds)).map(|(_, known)| *known).or_else(of_image)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_that_judge_lines_exist() {
        let ids: Vec<&str> = crate::built_in().map(|check| check.meta.id.as_ref()).collect();
        let judged = KNOWN.iter().filter_map(|(_, known)| match known {
            JudgedBy(check) => Some(check),
            _ => None,
        });
        for check in judged.chain(SHOWN.iter().map(|(_, check)| check)) {
            assert!(ids.contains(check), "{check} judges lines and does not exist");
        }
    }

    #[test]
    fn a_load_balancer_that_is_removed_before_its_rules_is_routine() {
        let message =
            "setting into container net ns /var/run/docker/netns/lb_5pzdn7ky5 failed, invalid argument";
        assert_eq!(known(message, ""), Some(Routine));
    }

    #[test]
    fn failures_that_no_check_reads_are_not_known() {
        for (message, error) in [
            ("fatal task error", "network q2vdtc7m0q9yx3rkbs2h6nn1f exists"),
            ("setting into container net ns /var/run/docker/netns/ingress_sbox failed, invalid argument", ""),
            ("Unable to find load balancing endpoint for network q2vdtc7m0q9yx3rkbs2h6nn1f", ""),
            ("failed to create proxy for port 8080: listen tcp :8080: bind: address already in use", ""),
            ("Peer add operation failed", "could not add neighbor entry: no buffer space available"),
            ("set up rule failed, [-t mangle -A PREROUTING -p tcp --dport 8080 -j MARK --set-mark 258]", ""),
        ] {
            assert_eq!(known(message, error), None, "{message}");
        }
    }
}
