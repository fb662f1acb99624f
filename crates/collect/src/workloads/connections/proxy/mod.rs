//! The configuration of the proxy in a container, and its routes.

mod files;
mod loaded;
mod program;
mod rejections;

use super::directory::Directory;
use super::inspected::{Inspected, find_variable};
use super::processes::Processes;
use crate::workloads::netns::Process;
use files::Reader;
use program::Program;
use std::collections::BTreeSet;
use std::path::Path;
use swarm_facts::GapReason;
use swarm_facts::connection::routes::{Labelled, RouteTable, caddy, traefik, traefik_obstacles};
use swarm_facts::connection::{
    Dependency, Origin, PROXY_FILES, Proxy, prometheus_targets, traefik_files, traefik_flags,
    traefik_options, traefik_routes,
};
use swarm_facts::host::Listener;
use swarm_facts::service::Service;

pub(super) use rejections::note_rejections;

/// The most routes of a proxy that are kept.
const MAX_ROUTES: usize = 2_000;

/// The includes in the main file of the common nginx images.
const USUAL_INCLUDES: &str =
    "include conf.d/*.conf; include http.d/*.conf; include sites-enabled/*;";
/// At its start, the official image of nginx fills in the variables of these templates, and includes the result.
const TEMPLATES: &str = "include /etc/nginx/templates/*.conf.template;";

/// Paths, each with the text of its file.
pub(super) type Files = Vec<(String, String)>;

/// The files and routes of a container's proxies. Empty if the container runs none.
#[derive(Default)]
pub(super) struct Configuration {
    pub(super) files: Vec<(Proxy, Files)>,
    /// The file with the static configuration of a Traefik, and its options.
    pub(super) static_file: Option<(String, Vec<String>)>,
    pub(super) table: Option<RouteTable>,
    /// Set if there are files of a proxy, but it is unknown whether the proxy runs.
    pub(super) doubt: Option<GapReason>,
}

impl Configuration {
    /// Reads the files of the programs that run in a container on this node. The thread has to be in its network namespace already.
    pub(super) fn read(
        process: &Process,
        inspected: &Inspected,
        listeners: &[Listener],
        directory: &Directory,
    ) -> Self {
        let processes = Processes::below(process.pid(), Path::new("/proc"));
        let programs = Program::among(&processes);
        let mut reader = Reader::new(process);
        let mut configuration = Self::default();
        for program in &programs {
            configuration.add(program.proxy, reader.read_program_files(program));
        }
        if programs.is_empty() && !processes.is_complete && has_proxy_files(process) {
            let what =
                "the container has the files of a proxy, and not all of its processes could be read".into();
            configuration.doubt = Some(GapReason::Undecidable { what });
        }

        // Prometheus has targets, but no routes.
        let Some(program) = programs
            .iter()
            .find(|program| program.proxy != Proxy::Prometheus)
        else {
            return configuration;
        };
        let table = if program.proxy == Proxy::Traefik {
            let variables = inspected.config.env.as_deref().unwrap_or_default();
            let read = |path: &str| super::files::read_text(process, path);
            Some(configuration.read_traefik(
                program,
                variables,
                read,
                &mut reader,
                &directory.labelled(),
            ))
        } else {
            RouteTable::from_files(program.proxy, configuration.files_of(program.proxy))
        };
        let Some(mut table) = table else {
            return configuration;
        };

        // The plugin caddy-docker-proxy takes routes from labels.
        if program.proxy == Proxy::Caddy && program.has_word("docker-proxy") {
            caddy::add_labels(&mut table, &directory.labelled());
        }
        table.unread = reader.unread.or(table.unread);
        loaded::note_loaded_routes(
            &mut table, process, &processes, inspected, listeners, directory,
        );
        if program.proxy == Proxy::Traefik {
            traefik_obstacles::note_unhealthy(&mut table, &directory.unhealthy());
        }
        configuration.table = Some(limit_routes(table));
        configuration
    }

