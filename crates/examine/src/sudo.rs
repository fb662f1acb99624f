//! Notices that sudo has dropped the user's choice of an engine. A CI job would then examine its own runner instead of the swarm.

use crate::request::{ExtraFacts, names_default_engine, options};
use std::collections::BTreeMap;
use std::net::{IpAddr, UdpSocket};
use swarm_collect::{Endpoint, EndpointError, Session};
use swarm_facts::Vantage;
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;

/// How many parents are searched for sudo. Wrappers such as `env` or `timeout` may stand in between.
const MAX_ANCESTORS: usize = 5;

/// Refuses to go on if the shell that called sudo talks to the engine of another host.
pub async fn ensure_same_engine(source: &Source) -> Result<(), ExpectedError> {
    let is_engine_named =
        source.host.is_some() || source.context.is_some() || !names_default_engine(source);
    if is_engine_named {
        return Ok(());
    }
    let Some(variables) = variables_before_sudo() else {
        return Ok(());
    };

    // Find the engine that the variables alone would have chosen. An `ssh://` address comes back as an error.
    let (host, context) = (None, None);
    let address = match Endpoint::resolve(host, context, &|name| variables.get(name).cloned()) {
        Ok(endpoint) if !leads_here(&endpoint, source).await? => endpoint.to_string(),
        Err(EndpointError::Ssh(address)) if !names_this_host(&address) => address,
        // The variables name this host's engine, or no usable one.
        Ok(_) | Err(_) => return Ok(()),
    };

    let setting = if variables.contains_key("DOCKER_HOST") {
        "DOCKER_HOST"
    } else {
        "your docker context"
    };
    Err(ExpectedError::usage(format!(
        "sudo has dropped {setting}, which names {address}. To examine that engine, run this without sudo; \
         to examine this host, add --context default"
    )))
}

/// Whether an endpoint is the engine of this host.
async fn leads_here(endpoint: &Endpoint, source: &Source) -> Result<bool, ExpectedError> {
    if endpoint.is_default_socket() {
        return Ok(true);
    }
    if !endpoint.may_be_local() {
        return Ok(names_this_host(&endpoint.to_string()));
    }

    // A local socket or port may be forwarded to another machine. A session then finds that it can use only the API.
    let mut options = options(source, ExtraFacts::default())?;
    options.endpoint = endpoint.clone();
    Ok(Session::open(options).await.vantage != Vantage::Api)
}

fn names_this_host(address: &str) -> bool {
    let Ok(url) = url::Url::parse(address) else {
        return false;
    };
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);

    // An explicit port, as in `ssh://localhost:2222`, is usually forwarded, such as to a virtual machine.
    if ["localhost", "127.0.0.1"].contains(&host) {
        return url.port().is_none();
    }

    // The kernel binds a socket only to an address of its own. That proves nothing for loopback addresses, which every host has.
    if let Ok(addr) = host.parse::<IpAddr>() {
        return !addr.is_loopback() && UdpSocket::bind((addr, 0)).is_ok();
    }

    let hostname = nix::unistd::gethostname().unwrap_or_default();
    hostname == host
        || host
            .split_once('.')
            .is_some_and(|(first, _)| hostname == first)
}

/// The environment with which sudo was started. Only root can read it.
fn variables_before_sudo() -> Option<BTreeMap<String, String>> {
    // A user who has opened a shell with `sudo -i` means to work on this host.
    if is_plain_shell(&std::env::var("SUDO_COMMAND").ok()?) {
        return None;
    }

    let sudo = find_sudo_ancestor(MAX_ANCESTORS)?;
    let environment = std::fs::read(format!("/proc/{sudo}/environ")).ok()?;
    let mut variables = BTreeMap::new();
    for entry in String::from_utf8_lossy(&environment).split('\0') {
        if let Some((name, value)) = entry.split_once('=') {
            variables.insert(name.to_owned(), value.to_owned());
        }
    }
    Some(variables)
}

/// Whether the command is a shell without arguments, such as `/bin/bash`.
fn is_plain_shell(command: &str) -> bool {
    let program = command.rsplit('/').next().unwrap_or_default();
    !command.contains(' ') && ["sh", "bash", "zsh", "su"].contains(&program)
}

/// Finds the pid of the sudo that has started this process.
pub(crate) fn find_sudo_ancestor(max_ancestors: usize) -> Option<u32> {
    let mut pid = std::os::unix::process::parent_id();
    for _ in 0..max_ancestors {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        if status_field(&status, "Name:")?.starts_with("sudo") {
            return Some(pid);
        }
        pid = status_field(&status, "PPid:")?.parse().ok()?;
    }
    None
}

fn status_field<'a>(status: &'a str, name: &str) -> Option<&'a str> {
    status
        .lines()
        .find_map(|line| line.strip_prefix(name))
        .map(str::trim)
}
