//! The members of applications' clusters, from a manager's services or from their containers.

use crate::phrase::joined;
use crate::{CheckContext, Evidence, Findings, Subject};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::app::{
    App, Apps, ClusterNode, Config, Endpoint, HostSetting, Program, Setting, Settings, version,
};
use swarm_facts::service::Service;
use swarm_facts::{Gap, GapReason, Host, Source, Sourced};

/// A member, or a whole service where its containers are on other nodes.
pub struct Member<'a> {
    pub program: &'static Program,
    /// What follows from its settings.
    pub config: Config,
    /// The name of its service.
    pub service: &'a str,
    /// The service, where a manager lists it.
    pub spec: Option<&'a Service>,
    /// Its container, where that is on a node that was examined.
    pub app: Option<&'a App>,
    source: Source,
}

impl Member<'_> {
    pub fn subject(&self) -> Subject {
        Subject::Service(self.service.to_owned())
    }

    pub fn is_nifi(&self) -> bool {
        self.program.name == "nifi"
    }

    /// Where its settings were read.
    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    /// A setting, as evidence.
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

    /// A question that its facts do not decide.
    pub fn undecidable(&self, what: &str) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::Undecidable { what: what.into() },
        }
    }

    /// Its container's name, else its service's.
    pub fn name(&self) -> &str {
        self.app.map_or(self.service, |app| &app.name)
    }

    /// The host of its container.
    pub fn host<'v>(&self, ctx: &CheckContext<'v>) -> Option<&'v Host> {
        let own = &self.app?.container;
        let has_it = |host: &&Host| {
            host.apps
                .get()
                .is_ok_and(|apps| apps.apps.iter().any(|app| app.container == *own))
        };
        ctx.snapshot.hosts.iter().find(has_it)
    }

    /// How many tasks its service has, where that is known. A global service counts as several.
    pub fn replicas(&self) -> Option<u64> {
        self.spec.map(|spec| spec.replicas.unwrap_or(u64::MAX))
    }

    /// Whether its service has other tasks as well, by its replicas or by the answers of the engine's DNS server.
    pub fn has_twins(&self) -> bool {
        let resolved = self.app.into_iter().flat_map(|app| &app.names);
        self.replicas().is_some_and(|replicas| replicas > 1)
            || resolved
                .filter(|it| self.goes_by(&it.name))
                .any(|it| it.tasks.len() > 1)
    }

    /// Whether it is configured to be one of several. A RabbitMQ broker with a configured name is, beside others.
    pub fn is_clustered(&self) -> bool {
        let named =
            self.config.identity.is_some() || self.spec.is_some_and(|spec| spec.hostname.is_some());
        self.config.clustered || (self.program.name == "rabbitmq" && named && self.has_twins())
    }

    /// Whether it is a single broker for its own host, so that `localhost` is right: it is on no overlay network, or that
    /// port of the host leads to it.
    pub fn is_for_its_host(&self, port: Option<u16>, ctx: &CheckContext<'_>) -> bool {
        let containers = || {
            ctx.snapshot
                .hosts
                .iter()
                .filter_map(|host| host.containers.get().ok())
                .flat_map(|it| &it.value)
        };
        let own = self
            .app
            .and_then(|app| containers().find(|container| container.id == app.container));
        let shared =
            |network: &str| !matches!(network, "ingress" | "bridge" | "host" | "docker_gwbridge");
        let on_overlay = match (self.spec, own) {
            (Some(spec), _) => !spec.networks.is_empty(),
            (None, Some(container)) => container
                .attachments
                .iter()
                .any(|attachment| shared(&attachment.name)),
            (None, None) => true,
        };
        let listed = self
            .spec
            .iter()
            .flat_map(|spec| &spec.ports)
            .any(|it| !it.ingress && Some(it.published) == port);
        let opened = self
            .app
            .is_some_and(|app| app.published.iter().any(|it| Some(*it) == port));
        self.program.name == "kafka"
            && self.config.peers.len() <= 1
            && !self.has_twins()
            && (!on_overlay || listed || opened)
    }

    /// Whether a login is valid on only one of its tasks, so that the routing mesh breaks it.
    pub fn needs_session_affinity(&self) -> bool {
        self.program.name == "nifi" && self.config.clustered && self.config.tls && self.has_twins()
    }

    /// Whether a name is one of its service.
    pub fn goes_by(&self, name: &str) -> bool {
        let listed = self.spec.iter().flat_map(|spec| spec.aliases());
        let given = self
            .app
            .into_iter()
            .flat_map(|app| &app.aliases)
            .map(String::as_str);
        listed
            .chain(given)
            .chain([self.service])
            .any(|own| own.eq_ignore_ascii_case(name))
    }

    /// Whether a name leads to the VIP of its service, also inside its container.
    pub fn is_behind_vip(&self, name: &str) -> bool {
        let has_vip =
            |spec: &Service| !spec.dnsrr && !spec.networks.is_empty() && spec.hosts.is_empty();
        self.spec.is_some_and(has_vip) && self.goes_by(name) && self.hostname() != Some(name)
    }

    /// The hostname of its container, or the configured one.
    pub fn hostname(&self) -> Option<&str> {
        match (self.app, self.spec) {
            (Some(app), _) => Some(&app.hostname),
            (None, Some(spec)) => spec.hostname.as_deref(),
            (None, None) => None,
        }
    }

    /// What it advertises, with the purpose.
    pub fn advertised(&self) -> impl Iterator<Item = (&Endpoint, &HostSetting)> {
        self.config
            .endpoints
            .iter()
            .filter_map(|endpoint| Some((endpoint, endpoint.advertise.as_ref()?)))
    }

    /// What it binds, with the purpose.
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

    /// Whether its service publishes a port.
    pub fn is_published(&self) -> bool {
        self.spec.is_some_and(|spec| !spec.ports.is_empty())
    }
}

