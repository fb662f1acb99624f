//! The services, what each connects to, and the state of those connections.

use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::NodeName;
use swarm_facts::service::Service;
use swarm_model::conditions::State;
use swarm_model::paths::RunningWorkload;
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Finding, Severity, Subject};

/// With more services than this, connections are not drawn.
const MAX_SERVICES_WITH_CONNECTIONS: usize = 300;

/// What a manager knows of the services.
#[derive(Clone, Debug, Default)]
pub struct ServiceMap {
    /// In the order of their names.
    pub services: Vec<MappedService>,
    /// The proxies that are plain containers on the examined nodes.
    pub proxies: Vec<MappedService>,
    /// The number of overlay networks.
    pub networks: usize,
}

/// One service.
#[derive(Clone, Debug)]
pub struct MappedService {
    /// Its name.
    pub name: String,
    /// The node of each running task.
    pub tasks: Vec<NodeName>,
    /// How many should run.
    pub wanted: usize,
    /// Its published ports.
    pub ports: Vec<u16>,
    /// The summary of the first error about the service.
    pub error: Option<String>,
    /// The services that it connects to, by their position, with the state of the connection.
    pub calls: BTreeMap<usize, State>,
}

impl MappedService {
    /// A service with an error is broken. One that only lacks tasks is unknown.
    pub fn state(&self) -> State {
        match self.error {
            Some(_) => State::Broken,
            None if self.tasks.len() < self.wanted => State::Unknown,
            None => State::Holds,
        }
    }
}

/// A service in a tree that begins where requests enter.
pub struct Branch<'a> {
    /// The service.
    pub service: &'a MappedService,
    /// The state of the connection to it; `None` at a root.
    pub hop: Option<State>,
    /// The services that this one connects to. Empty if they appear earlier in the trees.
    pub below: Vec<Self>,
}

impl Branch<'_> {
    /// Whether it, or anything below it, is broken.
    pub fn has_fault(&self) -> bool {
        self.hop == Some(State::Broken)
            || self.service.error.is_some()
            || self.below.iter().any(Self::has_fault)
    }
}

impl ServiceMap {
    /// `None` without the lists of a manager.
    pub(super) fn find(
        ctx: &CheckContext<'_>,
        vitals: &Vitals,
        found: &[&Finding],
    ) -> Option<Self> {
        let has_manager_lists =
            ctx.snapshot.tasks.peek().is_some() && ctx.snapshot.nodes.peek().is_some();
        if !has_manager_lists {
            return None;
        }
        let listed = ctx.snapshot.services.peek()?;

        let errors = first_error_by_subject(found);

        let mut services = Vec::new();
        for service in listed {
            let state = ctx.state_of(service);
            let calls = if listed.len() <= MAX_SERVICES_WITH_CONNECTIONS {
                connections_from(&service.name, vitals, listed)
            } else {
                BTreeMap::new()
            };
            // A service that needs no further task is shown as complete, whatever its spec asks for.
            let wanted = if state.lacks_tasks() {
                state.wanted
            } else {
                state.running.len()
            };
            let ports: BTreeSet<_> = service.ports.iter().map(|port| port.published).collect();
            services.push(MappedService {
                name: service.name.clone(),
                tasks: state.nodes.clone(),
                wanted,
                ports: ports.into_iter().collect(),
                error: errors.get(&Subject::from(service)).map(ToString::to_string),
                calls,
            });
        }

        let mut proxies = Vec::new();
        for proxy in plain_proxy_names(ctx)
            .into_iter()
            .filter_map(|name| RunningWorkload::called(name, ctx))
        {
            proxies.push(MappedService {
                name: proxy.name.to_owned(),
                tasks: Vec::from_iter(proxy.container.map(|(_, node)| node.clone())),
                wanted: 1,
                ports: proxy
                    .published()
                    .into_iter()
                    .map(|(published, _)| published)
                    .collect(),
                error: errors
                    .get(&Subject::workload(proxy.name))
                    .map(ToString::to_string),
                calls: connections_from(proxy.name, vitals, listed),
            });
        }

        let networks = ctx
            .snapshot
            .hosts
            .first()?
            .networks
            .items()
            .iter()
            .filter(|network| network.driver == "overlay")
            .count();
        Some(Self {
            services,
            proxies,
            networks,
        })
    }

    /// All services as trees: first those with a fault, then those with a published port.
    pub fn trees(&self) -> Vec<Branch<'_>> {
        let servers: BTreeSet<usize> = self
            .services
            .iter()
            .flat_map(|service| service.calls.keys().copied())
            .collect();
        let mut roots: Vec<usize> = (0..self.services.len()).collect();
        // Prefer as roots the services that publish a port, that nothing calls, and that call others.
        roots.sort_by_cached_key(|index| {
            let service = &self.services[*index];
            (
                service.ports.is_empty(),
                servers.contains(index),
                service.calls.is_empty(),
            )
        });

        let mut shown = BTreeSet::new();
        let mut trees = Vec::new();
        for proxy in &self.proxies {
            let below = proxy
                .calls
                .iter()
                .map(|(server, state)| self.branch(*server, Some(*state), &mut shown));
            trees.push(Branch {
                service: proxy,
                hop: None,
                below: below.collect(),
            });
        }
        for root in roots {
            if !shown.contains(&root) {
                trees.push(self.branch(root, None, &mut shown));
            }
        }
        // `false` sorts first, so the trees with a fault lead.
        trees.sort_by_cached_key(|tree| !tree.has_fault());
        trees
    }

    /// The tree below one service. A service that is already `shown` becomes a leaf, which also ends cycles.
    fn branch(&self, index: usize, hop: Option<State>, shown: &mut BTreeSet<usize>) -> Branch<'_> {
        let service = &self.services[index];
        let is_new = shown.insert(index);
        if !is_new {
            return Branch {
                service,
                hop,
                below: Vec::new(),
            };
        }
        let below = service
            .calls
            .iter()
            .map(|(server, state)| self.branch(*server, Some(*state), shown));
        Branch {
            service,
            hop,
            below: below.collect(),
        }
    }
}

/// The summary of the first error about each subject.
pub(super) fn first_error_by_subject<'a>(found: &[&'a Finding]) -> BTreeMap<&'a Subject, &'a str> {
    let mut errors = BTreeMap::new();
    for finding in found {
        if finding.severity == Severity::Error {
            errors
                .entry(&finding.subject)
                .or_insert(finding.summary.as_str());
        }
    }
    errors
}

/// The names of the proxies that run as plain containers, outside any service.
fn plain_proxy_names<'a>(ctx: &CheckContext<'a>) -> BTreeSet<&'a str> {
    ctx.snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items())
        .filter(|client| client.service.is_empty() && client.routing.is_some())
        .map(|client| client.label())
        .collect()
}

/// The services that a workload connects to, by their position, with the state of each connection.
fn connections_from(client: &str, vitals: &Vitals, listed: &[Service]) -> BTreeMap<usize, State> {
    let mut calls = BTreeMap::new();
    for (vital, connection) in vitals
        .connections()
        .filter(|(_, connection)| connection.client == client && connection.server != client)
    {
        // A server that is no service, such as an external host, is not on the map.
        let Some(index) = listed
            .iter()
            .position(|service| service.name == connection.server)
        else {
            continue;
        };
        let state = vital.state();
        // Several settings may name one server, and only some of them have a port to probe.
        // So a broken connection wins, and then any that was measured.
        let known = calls.entry(index).or_insert(state);
        if state == State::Broken || *known == State::Unknown {
            *known = state;
        }
    }
    calls
}
