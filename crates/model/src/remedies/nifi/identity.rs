//! Chooses a working hostname for a NiFi node, which is called a [`Member`] here.
//!
//! [`Identity::plan`] picks the name, lists the settings that have to change to it, and adds the interfaces that the web server then
//! needs to stay reachable.

use crate::CheckContext;
use crate::apps::app_member::Member;
use crate::apps::host_scope::{HostScope, scope_inside, scope_of_literal};
use crate::remedies::app_naming::{
    choose_hostname, has_single_task, known_name, name_like_sibling,
};
use std::net::IpAddr;
use swarm_facts::app::{Endpoint, HostSetting, WEB_SERVER, nifi_web_host_variable};

/// The changes to a NiFi node's names and addresses. They all take effect with the same new task.
pub(super) struct Identity<'m> {
    /// The new value of the host settings. It may be a swarm template.
    pub(super) hostname: String,
    pub(super) is_new_hostname: bool,
    /// The settings that get the hostname as their value.
    pub(super) hosts: Vec<&'m HostSetting>,
    /// A variable that gets it too, and is not set so far.
    pub(super) new_variable: Option<&'static str>,
    /// The interfaces that the web server has to list, so that it listens on more than the address of its hostname.
    pub(super) interfaces: Vec<String>,
    /// Whether the change exposes a running NiFi on a published port that does not reach it today.
    pub(super) opens_port: bool,
    /// Whether the user's own certificate cannot be expected to list the hostname.
    pub(super) needs_certificate: bool,
}

impl<'m> Identity<'m> {
    /// A published NiFi can simply bind all addresses if it advertises its host to no cluster.
    pub(super) fn on_all_addresses(member: &'m Member<'_>, ctx: &CheckContext<'_>) -> Option<Self> {
        let web = web_server(member)?;
        let lists_interfaces = web.bind.is_none() && web.advertise.is_some();
        if member.config.clustered || lists_interfaces || !is_port_published(web, member, ctx) {
            return None;
        }

        // Without a setting, the image binds the hostname.
        let scope_of = |host: &HostSetting| scope_inside(&host.host, member, ctx);
        let current_scope = web.bind.as_ref().map_or(HostScope::Own, scope_of);
        Some(Self {
            hostname: "0.0.0.0".into(),
            is_new_hostname: false,
            hosts: Vec::from_iter(&web.bind),
            new_variable: web
                .bind
                .is_none()
                .then(|| nifi_web_host_variable(member.config.tls)),
            interfaces: Vec::new(),
            opens_port: matches!(current_scope, HostScope::Own | HostScope::Loopback),
            needs_certificate: false,
        })
    }

