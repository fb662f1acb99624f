//! The members of clustered applications, as seen in a manager's service list or in their containers.
//!
//! A member is, for example, one Kafka broker or one NiFi node. [`app_members`] lists them. A fact that could not be read is
//! reported as a [`Gap`], which holds the reason.

use super::unread_settings::UnreadSettings;
use crate::phrase::joined;
use crate::{CheckContext, Evidence, Findings, Subject};
use std::collections::{BTreeMap, BTreeSet};
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::app::{
    App, Apps, ClusterNode, Config, Endpoint, HostSetting, Program, Setting, Settings, version,
};
use swarm_facts::container::Container;
use swarm_facts::service::Service;
use swarm_facts::{Gap, GapReason, Host, Source, Sourced};

/// One container of a clustered application, or a whole service if its containers are on other nodes.
pub struct Member<'a> {
    pub program: &'static Program,
    /// The configuration that results from the member's settings.
    pub config: Config,
    pub service: &'a str,
    /// The service, if a manager lists it.
    pub spec: Option<&'a Service>,
    /// The container, if it is on a node that was examined.
    pub app: Option<&'a App>,
    /// Its settings file, if that is on a node that was not examined. `config` is then empty.
    pub unread: Option<UnreadSettings>,
    source: Source,
}

impl Member<'_> {
    pub fn subject(&self) -> Subject {
        Subject::Service(self.service.to_owned())
    }

    pub fn is_nifi(&self) -> bool {
        self.program.name == "nifi"
    }

    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    pub fn evidence(&self, setting: &Setting) -> Evidence {
        self.shown(format!("{}: {setting}", self.name()))
    }

    /// The addresses of its container, as evidence.
    pub fn addresses(&self, app: &App) -> Evidence {
        let held = joined(app.addresses.iter().map(|address| address.addr));
        self.shown(format!("{}: its addresses are {held}", app.name))
    }

    /// Evidence from the source of its settings.
    pub fn shown(&self, shown: String) -> Evidence {
        Evidence::Value {
            source: self.source.clone(),
            shown,
        }
    }

    /// The gap to report if the facts about this member cannot answer a question.
    pub fn undecidable(&self, what: &str) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::Undecidable { what: what.into() },
        }
    }

    /// The name of the container, or of the service if no container is known.
    pub fn name(&self) -> &str {
        self.app.map_or(self.service, |app| &app.name)
    }

    /// The host of its container.
    pub fn host<'v>(&self, ctx: &CheckContext<'v>) -> Option<&'v Host> {
        let container = &self.app?.container;
        ctx.snapshot.hosts.iter().find(|host| {
            host.apps
                .get()
                .is_ok_and(|apps| apps.apps.iter().any(|app| app.container == *container))
        })
    }

    /// Its container, if that runs on an examined node.
    pub fn container<'v>(&self, ctx: &CheckContext<'v>) -> Option<&'v Container> {
        let id = &self.app?.container;
        let mut containers = self.host(ctx)?.containers.peek()?.iter();
        containers.find(|container| container.id == *id)
    }

    /// The ports in its container to which published ports lead. A worker knows those of the routing mesh from the ingress network.
    pub fn published_targets(&self, ctx: &CheckContext<'_>) -> Vec<u16> {
        if let Some(spec) = self.spec {
            return spec.ports.iter().map(|port| port.target).collect();
        }
        let networks = self.host(ctx).and_then(|host| host.networks.peek());
        let in_mesh = networks
            .into_iter()
            .flatten()
            .flat_map(|network| &network.ports);
        let own = in_mesh.filter(|port| port.service == self.service);
        let on_host = self
            .container(ctx)
            .into_iter()
            .flat_map(|container| &container.ports);
        own.map(|port| port.target)
            .chain(on_host.map(|port| port.target))
            .collect()
    }

    /// The number of tasks of the service, if known. A global service has no fixed number, and counts as `u64::MAX`.
    pub fn replicas(&self) -> Option<u64> {
        self.spec.map(|spec| spec.replicas.unwrap_or(u64::MAX))
    }

    /// Whether its service has other tasks as well, by its replicas or by the answers of the engine's DNS server.
    pub fn has_twins(&self) -> bool {
        let resolved = self.app.into_iter().flat_map(|app| &app.names);
        self.replicas().is_some_and(|replicas| replicas > 1)
            || resolved
                .filter(|lookup| self.goes_by(&lookup.name))
                .any(|lookup| lookup.tasks.len() > 1)
    }

    /// Whether the member is configured for a cluster. For RabbitMQ, a configured name and several tasks are enough.
    pub fn is_clustered(&self) -> bool {
        let has_configured_name =
            self.config.identity.is_some() || self.spec.is_some_and(|spec| spec.hostname.is_some());
        self.config.clustered
            || (self.program.name == "rabbitmq" && has_configured_name && self.has_twins())
    }

    /// Whether this is a single Kafka broker that serves only its own host, so that `localhost` is the right address.
    pub fn is_for_its_host(&self, port: Option<u16>, ctx: &CheckContext<'_>) -> bool {
        // On an overlay network its clients are presumably other containers, unless the port is published on the host too.
        let may_be_on_overlay = self.may_be_on_overlay(ctx);
        let has_host_port = port.is_some_and(|port| self.publishes_on_host(port));
        let is_single_broker =
            self.program.name == "kafka" && self.config.peers.len() <= 1 && !self.has_twins();

        is_single_broker && (!may_be_on_overlay || has_host_port)
    }

    fn may_be_on_overlay(&self, ctx: &CheckContext<'_>) -> bool {
        const BUILT_IN: [&str; 4] = ["ingress", "bridge", "host", "docker_gwbridge"];

        let mut containers = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.containers.get().ok())
            .flat_map(|containers| &containers.value);
        let container = self
            .app
            .and_then(|app| containers.find(|container| container.id == app.container));

        match (self.spec, container) {
            (Some(spec), _) => !spec.networks.is_empty(),
            (None, Some(container)) => container
                .attachments
                .iter()
                .any(|network| !BUILT_IN.contains(&network.name.as_str())),
            (None, None) => true,
        }
    }

    fn publishes_on_host(&self, number: u16) -> bool {
        let is_in_service = self.spec.is_some_and(|spec| {
            spec.ports
                .iter()
                .any(|port| !port.ingress && port.published == number)
        });
        is_in_service || self.app.is_some_and(|app| app.published.contains(&number))
    }

    /// Whether a login is valid on only one of its tasks, so that the routing mesh breaks it. That applies to a NiFi cluster with TLS.
    pub fn needs_session_affinity(&self) -> bool {
        self.program.name == "nifi" && self.config.clustered && self.config.tls && self.has_twins()
    }

    /// Whether `name` is the name or an alias of the member's service.
    pub fn goes_by(&self, name: &str) -> bool {
        let service_aliases = self.spec.iter().flat_map(|spec| spec.aliases());
        let container_aliases = self.app.iter().flat_map(|app| &app.aliases);
        service_aliases
            .chain(container_aliases.map(String::as_str))
            .chain([self.service])
            .any(|alias| alias.eq_ignore_ascii_case(name))
    }

    /// Whether a name leads to the VIP of its service, also inside its container.
    pub fn is_behind_vip(&self, name: &str) -> bool {
        let has_vip = self
            .spec
            .is_some_and(|spec| !spec.dnsrr && !spec.networks.is_empty());
        // The container's /etc/hosts wins over DNS. It has the container's own hostname, and the service's `extra_hosts`.
        let may_be_in_hosts_file =
            self.hostname() == Some(name) || self.spec.is_some_and(|spec| !spec.hosts.is_empty());
        has_vip && self.goes_by(name) && !may_be_in_hosts_file
    }

    /// The hostname of its container, or the configured one.
    pub fn hostname(&self) -> Option<&str> {
        match (self.app, self.spec) {
            (Some(app), _) => Some(&app.hostname),
            (None, Some(spec)) => spec.hostname.as_deref(),
            (None, None) => None,
        }
    }

    /// The endpoints that advertise a host, each with that setting.
    pub fn advertised(&self) -> impl Iterator<Item = (&Endpoint, &HostSetting)> {
        self.config
            .endpoints
            .iter()
            .filter_map(|endpoint| Some((endpoint, endpoint.advertise.as_ref()?)))
    }

    /// The endpoints that bind a host, each with that setting.
    pub fn bound(&self) -> impl Iterator<Item = (&Endpoint, &HostSetting)> {
        self.config
            .endpoints
            .iter()
            .filter_map(|endpoint| Some((endpoint, endpoint.bind.as_ref()?)))
    }

    /// The value of a setting in its service, with templates as written.
    pub fn written(&self, name: &str) -> Option<String> {
        let settings = self.program.settings_of(self.spec?);
        settings.value(&[name]).map(|setting| setting.value.clone())
    }

    /// The nodes in its own list of the cluster.
    pub fn nodes(&self) -> Vec<ClusterNode> {
        self.app.map(App::nodes).unwrap_or_default()
    }

    pub fn is_published(&self) -> bool {
        self.spec.is_some_and(|spec| !spec.ports.is_empty())
    }
}

