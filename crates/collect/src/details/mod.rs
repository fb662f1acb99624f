//! The log, the files and the data of the services that the user asks about, and the configs that an update has just replaced.

mod configs;
mod data;
mod log;

use crate::connections::Directory;
use crate::{Artifact, ArtifactLocation, Session, join_all};
use swarm_facts::artifact;
use swarm_facts::detail::Detail;

/// The most services that are read.
const MAX_SERVICES: usize = 8;

pub(super) async fn details(session: &Session) -> Vec<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Details>("the logs, configs and files of services");
    let services = Directory::of(session).await.services();
    let focus = session.options.focus.as_deref();
    let containers = match focus {
        Some(_) => session.fact::<artifact::Containers>().await.items(),
        None => &[],
    };
    let is_asked = |name: &str| session.is_in_focus(name);
    let wanted = services.iter().filter(|service| {
        is_asked(&service.name)
            || !service.replaced_configs.is_empty() && service.was_just_updated(session.taken)
    });
    let here = containers
        .iter()
        .map(|container| container.service_name.as_str())
        .filter(|name| is_asked(name));
    let mut names: Vec<&str> = wanted
        .map(|service| service.name.as_str())
        .chain(here)
        .collect();
    names.sort_by_cached_key(|name| (Some(*name) != focus, !is_asked(name), *name));
    names.dedup();
    let read = async |name: &str| {
        let service = services.iter().find(|service| service.name == name);
        let own = containers.iter().filter(|container| {
            container.service_name == name && container.pid != 0 && is_asked(name)
        });
        let own: Vec<_> = own.collect();
        let files = configs::files(session, service, own.first().copied(), is_asked(name));
        if !is_asked(name) {
            return Detail {
                service: name.to_owned(),
                files: files.await,
                ..Detail::default()
            };
        }
        let (files, output, unmounted, covered) = tokio::join!(
            files,
            log::output(session, service, &own),
            data::unmounted(session, &own),
            data::covered(session, &own)
        );
        Detail {
            service: name.to_owned(),
            output,
            files,
            unmounted: unmounted.unwrap_or_default(),
            covered: covered.unwrap_or_default(),
        }
    };
    let mut details = join_all(names.into_iter().take(MAX_SERVICES).map(read)).await;
    let mut running = Directory::of(session).await.containers().iter();
    if let Some(plain) =
        running.find(|listed| listed.service().is_none() && Some(listed.name()) == focus)
    {
        let output = log::of_plain_container(session, plain.id.as_str()).await;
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
