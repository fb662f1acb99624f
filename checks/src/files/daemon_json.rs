//! Checks options of a daemon.json that dockerd accepts, and that a run on a node would judge by their effect.

use super::{File, quote, subject};
use crate::engine::api_exposed;
use crate::host::iptables_disabled;
use serde_json::Value;
use swarm_facts::host_name::is_loopback;
use swarm_model::{Evidence, Findings};

/// Another check reports a file that is not JSON.
pub fn check_daemon_json(file: &File) -> Vec<Findings<'static>> {
    match serde_json::from_str(&file.0) {
        Ok(config) => vec![check_iptables(&config, file), check_api(&config, file)],
        Err(_) => Vec::new(),
    }
}

fn check_iptables(config: &Value, file: &File) -> Findings<'static> {
    let mut out = Findings::new(&iptables_disabled::CHECK.meta);
    if config["iptables"] == false {
        let summary = "with iptables disabled, published ports and outgoing task traffic fail unless you maintain the rules yourself";
        out.report(subject(file), summary, quote_key(file, "iptables"))
            .remedy(edit!(
                "stack/correct-setting",
                &file.source.origin,
                name = "iptables",
                edit = "write \"iptables\": true"
            ));
    }
    out
}

fn check_api(config: &Value, file: &File) -> Findings<'static> {
    let mut out = Findings::new(&api_exposed::CHECK.meta);
    let hosts = config["hosts"].as_array().into_iter().flatten();
    let (remote, local): (Vec<_>, Vec<_>) = hosts
        .filter_map(Value::as_str)
        .partition(|host| is_remote(host));
    if let Some(first) = remote.first()
        && config["tlsverify"] != true
    {
        let summary =
            format!("dockerd would expose the Docker API at {first} without authentication");
        let local = if local.is_empty() {
            vec!["unix:///var/run/docker.sock"]
        } else {
            local
        };
        let edit = format!(
            "write \"hosts\": {}, or set tlsverify with a CA, a certificate and its key",
            Value::from(local)
        );
        out.report(subject(file), summary, quote_key(file, "hosts"))
            .remedy(edit!(
                "stack/correct-setting",
                &file.source.origin,
                name = "hosts",
                edit
            ));
    }
    out
}

/// Without a host, as in `tcp://:2375`, dockerd listens on localhost.
fn is_remote(listener: &str) -> bool {
    let address = match listener.split_once("://") {
        Some(("tcp", address)) => address,
        Some(_) => return false,
        None => listener,
    };
    let host = address
        .rsplit_once(':')
        .map_or(address, |(host, _port)| host);
    !host.is_empty() && !is_loopback(host)
}

fn quote_key(file: &File, key: &str) -> Evidence {
    quote(file, file.line_of_key(key).unwrap_or(1))
}