/// All members that are visible. Missing facts make the check incomplete.
pub fn app_members<'a>(ctx: &CheckContext<'a>, out: &mut Findings<'_>) -> Vec<Member<'a>> {
    visible_members(ctx, &mut |subject, gap| out.inconclusive(subject, gap))
}

/// Like [`app_members`], for use outside a check. Calls `report_gap` for each fact that could not be read.
pub fn visible_members<'a>(
    ctx: &CheckContext<'a>,
    report_gap: &mut dyn FnMut(Subject, Gap),
) -> Vec<Member<'a>> {
    let services = match ctx.snapshot.services.get() {
        Ok(services) => Some(services),
        Err(gap) => {
            report_gap(Subject::Cluster, gap);
            None
        }
    };

    // Start with the containers on the nodes that were examined.
    let mut members = Vec::new();
    // The user can name the program of a service, and each host repeats that list.
    let mut programs_named_by_user = &BTreeMap::new();
    let mut settings_by_service = BTreeMap::new();
    let mut never_started = Vec::new();
    for host in &ctx.snapshot.hosts {
        match host.apps.get() {
            Ok(apps) => {
                for app in &apps.apps {
                    if has_failed_before_start(app, apps) {
                        never_started.push(app.service_name.as_str());
                    } else if !is_superseded(app, apps) {
                        members.extend(member_from_container(app, apps, services));
                    }
                }
                programs_named_by_user = &apps.named;
                settings_by_service.extend(&apps.configured);
            }
            Err(gap) => report_gap(Subject::Cluster, gap),
        }
    }
    for member in &members {
        report_unread_settings(member, report_gap);
    }

    // Add the services whose containers are all on other nodes. Only a manager has the list for that.
    let Some(services) = services else {
        return members;
    };
    let mut with_container: BTreeSet<&str> = members.iter().map(|member| member.service).collect();
    with_container.extend(never_started);
    // The programs are recognised once for all checks. A job, or a service that is scaled to zero, has no lasting members.
    let programs = ctx.index.programs.get_or_init(|| {
        services
            .iter()
            .enumerate()
            .filter(|(_, service)| service.replicas != Some(0) && !service.job)
            .filter_map(|(index, service)| {
                Some((index, Program::of_service(service, programs_named_by_user)?))
            })
            .collect()
    });
    for &(index, program) in programs {
        if let Some(service) = services.value.get(index)
            && !with_container.contains(service.name.as_str())
        {
            let settings = settings_by_service.get(&service.id).copied();
            let member = member_from_service(service, program, settings, services, ctx);
            if let Some(unread) = &member.unread {
                report_gap(member.subject(), services.not_asked(unread.to_string()));
            }
            members.push(member);
        }
    }
    members
}