/// All members that are visible. Missing facts make the check incomplete.
pub fn members<'a>(ctx: &CheckContext<'a>, out: &mut Findings<'_>) -> Vec<Member<'a>> {
    visible_members(ctx, &mut |subject, gap| out.inconclusive(subject, gap))
}

/// The same outside a check. `unseen` gets what could not be read.
pub fn visible_members<'a>(
    ctx: &CheckContext<'a>,
    unseen: &mut dyn FnMut(Subject, Gap),
) -> Vec<Member<'a>> {
    let snapshot = ctx.snapshot;
    let services = snapshot
        .services
        .get()
        .map_err(|gap| unseen(Subject::Cluster, gap))
        .ok();
    let mut members = Vec::new();
    let mut named = &BTreeMap::new();
    let mut configured = BTreeMap::new();
    for host in &snapshot.hosts {
        let Ok(apps) = host.apps.get().map_err(|gap| unseen(Subject::Cluster, gap)) else {
            continue;
        };
        members.extend(
            apps.apps
                .iter()
                .filter(|app| !is_past(app, apps))
                .filter_map(|app| of_container(app, apps, services)),
        );
        named = &apps.named;
        configured.extend(&apps.configured);
    }
    for member in &members {
        if let Some(why) = member.app.and_then(|app| app.unseen.clone()) {
            unseen(
                member.subject(),
                Gap {
                    why,
                    source: member.source.clone(),
                },
            );
        }
        if member
            .app
            .is_some_and(|app| !app.running && !app.unread.is_empty())
        {
            let what = format!(
                "the settings of {}: it ended, and only a manager can read its configs",
                member.name()
            );
            unseen(member.subject(), member.undecidable(&what));
        }
    }
    let Some(services) = services else {
        return members;
    };
    let here: BTreeSet<&str> = members.iter().map(|member| member.service).collect();
    let programs = ctx.index.programs.get_or_init(|| {
        let running = services
            .iter()
            .enumerate()
            .filter(|(_, it)| it.replicas != Some(0) && !it.job);
        running
            .filter_map(|(at, service)| Some((at, Program::of_service(service, named)?)))
            .collect()
    });
    let listed = programs
        .iter()
        .filter_map(|(at, program)| Some((services.value.get(*at)?, *program)));
    let elsewhere = listed.filter(|(service, _)| !here.contains(service.name.as_str()));
    members.extend(
        elsewhere.map(|(it, program)| {
            of_service(it, program, configured.get(&it.id).copied(), services)
        }),
    );
    members
}

/// The first member of each service in which something was found, with the first item and the rest.
pub fn first_per_service<'m, 'a, T, I: IntoIterator<Item = T>>(
    members: &'m [Member<'a>],
    found: impl Fn(&'m Member<'a>) -> I,
) -> impl Iterator<Item = (&'m Member<'a>, T, I::IntoIter)> {
    let mut reported = Vec::new();
    members.iter().filter_map(move |member| {
        if reported.contains(&member.service) {
            return None;
        }
        let mut rest = found(member).into_iter();
        let first = rest.next()?;
        reported.push(member.service);
        Some((member, first, rest))
    })
}

fn of_container<'a>(
    app: &'a App,
    apps: &Sourced<Apps>,
    services: Option<&'a Sourced<Vec<Service>>>,
) -> Option<Member<'a>> {
    let program = Program::named(&app.program)?;
    let spec =
        services.and_then(|services| services.iter().find(|service| service.id == app.service));
    // A container of a removed service, or of its earlier version, does not show the current state.
    if services.is_some() && !spec.is_some_and(|spec| app.running || is_of(app, spec, program)) {
        return None;
    }
    Some(Member {
        program,
        config: program.config(&app.settings, version(&app.image), &app.service_name),
        service: &app.service_name,
        spec,
        app: Some(app),
        source: apps.source.clone(),
    })
}

/// Whether another container of the service runs now with other settings.
fn is_past(app: &App, apps: &Apps) -> bool {
    let is_read = |other: &App| other.running && other.unread.is_empty();
    let instead =
        |it: &App| is_read(it) && it.service == app.service && it.settings != app.settings;
    !app.running && apps.apps.iter().any(instead)
}

/// Whether a container was created from the current version of the service.
fn is_of(app: &App, spec: &Service, program: &Program) -> bool {
    let settings = program.settings_of(spec);
    let hostname = spec
        .hostname
        .as_deref()
        .filter(|hostname| !hostname.contains("{{"));
    let same =
        |setting: &Setting| setting.value.contains("{{") || app.settings.entries.contains(setting);
    hostname.is_none_or(|hostname| hostname == app.hostname) && settings.entries.iter().all(same)
}

fn of_service<'a>(
    service: &'a Service,
    program: &'static Program,
    configured: Option<&Settings>,
    services: &Sourced<Vec<Service>>,
) -> Member<'a> {
    let mut settings = program.settings_of(service);
    if let Some(configured) = configured {
        settings.entries.extend_from_slice(&configured.entries);
        settings.files.extend_from_slice(&configured.files);
    }
    Member {
        program,
        config: program.config(&settings, version(&service.image), &service.name),
        service: &service.name,
        spec: Some(service),
        app: None,
        source: services.source.clone(),
    }
}
