//! Draws a stack that works, and writes it down as its owner would.

use super::super::parts::Random;
use super::{MEMBERS, images};
use serde_json::{Value, json};
use std::fmt;

const NETWORKS: [&str; 3] = ["default", "front", "back"];

/// The services of one swarm.
pub(super) struct Stack {
    pub(super) number: u64,
    pub(super) services: Vec<Service>,
}

pub(super) struct Service {
    pub(super) name: String,
    pub(super) program: Program,
    pub(super) mode: Mode,
    /// The first port that it listens on, and the number of ports from there on.
    target: u16,
    pub(super) port_count: u16,
    pub(super) published: Option<Published>,
    uses_dnsrr: bool,
    networks: Vec<&'static str>,
}

pub(super) enum Program {
    /// A page with the name of the service, and one that asks its cache.
    Web {
        has_leftovers: bool,
        cache: Option<String>,
    },
    /// nginx in front of all web services that have no published port.
    Proxy,
    /// Answers each connection or datagram with the name of the service.
    Echo(&'static [Protocol]),
    Cache,
    /// Prints a line and ends.
    Job,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Tcp,
    Udp,
}

#[derive(Clone, Copy)]
pub(super) enum Mode {
    Replicated(usize),
    /// One replica on this node.
    Pinned(&'static str),
    Global,
}

#[derive(Clone, Copy)]
pub(super) struct Published {
    pub(super) first_port: u16,
    uses_host_mode: bool,
}

impl Stack {
    pub(super) fn draw(number: u64, random: &mut Random) -> Self {
        let networks = &NETWORKS[..*random.pick(&[1, 2, 2, 3])];
        let mut services = Vec::new();
        for position in 0..*random.pick(&[2, 3, 3, 4, 4, 5, 8]) {
            services.push(Service::draw(position, networks, random));
        }
        let mut stack = Self { number, services };
        stack.connect_caches();
        stack.add_proxy(random);
        stack
    }

    /// Gives each cache a client. One that finds none is published, so that the oracle can reach it.
    fn connect_caches(&mut self) {
        for at in 0..self.services.len() {
            if !matches!(self.services[at].program, Program::Cache) {
                continue;
            }
            let (name, network) = (
                self.services[at].name.clone(),
                self.services[at].networks[0],
            );
            let is_free = |service: &&mut Service| {
                matches!(service.program, Program::Web { cache: None, .. })
            };
            if let Some(client) = self.services.iter_mut().find(is_free) {
                client.join(network);
                if let Program::Web { cache, .. } = &mut client.program {
                    *cache = Some(name);
                }
            } else if self.services[at].published.is_none() {
                self.services[at].published = Some(Published {
                    first_port: 6379 + at as u16,
                    uses_host_mode: false,
                });
                self.services[at].uses_dnsrr = false;
            }
        }
    }

    fn add_proxy(&mut self, random: &mut Random) {
        let mut proxy = Service {
            name: "proxy".to_owned(),
            program: Program::Proxy,
            mode: *random.pick(&[Mode::Replicated(1), Mode::Replicated(1), Mode::Global]),
            target: 80,
            port_count: 1,
            published: Some(Published {
                first_port: 80,
                uses_host_mode: false,
            }),
            uses_dnsrr: false,
            networks: Vec::new(),
        };
        self.backends()
            .for_each(|backend| proxy.join(backend.networks[0]));
        if !proxy.networks.is_empty() {
            self.services.push(proxy);
        }
    }

    /// The services behind the proxy.
    pub(super) fn backends(&self) -> impl Iterator<Item = &Service> {
        let is_backend = |service: &&Service| {
            matches!(service.program, Program::Web { .. }) && service.published.is_none()
        };
        self.services.iter().filter(is_backend)
    }

    pub(super) fn name(&self) -> String {
        format!("site{}", self.number)
    }

    /// The stack file. The text of [`Self::config_of`] lies beside it.
    pub(super) fn file(&self, engine: &str) -> Value {
        let mut file =
            json!({"version": "3.9", "networks": {"front": {}, "back": {"attachable": true}}});
        for service in &self.services {
            let (name, mut entry) = (&service.name, service.entry(engine));
            if self.config_of(service).is_some() {
                let folder = if matches!(service.program, Program::Proxy) {
                    "conf.d"
                } else {
                    "stream.d"
                };
                entry["configs"] =
                    json!([{"source": name, "target": format!("/etc/nginx/{folder}/site.conf")}]);
                file["configs"][name] = json!({"file": format!("./{name}.conf")});
            }
            file["services"][name] = entry;
        }
        file
    }

