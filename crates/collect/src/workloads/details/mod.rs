//! The log, the files and the data of the services that the user asks about, and the configs that an update has just replaced.

mod configs;
mod data;
mod log;

use crate::workloads::connections::Directory;
use crate::{Artifact, ArtifactLocation, Session, join_all};
use swarm_facts::artifact;
use swarm_facts::container::Container;
use swarm_facts::detail::Detail;
use swarm_facts::service::Service;

/// The most services that are read.
const MAX_SERVICES: usize = 8;

pub(crate) async fn collect_details(session: &Session) -> Vec<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Details>("the logs, configs and files of services");
    let services = Directory::of(session).await.services();
    let focus = session.options.focus.as_deref();
    // The local containers are needed only for a service that the user asks about.
    let containers = match focus {
        Some(_) => session.fact::<artifact::Containers>().await.items(),
        None => &[],
    };

    let names = choose_services(session, services, containers);
    let reads = names
        .into_iter()
        .map(|name| read_service(session, name, services, containers));
    let mut details = join_all(reads).await;

    // The user may also have named a plain container, which belongs to no service.
    let mut running = Directory::of(session).await.containers().iter();
    if let Some(plain) =
        running.find(|listed| listed.service().is_none() && Some(listed.name()) == focus)
    {
        let output = log::read_container_log(session, plain.id.as_str()).await;
        details.push(Detail {
            service: plain.name().to_owned(),
            output,
            ..Detail::default()
        });
    }

    if details.is_empty() {
        Vec::new()
    } else {
        vec![place.collected_as_json(&details)]
    }
}

/// The service that the user has named comes first, then the others in focus, then those whose configs were just replaced.
fn choose_services<'a>(
    session: &Session,
    services: &'a [Service],
    containers: &'a [Container],
) -> Vec<&'a str> {
    let mut names = Vec::new();
    for service in services {
        let has_new_configs =
            !service.replaced_configs.is_empty() && service.was_just_updated(session.taken);
        if session.is_in_focus(&service.name) || has_new_configs {
            names.push(service.name.as_str());
        }
    }
    // A worker cannot list services, and knows their names only from its containers.
    for container in containers {
        if session.is_in_focus(&container.service_name) {
            names.push(container.service_name.as_str());
        }
    }

    let focus = session.options.focus.as_deref();
    names.sort_by_cached_key(|name| (Some(*name) != focus, !session.is_in_focus(name), *name));
    names.dedup();
    names.truncate(MAX_SERVICES);
    names
}

async fn read_service(
    session: &Session,
    name: &str,
    services: &[Service],
    containers: &[Container],
) -> Detail {
    let service = services.iter().find(|service| service.name == name);
    let is_asked = session.is_in_focus(name);
    // A service that the user has not asked about was chosen only for its replaced configs.
    if !is_asked {
        return Detail {
            service: name.to_owned(),
            files: configs::read_files(session, service, None, is_asked).await,
            ..Detail::default()
        };
    }

    let running: Vec<_> = containers
        .iter()
        .filter(|container| container.service_name == name && container.pid != 0)
        .collect();
    let (files, output, unmounted, covered) = tokio::join!(
        configs::read_files(session, service, running.first().copied(), is_asked),
        log::read_service_log(session, service, &running),
        data::find_unmounted_data(session, &running),
        data::find_hidden_image_files(session, &running)
    );
    Detail {
        service: name.to_owned(),
        output,
        files,
        unmounted: unmounted.unwrap_or_default(),
        covered: covered.unwrap_or_default(),
    }
}