    /// Chooses a hostname for the `wrong` settings, and for any others that would then stop working.
    pub(super) fn plan(
        member: &'m Member<'_>,
        wrong: &[&'m HostSetting],
        ctx: &CheckContext<'_>,
    ) -> Self {
        let known = known_hostname(member, ctx);
        let needs_certificate = known.is_none() && member.config.tls && has_own_keystore(member);
        let hostname = known.unwrap_or_else(|| choose_hostname(member));

        // The service's hostname takes precedence over the container's.
        let specified = member.spec.and_then(|spec| spec.hostname.as_deref());
        let is_new_hostname = specified.or(member.hostname()) != Some(&hostname);

        let mut hosts: Vec<&HostSetting> = Vec::new();
        let others = member
            .bound()
            .chain(member.advertised())
            .map(|(_, host)| host);
        let also_wrong = others.filter(|host| has_to_change(host, is_new_hostname, member, ctx));
        for host in wrong.iter().copied().chain(also_wrong) {
            let is_listed = hosts.iter().any(|other| other.setting == host.setting);
            if !is_listed && host.setting.value != hostname {
                hosts.push(host);
            }
        }

        let mut identity = Self {
            hostname,
            is_new_hostname,
            hosts,
            new_variable: None,
            interfaces: Vec::new(),
            opens_port: false,
            needs_certificate,
        };
        identity.keep_web_server_reachable(member, ctx);
        identity
    }

    /// With a name as its web host, NiFi binds only the task's overlay address. The routing mesh delivers to another address, and a
    /// health check may use localhost, so those need a list of interfaces.
    fn keep_web_server_reachable(&mut self, member: &Member<'_>, ctx: &CheckContext<'_>) {
        let Some(web) = web_server(member) else {
            return;
        };
        // A web server that only advertises a host already lists its interfaces.
        if web.bind.is_none() && web.advertise.is_some() {
            return;
        }

        // Without a setting, the image binds the hostname.
        let current_scope = web
            .bind
            .as_ref()
            .map_or(HostScope::Own, |host| scope_inside(&host.host, member, ctx));
        let gets_hostname = web
            .bind
            .as_ref()
            .is_some_and(|bind| self.hosts.iter().any(|host| host.setting == bind.setting));
        // A web server that keeps binding all addresses stays reachable.
        if current_scope == HostScope::AnyAddress && !gets_hostname {
            return;
        }

        let is_published = is_port_published(web, member, ctx);
        let serves_localhost = matches!(current_scope, HostScope::AnyAddress | HostScope::Loopback);
        if is_published || (serves_localhost && checks_health_at_localhost(member)) {
            self.interfaces = interface_names(member, ctx);
            self.opens_port =
                is_published && matches!(current_scope, HostScope::Own | HostScope::Loopback);
        }
    }
}

/// The web server among the endpoints of a NiFi node.
pub fn web_server<'m>(member: &'m Member<'_>) -> Option<&'m Endpoint> {
    let mut endpoints = member.config.endpoints.iter();
    endpoints.find(|endpoint| member.is_nifi() && endpoint.what == WEB_SERVER)
}

/// A name that peers, proxies and certificates may know already. The present hostname comes first.
fn known_hostname(member: &Member<'_>, ctx: &CheckContext<'_>) -> Option<String> {
    // Java accepts no `_` in the host of a URL.
    let is_usable = |name: &&str| !name.contains('_') && scope_of_literal(name).is_none();
    // The further sources below need the specification, and give a fixed name, which only a single task can have.
    let Some(spec) = member.spec.filter(|_| has_single_task(member)) else {
        // A worker has no specification, but sees a hostname that is not the default, and whether other tasks share it.
        let app = member
            .app
            .filter(|_| member.spec.is_none() && !member.has_twins());
        let chosen = app.filter(|app| !app.container.as_str().starts_with(&app.hostname));
        let chosen = chosen.map(|app| app.hostname.as_str()).filter(is_usable);
        return chosen.map(str::to_owned).or_else(|| known_name(member));
    };

    // An alias of the service works too: as the hostname of the only task, it resolves to that task from inside.
    let mut configured = member
        .bound()
        .chain(member.advertised())
        .map(|(_, host)| host.host.as_str());
    let own_alias = configured.find(|host| member.goes_by(host) && is_usable(host));

    let current_hostname = spec
        .hostname
        .as_deref()
        .filter(|name| is_usable(name) && !name.contains("{{"));
    current_hostname
        .map(str::to_owned)
        .or_else(|| known_name(member))
        .or_else(|| name_like_sibling(spec, ctx))
        .or_else(|| own_alias.map(str::to_owned))
}

/// Whether a setting does not work, or would stop working with the next task.
fn has_to_change(
    host: &HostSetting,
    is_new_hostname: bool,
    member: &Member<'_>,
    ctx: &CheckContext<'_>,
) -> bool {
    let is_bound = member
        .bound()
        .any(|(_, bound)| bound.setting == host.setting);
    let is_advertised = member.config.clustered
        && member
            .advertised()
            .any(|(_, other)| other.setting == host.setting);

    match scope_inside(&host.host, member, ctx) {
        // Peers cannot connect to 0.0.0.0 or to loopback, and a published port does not lead to loopback either.
        HostScope::AnyAddress => is_advertised,
        HostScope::Loopback => is_advertised || (is_bound && member.is_published()),
        // A task cannot bind an address that it does not have.
        HostScope::Vip { .. } | HostScope::Foreign { .. } => is_bound,
        HostScope::Unknown => is_bound && member.is_behind_vip(&host.host),
        // This works now, but the next task gets another address, and maybe another hostname.
        HostScope::Own => {
            let is_task_address = host.host.parse::<IpAddr>().is_ok() && !uses_host_network(member);
            let is_old_hostname = is_new_hostname && member.hostname() == Some(&host.host);
            is_task_address || is_old_hostname
        }
    }
}

/// A service without a VIP that does not use DNS round robin either is taken to be on the host network.
fn uses_host_network(member: &Member<'_>) -> bool {
    member
        .spec
        .is_some_and(|spec| spec.vips.is_empty() && !spec.dnsrr)
}

fn has_own_keystore(member: &Member<'_>) -> bool {
    let in_container = member
        .app
        .and_then(|app| app.settings.value(&["KEYSTORE_PATH"]));
    in_container.is_some() || member.written("KEYSTORE_PATH").is_some()
}

fn is_port_published(web: &Endpoint, member: &Member<'_>, ctx: &CheckContext<'_>) -> bool {
    web.port
        .is_some_and(|port| member.published_targets(ctx).contains(&port))
}

fn checks_health_at_localhost(member: &Member<'_>) -> bool {
    let mut words = member.spec.iter().flat_map(|spec| &spec.health_test);
    words.any(|word| word.contains("localhost") || word.contains("127.0.0.1"))
}

/// Loopback, and an interface for each network of a task. NiFi ignores a name that it does not find, so guessing is safe.
fn interface_names(member: &Member<'_>, ctx: &CheckContext<'_>) -> Vec<String> {
    let container = member.container(ctx);

    let mut names = vec!["lo".to_owned()];
    if let Some(netns) = container.and_then(|container| container.netns.peek()) {
        let links = netns
            .interfaces
            .iter()
            .filter(|link| link.up && link.name != "lo");
        names.extend(links.map(|link| link.name.clone()));
    } else {
        // The engine adds the ingress network and docker_gwbridge to those of the service.
        const ADDED_NETWORKS: usize = 2;
        let count = member.spec.map_or(1, |spec| spec.networks.len()) + ADDED_NETWORKS;
        names.extend((0..count).map(|number| format!("eth{number}")));
    }
    names
}