    /// What nginx does in this service, if it runs nginx.
    pub(super) fn config_of(&self, service: &Service) -> Option<String> {
        match service.program {
            Program::Proxy => Some(self.backends().map(Service::proxy_host).collect()),
            Program::Echo(protocols) => {
                let mut text = "server {\n".to_owned();
                for protocol in protocols {
                    let option = if *protocol == Protocol::Udp {
                        " udp"
                    } else {
                        ""
                    };
                    text += &format!("  listen {}{option};\n", service.range_from(service.target));
                }
                Some(format!("{text}  return {};\n}}\n", service.name))
            }
            Program::Web { .. } | Program::Cache | Program::Job => None,
        }
    }
}

impl Service {
    fn draw(position: u16, networks: &[&'static str], random: &mut Random) -> Self {
        const ECHOES: [&[Protocol]; 3] = [
            &[Protocol::Udp],
            &[Protocol::Udp],
            &[Protocol::Tcp, Protocol::Udp],
        ];
        let (kind, program, targets): (_, _, &[u16]) = match random.pick(&[0, 0, 0, 1, 1, 2, 3]) {
            0 => (
                "web",
                Program::Web {
                    has_leftovers: random.one_in(2),
                    cache: None,
                },
                &[80, 3000, 8080],
            ),
            1 => (
                "echo",
                Program::Echo(random.pick::<&[Protocol]>(&ECHOES)),
                &[53, 514, 5060],
            ),
            2 => ("cache", Program::Cache, &[6379]),
            _ => ("job", Program::Job, &[0]),
        };
        let is_published = match program {
            Program::Echo(_) => true,
            Program::Job => false,
            _ => random.one_in(2),
        };
        let uses_host_mode = is_published && random.one_in(3);
        let pinned = Mode::Pinned(random.pick::<&str>(&MEMBERS));
        let mode = match program {
            Program::Cache => pinned,
            _ if uses_host_mode => *random.pick(&[pinned, Mode::Global]),
            _ => *random.pick(&[
                Mode::Replicated(1),
                Mode::Replicated(1),
                Mode::Replicated(2),
                pinned,
                Mode::Global,
            ]),
        };
        let has_range = is_published && !matches!(program, Program::Cache) && random.one_in(3);
        let mut service = Self {
            name: format!("{kind}{position}"),
            program,
            mode,
            target: *random.pick(targets),
            port_count: if has_range { *random.pick(&[2, 3]) } else { 1 },
            published: is_published.then_some(Published {
                first_port: random.pick(&[5000, 8000, 20000]) + 10 * position,
                uses_host_mode,
            }),
            // The routing mesh needs a VIP.
            uses_dnsrr: (uses_host_mode || !is_published) && random.one_in(3),
            networks: vec![random.pick::<&str>(networks)],
        };
        if random.one_in(3) {
            service.join(random.pick::<&str>(networks));
        }
        service
    }

    fn join(&mut self, network: &'static str) {
        if !self.networks.contains(&network) {
            self.networks.push(network);
        }
    }

    pub(super) fn task_count(&self) -> usize {
        match self.mode {
            Mode::Replicated(replicas) => replicas,
            Mode::Pinned(_) => 1,
            Mode::Global => MEMBERS.len(),
        }
    }

    /// The nodes at which its published ports answer.
    pub(super) fn entry_nodes(&self) -> Vec<&'static str> {
        match (self.published, self.mode) {
            (
                Some(Published {
                    uses_host_mode: true,
                    ..
                }),
                Mode::Pinned(node),
            ) => vec![node],
            _ => MEMBERS.to_vec(),
        }
    }

    pub(super) fn protocols(&self) -> &'static [Protocol] {
        if let Program::Echo(protocols) = self.program {
            protocols
        } else {
            &[Protocol::Tcp]
        }
    }

    /// `80`, or `80-82` for a service with three ports.
    fn range_from(&self, first: u16) -> String {
        if self.port_count == 1 {
            first.to_string()
        } else {
            format!("{first}-{}", first + self.port_count - 1)
        }
    }

