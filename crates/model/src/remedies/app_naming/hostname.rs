//! Chooses the hostname for the tasks of a clustered application.

use crate::CheckContext;
use crate::apps::app_member::Member;
use swarm_facts::service::Service;

/// Chooses a hostname that is not the name of a service, so that it resolves to the task everywhere.
pub fn choose_hostname(member: &Member<'_>) -> String {
    if let Some(known) = known_name(member) {
        return known;
    }

    // Java accepts no `_` in a hostname, so drop the stack's prefix.
    let base = member.service.rsplit('_').next().unwrap_or_default();
    let is_global = member.spec.is_some_and(|spec| spec.replicas.is_none());
    let has_several_tasks = member
        .replicas()
        .map_or_else(|| member.has_twins(), |replicas| replicas > 1);
    unique_name(base, has_several_tasks, is_global)
}

pub(crate) fn has_single_task(member: &Member<'_>) -> bool {
    match member.spec {
        Some(spec) => spec.replicas == Some(1),
        None => !member.has_twins(),
    }
}

/// The present, certified or previous hostname of a single task. Peers and certificates know such a name, unlike a new one.
pub(crate) fn known_name(member: &Member<'_>) -> Option<String> {
    if !has_single_task(member) {
        return None;
    }

    let previous_hostname = member
        .spec
        .and_then(|spec| spec.previous_hostname.as_deref());
    let mut known = member
        .hostname()
        .into_iter()
        .chain(certified_name(member))
        .chain(previous_hostname);
    known
        .find(|name| !name.contains("{{") && is_distinct_hostname(name, member))
        .map(str::to_owned)
}

/// The hostname that a service lacks, going by its siblings: `node1.example` for nifi1, where nifi2 has `node2.example`.
pub(crate) fn name_like_sibling(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    let stem = service
        .name
        .trim_end_matches(|char: char| char.is_ascii_digit());
    let number = &service.name[stem.len()..];
    // Only a numbered service with one task and no hostname yet can follow the pattern of its siblings.
    if number.is_empty() || service.hostname.is_some() || service.replicas != Some(1) {
        return None;
    }

    let services = ctx.snapshot.services.peek()?;
    let mut names = services.iter().filter_map(|sibling| {
        let sibling_number = sibling.name.strip_prefix(stem)?;
        let hostname = sibling.hostname.as_ref()?;
        let is_numbered =
            sibling_number.parse::<u32>().is_ok() && hostname.matches(sibling_number).count() == 1;
        is_numbered.then(|| hostname.replace(sibling_number, number))
    });
    // The name must be neither one of the service itself nor another service's hostname.
    names.find(|name| {
        !service.is_called(name) && !services.iter().any(|other| other.has_hostname(name))
    })
}

/// Picks the name of a single task from its certificate, which often lists all nodes of the cluster.
/// Prefers the task's previous hostname, and then a name like that of its service.
pub fn certified_name<'a>(member: &Member<'a>) -> Option<&'a str> {
    let spec = member.spec.filter(|spec| spec.replicas == Some(1))?;
    let short_name = member.service.rsplit('_').next()?.replace('-', "");
    let certified_names = member
        .app?
        .http_probes
        .iter()
        .flat_map(|probe| &probe.certified_instead);
    let mut usable = certified_names
        .map(String::as_str)
        .filter(|name| is_distinct_hostname(name, member));

    let previous_hostname = usable
        .clone()
        .find(|name| spec.previous_hostname.as_deref() == Some(name));
    previous_hostname.or_else(|| usable.find(|name| name.replace('-', "") == short_name))
}

/// A hostname for each task of a service with this short name.
pub fn unique_name(base: &str, has_several_tasks: bool, is_global: bool) -> String {
    if is_global {
        format!("{base}-{{{{.Node.Hostname}}}}")
    } else if has_several_tasks {
        format!("{base}-{{{{.Task.Slot}}}}")
    } else {
        format!("{base}-1")
    }
}

/// Whether a hostname was set, and is none of the names of the service.
fn is_distinct_hostname(hostname: &str, member: &Member<'_>) -> bool {
    // Without a hostname in the service, the engine uses the start of the container's ID.
    let is_container_id = member
        .app
        .is_some_and(|app| app.container.as_str().starts_with(hostname));
    let names = member
        .spec
        .iter()
        .flat_map(|spec| spec.aliases())
        .chain([member.service]);
    let short_name = member.service.rsplit('_').next();
    !hostname.is_empty()
        && !is_container_id
        && short_name != Some(hostname)
        && names.into_iter().all(|name| name != hostname)
}
