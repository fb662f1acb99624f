//! The address of NiFi's web server, which matters for a single node too.

use crate::stack::{quote_stack_line, subject_of};
use std::net::IpAddr;
use swarm_facts::app::{Endpoint, WEB_SERVER, nifi_web_host_variable};
use swarm_facts::host_name;
use swarm_facts::stack::StackService;
use swarm_model::apps::stack_app::{Member, stack_file_names};
use swarm_model::{Findings, Severity};

/// How requests come to the web server.
#[derive(Clone, Copy)]
enum Entrance {
    PublishedPort(u16),
    Proxy,
}

/// The start script of the official image replaces nifi.properties, and ends if that file is a mount point.
pub(super) fn check_mounted_properties(member: &Member<'_>, out: &mut Findings<'_>) {
    let service = member.service;
    let mounts = service
        .mounts
        .iter()
        .map(|mount| (mount.line, &mount.value.target));
    let configs = service
        .config_paths
        .iter()
        .map(|path| (path.line, &path.value));
    let mounted = mounts
        .chain(configs)
        .find(|(_, path)| *path == member.program.files[0]);
    let Some((line, _)) = mounted.filter(|_| !may_list_interfaces(service)) else {
        return;
    };
    let name = member.name();
    let summary = format!(
        "NiFi in {name} cannot start, because the script of its image cannot replace a nifi.properties that is mounted by itself"
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(member.stack, line),
    )
    .remedy(edit!(
        "stack/start-nifi-without-script",
        &stack_file_names(member.stack),
        name
    ));
}

pub(super) fn check(member: &Member<'_>, out: &mut Findings<'_>) {
    let mut endpoints = member.config.endpoints.iter();
    let Some(web) = endpoints.find(|endpoint| endpoint.what == WEB_SERVER) else {
        return;
    };
    // With a host and no bind address, it lists its interfaces.
    if web.bind.is_none() && web.advertise.is_some() {
        return;
    }
    let name = member.name();
    let entrance = find_entrance(member.service, web);
    // Unless a variable names a host, the image binds the task's hostname.
    let host = web.bind.as_ref().map(|bind| bind.host.as_str());
    let addr = host.and_then(|host| host.parse::<IpAddr>().ok());

    let mut severity = Severity::Error;
    let summary = match (host, entrance) {
        (Some(""), _) => return,
        _ if addr.is_some_and(|addr| addr.is_unspecified()) => return,
        (Some(host), _) if host_name::is_loopback(host) => match entrance {
            Some((_, Entrance::PublishedPort(port))) => {
                format!("{name} publishes port {port}, but NiFi listens only on {host}")
            }
            Some((_, Entrance::Proxy)) => {
                format!("a proxy has a route to {name}, but NiFi listens only on {host}")
            }
            None => {
                severity = Severity::Warning;
                format!(
                    "NiFi in {name} listens only on {host}, which nothing outside its container reaches"
                )
            }
        },
        (Some(host), _) if addr.is_some() => {
            format!(
                "NiFi in {name} cannot start, because it binds {host} and each task gets another address"
            )
        }
        // A cluster needs its hostnames, and `apps/hostname-closes-port` judges it once it runs.
        (_, Some((_, Entrance::PublishedPort(port)))) if !member.config.clustered => {
            if may_list_interfaces(member.service) {
                severity = Severity::Warning;
            }
            format!(
                "{name} publishes port {port}, but NiFi binds only its hostname, and published traffic arrives at another address"
            )
        }
        _ => return,
    };

    let setting = web.bind.as_ref().map(|bind| &bind.setting);
    let line = entrance.map_or(member.service.name.line, |(line, _)| line);
    let evidence = setting.map(|setting| member.evidence(setting));
    let evidence = evidence
        .into_iter()
        .chain([quote_stack_line(member.stack, line)]);
    let file = setting.map_or_else(
        || stack_file_names(member.stack),
        |setting| member.file_of(setting),
    );
    let variable = nifi_web_host_variable(member.config.tls);
    let setting = setting.map_or(variable, |setting| &setting.name);
    let remedy = if member.config.clustered {
        edit!("stack/keep-nifi-behind-proxy", &file, name, setting)
    } else {
        edit!(
            "stack/listen-by-setting",
            &file,
            name,
            setting,
            value = "0.0.0.0"
        )
    };
    if let Some(finding) = out.report_all(subject_of(member.service), summary, evidence) {
        finding.severity(severity).remedy(remedy);
    }
}

/// The entrance, and the line that makes it.
fn find_entrance(service: &StackService, web: &Endpoint) -> Option<(u32, Entrance)> {
    let mut ports = service.ports.iter();
    if let Some(port) = ports.find(|port| Some(port.value.target) == web.port) {
        let number = port.value.published.unwrap_or(port.value.target);
        return Some((port.line, Entrance::PublishedPort(number)));
    }
    let (_, route) = service
        .labels
        .iter()
        .find(|(name, _)| name.ends_with(".port"))?;
    Some((route.line, Entrance::Proxy))
}

/// Another image, or a command of its own, may edit nifi.properties before NiFi starts.
fn may_list_interfaces(service: &StackService) -> bool {
    let image = service.image.as_ref().map_or("", |image| &image.value);
    let is_official = image
        .trim_start_matches("docker.io/")
        .starts_with("apache/nifi");
    !is_official || !service.command.is_empty()
}
