//! Remedies that several checks propose.

#[macro_use]
pub mod tables;

pub mod after_all_nodes;
pub mod app_address;
pub mod app_naming;
pub mod default_bridge;
pub mod fit;
pub mod forget_flows;
pub mod gateway_bridge;
pub mod host_entry;
pub mod host_mode;
pub mod init_flags;
pub mod join_token;
pub mod larger_subnet;
pub mod leave_swarm;
pub mod new_cluster;
pub mod nifi;
pub mod rejoin;
pub mod remove_network;
pub mod remove_node;
pub mod remove_service;
pub mod restart_policy;
pub mod restore_address;
pub mod retry_join;
pub mod roll_back;
pub mod state_files;
pub mod trade_offs;
pub mod unmanage;

/// The command that saves the state of a manager before a step that may lose it.
pub const BACKUP: &str = "swarm-doctor backup";

/// Wraps a command in a retry loop, for commands that Docker refuses for some seconds after the previous one.
pub(crate) fn with_retries(command: &str) -> String {
    format!("for _ in $(seq 45); do {command} && break; sleep 2; done")
}

/// A command substitution that takes a secret from the variables or labels of a service, so that no report has to print it.
/// `script` is for `sed -n`, on lines `NAME=value`.
pub fn spec_value(
    service: &swarm_facts::service::Service,
    of_labels: bool,
    script: &str,
) -> String {
    let list = if of_labels {
        "{{range $k, $v := .Spec.Labels}}{{$k}}={{println $v}}{{end}}"
    } else {
        "{{range .Spec.TaskTemplate.ContainerSpec.Env}}{{println .}}{{end}}"
    };
    let name = crate::shell_quote(&service.name);
    let script = crate::shell_quote(script);
    format!("$(docker service inspect -f '{list}' {name} | sed -n {script})")
}
