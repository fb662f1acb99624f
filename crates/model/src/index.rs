//! Cached look-ups in a manager's lists, which keep the time of a run linear in the size of the swarm.

use crate::CheckContext;
use crate::engine_history::Restarts;
use crate::listed::items_or_empty;
use crate::tasks::state::ServiceState;
use crate::tasks::task_slots::IndexedSlot;
use crate::vitals::Measured;
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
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
    pub(crate) awaiting_room: OnceLock<HashSet<TaskId>>,
    services_by_id: Table<ServiceId>,
    services_by_name: Table<String>,
    named_servers: OnceLock<Vec<Vec<Dependency>>>,
    pub(crate) restarts: OnceLock<HashMap<NodeId, Restarts>>,
    service_states: OnceLock<HashMap<ServiceId, OnceLock<ServiceState>>>,
    pub(crate) vitals: Measured,
    /// The services that run a known clustered program, each as its position in the list of services and that program.
    pub programs: OnceLock<Vec<(usize, &'static Program)>>,
}

type Table<K> = OnceLock<HashMap<K, Vec<usize>>>;

/// Returns the items of `list` that have `key`, in list order. Builds the table on first use.
fn look_up<'t, 'a, T, K: Eq + Hash, I: IntoIterator<Item = K>>(
    table: &'t Table<K>,
    list: &'a [T],
    keys: fn(&'a T) -> I,
    key: &K,
) -> impl Iterator<Item = &'a T> + Clone + use<'t, 'a, T, K, I> {
    let table = table.get_or_init(|| positions_by_key(list, keys));
    let positions = table.get(key).map(Vec::as_slice).unwrap_or_default();
    positions.iter().filter_map(|position| list.get(*position))
}

fn positions_by_key<'a, T, K: Eq + Hash, I: IntoIterator<Item = K>>(
    list: &'a [T],
    keys: fn(&'a T) -> I,
) -> HashMap<K, Vec<usize>> {
    let mut table: HashMap<K, Vec<usize>> = HashMap::new();
    for (position, item) in list.iter().enumerate() {
        for key in keys(item) {
            let positions = table.entry(key).or_default();
            // An item may have the same key twice.
            if positions.last() != Some(&position) {
                positions.push(position);
            }
        }
    }
    table
}

impl<'a> CheckContext<'a> {
    /// The tasks of a service, including those that have ended.
    pub fn tasks_of<'v>(
        &'v self,
        service: &Service,
    ) -> impl Iterator<Item = &'a Task> + Clone + use<'v, 'a> {
        let tasks = items_or_empty(&self.snapshot.tasks);
        look_up(
            &self.index.tasks_by_service,
            tasks,
            |task| [task.service.clone()],
            &service.id,
        )
    }

    /// The state of a service, which is cached if the service is in the snapshot.
    pub fn state_of(&self, service: &'a Service) -> Cow<'_, ServiceState> {
        let states = self.index.service_states.get_or_init(|| {
            items_or_empty(&self.snapshot.services)
                .iter()
                .map(|service| (service.id.clone(), OnceLock::new()))
                .collect()
        });
        match states.get(&service.id) {
            Some(state) => Cow::Borrowed(state.get_or_init(|| ServiceState::new(service, self))),
            None => Cow::Owned(ServiceState::new(service, self)),
        }
    }

    pub fn task(&self, id: &TaskId) -> Option<&'a Task> {
        // The list is sorted by id.
        let tasks = items_or_empty(&self.snapshot.tasks);
        let position = tasks.binary_search_by(|task| task.id.cmp(id)).ok()?;
        tasks.get(position)
    }

    /// Each service, with the servers that its settings name.
    pub(crate) fn named_servers(&self) -> impl Iterator<Item = (&'a Service, &Vec<Dependency>)> {
        let services = items_or_empty(&self.snapshot.services);
        let servers = self
            .index
            .named_servers
            .get_or_init(|| services.iter().map(Service::named_servers).collect());
        services.iter().zip(servers)
    }

    pub fn service(&self, id: &ServiceId) -> Option<&'a Service> {
        let services = items_or_empty(&self.snapshot.services);
        look_up(
            &self.index.services_by_id,
            services,
            |service| [service.id.clone()],
            id,
        )
        .next()
    }

    /// The service with exactly this name.
    #[doc(hidden)]
    pub fn service_named(&self, name: &str) -> Option<&'a Service> {
        self.services_called(name)
            .find(|service| service.name == name)
    }

    /// Finds a service by its full name, or by its name without the stack's prefix if that is unambiguous.
    pub fn resolve_service(&self, typed: &str) -> Option<&'a Service> {
        let services = items_or_empty(&self.snapshot.services);
        let by_short_name = services.iter().filter(|service| {
            service
                .stack()
                .is_some_and(|stack| service.name == format!("{stack}_{typed}"))
        });
        services
            .iter()
            .find(|service| service.name == typed)
            .or_else(|| only(by_short_name))
    }

    /// The services with this name or alias on any network, in any letter case.
    pub fn services_called<'v>(
        &'v self,
        name: &str,
    ) -> impl Iterator<Item = &'a Service> + Clone + use<'v, 'a> {
        let names = |service: &'a Service| service.names().map(str::to_ascii_lowercase);
        look_up(
            &self.index.services_by_name,
            items_or_empty(&self.snapshot.services),
            names,
            &name.to_ascii_lowercase(),
        )
    }
}