/// The services whose settings are in files on nodes that were not examined.
pub fn unread_settings(ctx: &CheckContext<'_>) -> Vec<UnreadSettings> {
    let members = visible_members(ctx, &mut |_, _| ()).into_iter();
    members.filter_map(|member| member.unread).collect()
}

/// Whether the image's start script ended while it wrote the settings. The program then never ran with them, so they explain nothing.
fn has_failed_before_start(app: &App, apps: &Apps) -> bool {
    let exits = apps
        .exited
        .iter()
        .filter(|exited| exited.service == app.service);
    let mut last_lines = exits.filter_map(|exited| exited.lines.last());
    !app.running && last_lines.any(|line| has_error(ErrorClass::CannotReplaceMount, line))
}

fn report_unread_settings(member: &Member<'_>, report_gap: &mut dyn FnMut(Subject, Gap)) {
    let Some(app) = member.app else {
        return;
    };

    if let Some(why) = app.unseen.clone() {
        let source = member.source.clone();
        report_gap(member.subject(), Gap { why, source });
    }
    let has_unread_files = !app.unread.is_empty();
    if !app.running && has_unread_files {
        let question = format!(
            "the settings of {}: it ended, and only a manager can read its configs",
            member.name()
        );
        report_gap(member.subject(), member.undecidable(&question));
    }
}