    /// Derives the configuration of a service on another node from its configs and arguments.
    pub(super) fn of_service(service: &Service, texts: &Files, labelled: &[Labelled<'_>]) -> Self {
        let mut configuration = Self::default();
        let started = Program::of_service(service);
        let is_known_to_run = started.is_some();
        let Some(program) = started.or_else(|| guess_program(service, texts)) else {
            return configuration;
        };

        let mut reader = Reader::new(texts);
        let mut table = if program.proxy == Proxy::Traefik {
            let variables: Vec<String> = service
                .env
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            let read = |path: &str| find_text(texts, path);
            let mut table =
                configuration.read_traefik(&program, &variables, read, &mut reader, labelled);
            traefik_obstacles::note_wildcards(&mut table, || {
                loaded::traefik_version_in_tag(&service.image)
            });
            Some(table)
        } else {
            let files = if program.proxy == Proxy::Nginx {
                nginx_configs(&program, &mut reader)
            } else {
                reader.read_program_files(&program)
            };
            if files.is_empty() {
                return configuration;
            }
            let table = routes_without_templates(program.proxy, &files);
            configuration.add(program.proxy, files);
            table
        };

        if !is_known_to_run {
            let what = format!(
                "{} runs on another node, and neither its image nor its command shows whether a proxy reads its files",
                service.name
            );
            // The files may be unused, so their routes must not be reported as the proxy's.
            if let Some(table) = &mut table {
                table.keep_servers();
                table.routes.clear();
                table.unread = Some(GapReason::Undecidable { what: what.clone() });
            }
            configuration.doubt = Some(GapReason::Undecidable { what });
        }
        configuration.table = table.map(limit_routes);
        configuration
    }

    /// Reads the static configuration of a Traefik, and the route files that it names. `read` gives the text at a path.
    fn read_traefik(
        &mut self,
        program: &Program,
        variables: &[String],
        read: impl Fn(&str) -> Option<String>,
        reader: &mut Reader<'_>,
        labelled: &[Labelled<'_>],
    ) -> RouteTable {
        let variable = |name: &str| find_variable(variables, name);
        self.static_file = traefik_files(&program.words, variable)
            .into_iter()
            .find_map(|path| {
                let options = traefik_options(&path, &read(&path)?);
                Some((path, options))
            });
        let options = match &self.static_file {
            Some((_, options)) => options.clone(),
            None => traefik_flags(&program.words, variables),
        };

        if let Some(pattern) = traefik_routes(&options) {
            self.add(Proxy::Traefik, reader.read_tree(&pattern));
        }
        traefik::declared_routes(options, self.files_of(Proxy::Traefik), labelled)
    }

    fn add(&mut self, proxy: Proxy, files: Files) {
        if !files.is_empty() {
            self.files.push((proxy, files));
        }
    }

    pub(super) fn files_of(&self, proxy: Proxy) -> &[(String, String)] {
        self.files
            .iter()
            .find(|(owner, _)| *owner == proxy)
            .map_or(&[], |(_, files)| files)
    }

    /// The text of a file that a program reads.
    pub(super) fn text(&self, path: &str) -> Option<String> {
        self.files
            .iter()
            .find_map(|(_, files)| find_text(files, path))
    }

    /// Removes the servers that come from proxy files which no proxy is known to read. A server with a logged failure is in use, so it stays.
    pub(super) fn remove_unused(&self, dependencies: &mut Vec<Dependency>) {
        let paths_in_use: BTreeSet<&String> = self
            .files
            .iter()
            .flat_map(|(_, files)| files)
            .map(|(path, _)| path)
            .collect();
        dependencies.retain(|dependency| match &dependency.origin {
            _ if dependency.failure.is_some() => true,
            // The server comes from the files of a proxy, so it counts if that proxy certainly runs.
            Origin::File { proxy: Some(_), .. } => self.doubt.is_none(),
            // The server comes from the search of all settings files, which also finds proxy files that nothing includes.
            Origin::File { at, .. } => {
                let is_proxy_file =
                    Proxy::of_path(&at.path).is_some() || at.path.starts_with("/etc/traefik/");
                !is_proxy_file || paths_in_use.contains(&at.path)
            }
            _ => true,
        });
    }

    /// Adds the servers that the files name, and the other backends of the routes.
    pub(super) fn add_upstreams(&self, dependencies: &mut Vec<Dependency>) {
        for (proxy, files) in &self.files {
            // Of several proxies in one container, only the first has its routes stored.
            let has_stored_routes = self
                .table
                .as_ref()
                .is_some_and(|table| table.proxy == *proxy);
            if *proxy == Proxy::Prometheus {
                dependencies.extend(prometheus_targets(files));
            } else if !has_stored_routes && let Some(table) = RouteTable::from_files(*proxy, files)
            {
                dependencies.extend(table.servers_in_files());
            }
        }

        if let Some(table) = &self.table {
            table.add_dependencies(dependencies);
        }
    }
}

fn has_proxy_files(process: &Process) -> bool {
    PROXY_FILES
        .iter()
        .any(|(_, path)| process.modified(path).is_some())
}

/// Guesses the proxy from the name of the image, or from the paths of the configs.
fn guess_program(service: &Service, configs: &Files) -> Option<Program> {
    program::proxy_in_image(&service.image)
        .or_else(|| configs.iter().find_map(|(path, _)| Proxy::of_path(path)))
        .map(Program::assumed)
}

fn find_text(files: &Files, wanted: &str) -> Option<String> {
    let (_, text) = files.iter().find(|(path, _)| path == wanted)?;
    Some(text.clone())
}

/// Finds the configs of a service that nginx reads. The image's own files are not available, so the list starts with a made-up
/// main file that has the image's usual includes.
fn nginx_configs(program: &Program, reader: &mut Reader<'_>) -> Files {
    let mut files = reader.read_program_files(program);
    let (folder, includes) = match files.first() {
        Some((main, _)) => (
            main.rsplit_once('/').map_or("", |(folder, _)| folder),
            format!("include {main};"),
        ),
        None => ("/etc/nginx", USUAL_INCLUDES.to_owned()),
    };
    // The made-up file has no name. Its path only gives the folder against which relative includes are resolved.
    let made_up = (format!("{folder}/"), format!("{includes} {TEMPLATES}"));
    files.insert(0, made_up);

    let files = reader.with_includes(Proxy::Nginx, files);
    let has_more_than_made_up_file = files.len() > 1;
    if has_more_than_made_up_file {
        files
    } else {
        Vec::new()
    }
}

/// A template has variables in place of its names and addresses, so only its fixed servers count.
fn routes_without_templates(proxy: Proxy, files: &Files) -> Option<RouteTable> {
    let whole = RouteTable::from_files(proxy, files)?;
    let plain: Files = files
        .iter()
        .filter(|(path, _)| !path.ends_with(".template"))
        .cloned()
        .collect();
    if plain.len() == files.len() {
        return Some(whole);
    }
    Some(RouteTable {
        other_servers: whole.servers_in_files(),
        ..RouteTable::from_files(proxy, &plain)?
    })
}

fn limit_routes(mut table: RouteTable) -> RouteTable {
    if table.routes.len() > MAX_ROUTES {
        let what = format!(
            "the proxy has {} routes, and swarm-doctor reads {MAX_ROUTES}",
            table.routes.len()
        );
        table.unread = Some(GapReason::Undecidable { what });
        table.keep_servers();
        table.routes.truncate(MAX_ROUTES);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITE: &str = "server { location / { proxy_pass http://shop:81; } }";
    const OLD_SITE: &str = "server { location / { proxy_pass http://gone:81; } }";

    /// The servers that count for a service on another node, and its routes.
    fn elsewhere(image: &str, configs: &[(&str, &str)]) -> (Vec<String>, RouteTable) {
        let service = Service {
            name: "front".into(),
            image: image.into(),
            ..Service::default()
        };
        let texts = configs
            .iter()
            .map(|(path, text)| ((*path).to_owned(), (*text).to_owned()))
            .collect();
        let configuration = Configuration::of_service(&service, &texts, &[]);
        let mut servers = Vec::new();
        configuration.add_upstreams(&mut servers);
        configuration.remove_unused(&mut servers);
        (
            servers.iter().map(ToString::to_string).collect(),
            configuration.table.unwrap(),
        )
    }

    #[test]
    fn a_config_counts_only_if_nginx_includes_it() {
        let in_image = [
            ("/etc/nginx/conf.d/a.conf", SITE),
            ("/etc/nginx/conf.d/old.conf.bak", OLD_SITE),
        ];
        let with_main = [
            ("/etc/nginx/conf.d/old.conf", OLD_SITE),
            ("/etc/nginx/nginx.conf", "http { include shop; }"),
            ("/etc/nginx/shop", SITE),
        ];
        for configs in [&in_image[..], &with_main] {
            let (servers, table) = elsewhere("nginx:1.27", configs);
            assert_eq!(servers, ["shop:81"]);
            assert_eq!((table.routes.len(), table.unread), (1, None));
        }
    }

    #[test]
    fn a_template_has_servers_and_no_routes() {
        let (servers, table) = elsewhere(
            "nginx:1.27",
            &[("/etc/nginx/templates/a.conf.template", SITE)],
        );
        assert_eq!(servers, ["shop:81"]);
        assert_eq!(table.routes, []);
    }

    #[test]
    fn the_routes_of_a_program_that_may_not_run_are_unknown() {
        let (servers, table) = elsewhere("shop/front", &[("/etc/nginx/nginx.conf", OLD_SITE)]);
        assert!(servers.is_empty() && table.routes.is_empty(), "{servers:?}");
        assert!(table.unread.unwrap().is_inconclusive());
    }
}
