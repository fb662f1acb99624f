//! Look-ups in the lists of a manager, built once, so that judging takes time in proportion to the swarm.

use crate::CheckContext;
use crate::engine_history::Restarts;
use crate::listed::listed;
use crate::tasks::state::ServiceState;
use crate::tasks::task_slots::IndexedSlot;
use crate::vitals::Measured;
use std::borrow::Cow;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::OnceLock;
use swarm_facts::app::Program;
use swarm_facts::connection::Dependency;
use swarm_facts::only;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeId, ServiceId, TaskId};

/// Positions in the lists of one snapshot. Each table is built at its first use.
#[derive(Default)]
pub struct Index {
    tasks_by_service: Table<ServiceId>,
    pub(crate) slots: OnceLock<HashMap<ServiceId, Vec<IndexedSlot>>>,
    services_by_id: Table<ServiceId>,
    services_by_name: Table<String>,
    named_servers: OnceLock<Vec<Vec<Dependency>>>,
    pub(crate) restarts: OnceLock<HashMap<NodeId, Restarts>>,
    service_states: OnceLock<HashMap<ServiceId, OnceLock<ServiceState>>>,
    pub(crate) vitals: Measured,
    /// The services that run a known clustered program.
    pub programs: OnceLock<Vec<(usize, &'static Program)>>,
}

type Table<K> = OnceLock<HashMap<K, Vec<usize>>>;

/// The items of the list that have the key, in their order.
fn look_up<'t, 'a, T, K: Eq + Hash, I: IntoIterator<Item = K>>(
    table: &'t Table<K>,
    list: &'a [T],
    keys: fn(&'a T) -> I,
    key: &K,
) -> impl Iterator<Item = &'a T> + Clone + use<'t, 'a, T, K, I> {
    let table = table.get_or_init(|| {
        let mut table: HashMap<K, Vec<usize>> = HashMap::new();
        for (at, key) in list
            .iter()
            .enumerate()
            .flat_map(|(at, item)| keys(item).into_iter().map(move |key| (at, key)))
        {
            let places = table.entry(key).or_default();
            if places.last() != Some(&at) {
                places.push(at);
            }
        }
        table
    });
    table
        .get(key)
        .map_or(&[][..], Vec::as_slice)
        .iter()
        .filter_map(|at| list.get(*at))
}

/// The list is sorted by id.
fn task_in<'a>(tasks: &'a [Task], id: &TaskId) -> Option<&'a Task> {
    tasks.get(tasks.binary_search_by(|task| task.id.cmp(id)).ok()?)
}

impl<'a> CheckContext<'a> {
    /// The tasks of a service, also those that ended.
    pub fn tasks_of<'v>(
        &'v self,
        service: &Service,
    ) -> impl Iterator<Item = &'a Task> + Clone + use<'v, 'a> {
        let tasks = listed(&self.snapshot.tasks);
        look_up(
            &self.index.tasks_by_service,
            tasks,
            |task| [task.service.clone()],
            &service.id,
        )
    }

    /// The state of a service of the snapshot. It is worked out once.
    pub fn state_of(&self, service: &'a Service) -> Cow<'_, ServiceState> {
        let states = self.index.service_states.get_or_init(|| {
            listed(&self.snapshot.services)
                .iter()
                .map(|listed| (listed.id.clone(), OnceLock::new()))
                .collect()
        });
        match states.get(&service.id) {
            Some(state) => Cow::Borrowed(state.get_or_init(|| ServiceState::new(service, self))),
            None => Cow::Owned(ServiceState::new(service, self)),
        }
    }

    /// The task with this id.
    pub fn task(&self, id: &TaskId) -> Option<&'a Task> {
        task_in(listed(&self.snapshot.tasks), id)
    }

    /// Each service, with the servers that its settings name.
    pub(crate) fn named_servers(&self) -> impl Iterator<Item = (&'a Service, &Vec<Dependency>)> {
        let services = listed(&self.snapshot.services);
        services.iter().zip(
            self.index
                .named_servers
                .get_or_init(|| services.iter().map(Service::named_servers).collect()),
        )
    }

    /// The service with this id.
    pub fn service(&self, id: &ServiceId) -> Option<&'a Service> {
        let services = listed(&self.snapshot.services);
        look_up(
            &self.index.services_by_id,
            services,
            |service| [service.id.clone()],
            id,
        )
        .next()
    }

    /// The service with this name, or else the only one that has it in its stack file.
    pub fn service_meant(&self, typed: &str) -> Option<&'a Service> {
        let services = listed(&self.snapshot.services);
        let short = services.iter().filter(|service| {
            service
                .stack()
                .is_some_and(|stack| service.name == format!("{stack}_{typed}"))
        });
        services
            .iter()
            .find(|service| service.name == typed)
            .or_else(|| only(short))
    }

    /// The services with this name or alias on any network, in any letter case.
    pub fn services_called<'v>(
        &'v self,
        name: &str,
    ) -> impl Iterator<Item = &'a Service> + Clone + use<'v, 'a> {
        let names = |service: &'a Service| service.names().map(str::to_ascii_lowercase);
        look_up(
            &self.index.services_by_name,
            listed(&self.snapshot.services),
            names,
            &name.to_ascii_lowercase(),
        )
    }
}
