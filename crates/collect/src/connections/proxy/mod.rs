//! The configuration of the proxy in a container, and its routes.

mod files;
mod loaded;
mod rejections;

use super::directory::Directory;
use super::inspected::Inspected;
use crate::netns::Process;
use files::Reader;
use std::collections::BTreeSet;
use swarm_facts::GapReason;
use swarm_facts::connection::routes::{RouteTable, caddy, traefik};
use swarm_facts::connection::{
    Dependency, Origin, PROXY_FILES, Proxy, sockets, traefik_flags, traefik_routes, upstreams,
};
use swarm_facts::host::{Listener, Owner};
use swarm_facts::service::Service;

pub(super) use rejections::note_rejections;

/// The most routes of a proxy that are kept.
const MAX_ROUTES: usize = 2_000;

/// Paths, each with the text of its file.
pub(super) type Files = Vec<(String, String)>;

/// All of it is empty for a container that is no proxy.
#[derive(Default)]
pub(super) struct Configuration {
    pub(super) files: Vec<(Proxy, Files)>,
    /// The file with the static configuration of a Traefik, and its options.
    pub(super) static_file: Option<(String, Vec<String>)>,
    pub(super) table: Option<RouteTable>,
}

impl Configuration {
    /// Reads a container on this node. The thread has to be in its network namespace already.
    pub(super) fn read(
        process: &Process,
        inspected: &Inspected,
        listeners: &[Listener],
        directory: &Directory,
    ) -> Self {
        let (args, config) = (inspected.args.as_deref().unwrap_or_default(), &inspected.config);
        let running = running_proxy(listeners, &config.image);
        let mut reader = Reader::new(process);
        let mut configuration = Self::default();
        // The command may name another file than the usual one.
        let named = args.iter().skip_while(|arg| !["-c", "-f", "--config"].contains(&arg.as_str())).nth(1);
        let named = running
            .zip(named.map(String::as_str).filter(|path| path.starts_with('/') && !path.contains(' ')));
        for (proxy, main) in named.into_iter().chain(PROXY_FILES) {
            if proxy != Proxy::Traefik && configuration.files_of(proxy).is_empty() {
                configuration.add(proxy, reader.with_includes(proxy, main));
            }
        }

        let Some(proxy) = running else { return configuration };
        let table = if proxy == Proxy::Traefik {
            let read = |path: &str| super::files::text(process, path);
            configuration.static_file =
                super::files::traefik("traefik", args, |name| config.variable(name), read);
            let options = configuration.traefik_options(args, config.env.as_deref().unwrap_or_default());
            configuration.add(
                proxy,
                traefik_routes(&options).map(|pattern| reader.below(&pattern)).unwrap_or_default(),
            );
            Some(traefik::declared(options, configuration.files_of(proxy), &directory.labelled()))
        } else {
            RouteTable::from_files(proxy, configuration.files_of(proxy))
        };
        let Some(mut table) = table else { return configuration };
        if proxy == Proxy::Caddy && args.iter().any(|arg| arg == "docker-proxy") {
            // It reads the Caddyfile of its image only if it is told to.
            table.routes.clear();
            caddy::add_labels(&mut table, &directory.labelled());
        }
        table.unread = reader.unread.or(table.unread);
        loaded::compare(&mut table, process, inspected, listeners);
        configuration.table = Some(bounded(table));
        configuration
    }

    /// What the configs and the arguments of a service on another node show.
    pub(super) fn of_service(service: &Service, texts: &Files, directory: &Directory) -> Self {
        let mut configuration = Self::default();
        let running = Proxy::in_image(&service.image);
        if running == Some(Proxy::Traefik) {
            let read = |path: &str| texts.iter().find(|(own, _)| own == path).map(|(_, text)| text.clone());
            configuration.static_file = super::files::traefik(
                &service.image,
                &service.args,
                |name| service.env.get(name).cloned(),
                read,
            );
            let variables: Vec<String> =
                service.env.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let options = configuration.traefik_options(&service.args, &variables);
            if let Some(pattern) =
                traefik_routes(&options).and_then(|pattern| glob::Pattern::new(&pattern).ok())
            {
                configuration.add(
                    Proxy::Traefik,
                    texts.iter().filter(|(path, _)| pattern.matches(path)).cloned().collect(),
                );
            }
            let mut labelled = directory.labelled();
            labelled.retain(|workload| !workload.is_container);
            configuration.table =
                Some(traefik::declared(options, configuration.files_of(Proxy::Traefik), &labelled));
        } else if let Some(proxy) = texts.iter().find_map(|(path, _)| Proxy::of_path(path)) {
            configuration.add(proxy, texts.clone());
            // A template has variables in place of its addresses.
            let is_read = |(path, _): &&(String, String)| {
                Proxy::of_path(path).is_some() && !path.ends_with(".template")
            };
            configuration.table =
                RouteTable::from_files(proxy, &texts.iter().filter(is_read).cloned().collect::<Files>());
        }
        configuration.table = configuration.table.map(bounded);
        configuration
    }

    fn add(&mut self, proxy: Proxy, files: Files) {
        if !files.is_empty() {
            self.files.push((proxy, files));
        }
    }

    pub(super) fn files_of(&self, proxy: Proxy) -> &[(String, String)] {
        self.files.iter().find(|(own, _)| *own == proxy).map_or(&[], |(_, files)| files)
    }

    fn traefik_options(&self, args: &[String], variables: &[String]) -> Vec<String> {
        self.static_file
            .as_ref()
            .map_or_else(|| traefik_flags(args, variables), |(_, options)| options.clone())
    }

    /// Adds the servers in its files, and the other backends of its routes.
    pub(super) fn add_upstreams(&self, dependencies: &mut Vec<Dependency>) {
        for (proxy, files) in &self.files {
            dependencies.extend(upstreams(*proxy, files));
        }
        let named = dependencies.iter().filter(|known| known.origin != Origin::Asked);
        let mut known: BTreeSet<_> = named.map(|known| (known.host.clone(), known.port)).collect();
        for route in self.table.iter().flat_map(|table| &table.routes) {
            for backend in &route.backends {
                if known.insert((backend.host.clone(), Some(backend.port))) {
                    let is_labelled = route.owner.as_ref() == Some(&backend.host);
                    let origin = if is_labelled { Origin::Label } else { Origin::LoadedRoute };
                    dependencies.push(Dependency::new(&backend.host, Some(backend.port), origin));
                }
            }
        }
    }
}

/// The proxy that listens in a container. An image may have the files of one that its command does not start.
fn running_proxy(listeners: &[Listener], image: &str) -> Option<Proxy> {
    sockets(listeners)
        .find_map(|socket| match &socket.owner {
            Owner::Process { name, .. } => Proxy::in_image(name),
            _ => Proxy::in_image(image),
        })
        .or(Proxy::in_image(image).filter(|proxy| *proxy == Proxy::Traefik))
}

fn bounded(mut table: RouteTable) -> RouteTable {
    if table.routes.len() > MAX_ROUTES {
        let what =
            format!("the proxy has {} routes, and swarm-doctor reads {MAX_ROUTES}", table.routes.len());
        table.unread = Some(GapReason::Undecidable { what });
        table.routes.truncate(MAX_ROUTES);
    }
    table
}