/// For each service, yields the first member for which `find` returns items, with the first item and the remaining ones.
pub fn first_per_service<'m, 'a, T, I: IntoIterator<Item = T>>(
    members: &'m [Member<'a>],
    find: impl Fn(&'m Member<'a>) -> I,
) -> impl Iterator<Item = (&'m Member<'a>, T, I::IntoIter)> {
    let mut reported = Vec::new();
    members.iter().filter_map(move |member| {
        if reported.contains(&member.service) {
            return None;
        }
        let mut rest = find(member).into_iter();
        let first = rest.next()?;
        reported.push(member.service);
        Some((member, first, rest))
    })
}

fn member_from_container<'a>(
    app: &'a App,
    apps: &Sourced<Apps>,
    services: Option<&'a Sourced<Vec<Service>>>,
) -> Option<Member<'a>> {
    let program = Program::named(&app.program)?;
    let spec =
        services.and_then(|services| services.iter().find(|service| service.id == app.service));

    // Skip a container whose service was removed, and an exited one from an earlier version of its service. Without the service
    // list, neither can be recognised.
    let is_current = spec.is_some_and(|spec| app.running || matches_spec(app, spec, program));
    if services.is_some() && !is_current {
        return None;
    }

    Some(Member {
        program,
        config: program.config(&app.settings, version(&app.image), &app.service_name),
        service: &app.service_name,
        spec,
        app: Some(app),
        unread: None,
        source: apps.source.clone(),
    })
}

/// Whether this container has exited, and another one of its service runs now with other settings.
/// A running container with unread files is ignored, because its settings may only seem to differ.
fn is_superseded(app: &App, apps: &Apps) -> bool {
    !app.running
        && apps
            .apps
            .iter()
            .filter(|other| other.running && other.unread.is_empty())
            .any(|other| other.service == app.service && other.settings != app.settings)
}

/// Whether a container was created from the current version of the service.
fn matches_spec(app: &App, spec: &Service, program: &Program) -> bool {
    let settings = program.settings_of(spec);

    // Swarm expands a template such as `{{.Task.Slot}}` for each task, so it cannot be compared.
    let has_same_hostname = spec
        .hostname
        .as_deref()
        .is_none_or(|hostname| hostname.contains("{{") || hostname == app.hostname);
    has_same_hostname
        && settings
            .entries
            .iter()
            .all(|setting| setting.value.contains("{{") || app.settings.entries.contains(setting))
}

/// `configured` holds the settings from the service's swarm configs, if a manager has read them.
fn member_from_service<'a>(
    service: &'a Service,
    program: &'static Program,
    configured: Option<&Settings>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
) -> Member<'a> {
    let mut settings = program.settings_of(service);
    if let Some(configured) = configured {
        settings.entries.extend_from_slice(&configured.entries);
        settings.files.extend_from_slice(&configured.files);
    }

    let unread = UnreadSettings::of(service, program, configured, ctx);
    let config = match unread {
        Some(_) => Config::default(),
        None => program.config(&settings, version(&service.image), &service.name),
    };
    Member {
        program,
        config,
        unread,
        service: &service.name,
        spec: Some(service),
        app: None,
        source: services.source.clone(),
    }
}