    /// Its server in the proxy, in the layout of Nginx Proxy Manager.
    fn proxy_host(&self) -> String {
        let Self { name, target, .. } = self;
        format!(
            "server {{
  listen 80;
  server_name {name}.example;
  set $server {name};
  set $port {target};
  location / {{
    include /etc/nginx/proxy.inc;
  }}
}}
"
        )
    }

    /// Its entry in the stack file.
    fn entry(&self, engine: &str) -> Value {
        let mut entry = match &self.program {
            Program::Web {
                has_leftovers,
                cache,
            } => json!({
                "image": if *has_leftovers { images::WEB_WITH_LEFTOVERS } else { images::WEB },
                "command": ["sh", "-c", self.web_script()],
                "environment": Vec::from_iter(cache.iter().map(|cache| format!("REDIS_HOST={cache}"))),
                // busybox ignores SIGTERM as the first process.
                "stop_grace_period": "1s",
            }),
            Program::Proxy | Program::Echo(_) => json!({"image": images::NGINX}),
            Program::Cache => json!({"image": images::REDIS}),
            Program::Job => {
                json!({"image": images::WEB, "command": ["echo", "nothing to migrate"]})
            }
        };
        entry["networks"] = json!(self.networks);
        entry["ports"] = json!(self.port_entries());
        entry["deploy"] = match self.mode {
            Mode::Replicated(replicas) => json!({"replicas": replicas}),
            Mode::Pinned(node) => {
                json!({"placement": {"constraints": [format!("node.hostname=={node}")]}})
            }
            Mode::Global => json!({"mode": "global"}),
        };
        if matches!(self.program, Program::Job) {
            entry["deploy"]["restart_policy"] = json!({"condition": "on-failure"});
            // `docker stack deploy` of 20.10 knows no jobs, so there it is a service that is not restarted.
            if !engine.starts_with("20.") {
                let is_global = matches!(self.mode, Mode::Global);
                entry["deploy"]["mode"] = json!(if is_global {
                    "global-job"
                } else {
                    "replicated-job"
                });
            }
        }
        if self.uses_dnsrr {
            entry["deploy"]["endpoint_mode"] = json!("dnsrr");
        }
        entry
    }

    fn web_script(&self) -> String {
        let mut script = format!("echo {} > /var/www/index.html; ", self.name);
        for offset in 1..self.port_count {
            script += &format!("httpd -p {} -h /var/www; ", self.target + offset);
        }
        format!("{script}exec httpd -f -p {} -h /var/www", self.target)
    }

    fn port_entries(&self) -> Vec<Value> {
        let Some(Published {
            first_port,
            uses_host_mode,
        }) = self.published
        else {
            return Vec::new();
        };
        let mut entries = Vec::new();
        for protocol in self.protocols() {
            if !uses_host_mode {
                let suffix = if *protocol == Protocol::Udp {
                    "/udp"
                } else {
                    ""
                };
                entries.push(json!(format!(
                    "{}:{}{suffix}",
                    self.range_from(first_port),
                    self.range_from(self.target)
                )));
                continue;
            }
            // Only the long syntax has a mode, and it has no ranges.
            for offset in 0..self.port_count {
                let (target, published) = (self.target + offset, first_port + offset);
                entries.push(json!({"target": target, "published": published, "protocol": protocol.name(), "mode": "host"}));
            }
        }
        entries
    }
}

impl Protocol {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

impl fmt::Display for Service {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} on {}", self.name, self.networks.join("+"))?;
        match self.mode {
            Mode::Replicated(replicas) => write!(out, ", x{replicas}")?,
            Mode::Pinned(node) => write!(out, ", {node}")?,
            Mode::Global => write!(out, ", global")?,
        }
        if let Some(Published {
            first_port,
            uses_host_mode,
        }) = self.published
        {
            let protocols =
                Vec::from_iter(self.protocols().iter().map(|protocol| protocol.name())).join("+");
            let mode = if uses_host_mode { "host" } else { "mesh" };
            write!(out, ", {mode} {}/{protocols}", self.range_from(first_port))?;
        }
        if self.uses_dnsrr {
            write!(out, ", dnsrr")?;
        }
        if matches!(
            self.program,
            Program::Web {
                has_leftovers: true,
                ..
            }
        ) {
            write!(out, ", leftovers")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stacks() -> Vec<Stack> {
        (0..20)
            .map(|number| Stack::draw(number, &mut Random::new(1, number)))
            .collect()
    }

    #[test]
    fn twenty_stacks_have_each_kind_of_service() {
        let files: String = stacks()
            .iter()
            .map(|stack| stack.file("29.7.2").to_string())
            .collect();
        let kinds = [
            "/udp\"",
            "\"80:80\"",
            "\"host\"",
            "dnsrr",
            "\"global\"",
            "replicated-job",
            "REDIS_HOST",
            "old-web",
            "\"back\"]",
        ];
        for kind in kinds {
            assert!(files.contains(kind), "{kind}");
        }
        assert!(
            stacks()
                .iter()
                .flat_map(|stack| &stack.services)
                .any(|service| service.port_count > 1)
        );
    }

    #[test]
    fn no_service_of_the_mesh_lacks_a_vip() {
        for service in stacks().iter().flat_map(|stack| &stack.services) {
            let uses_mesh = service
                .published
                .is_some_and(|published| !published.uses_host_mode);
            assert!(!(uses_mesh && service.uses_dnsrr), "{service}");
        }
    }
}
