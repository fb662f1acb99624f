//! HTTP requests to NiFi, from inside the network namespace that this thread is in.

use crate::kernel::sockets;
use crate::network::tls;
use crate::{io_gap, join_all};
use reqwest::Client;
use reqwest::header::HOST;
use std::error::Error;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_facts::app::{Config, HttpProbe, Reply, Resolved};
use swarm_facts::container::Container;
use swarm_facts::host::Protocol;
use tracing::debug;

const REQUEST_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The rest of a longer response is dropped.
const MAX_BODY_BYTES: usize = 64 << 10;
/// How many listening ports are tried if none is configured.
const MAX_PORTS: usize = 3;

/// The first request; a node that has not joined answers it as well.
const SUMMARY_PATH: &str = "/nifi-api/flow/cluster/summary";
/// The requests to a node that answers the first.
const DETAIL_PATHS: [&str; 2] = ["/nifi-api/flow/about", "/nifi-api/controller/cluster"];

pub(super) struct Published {
    pub(super) node: IpAddr,
    pub(super) published: u16,
    pub(super) target: u16,
}

/// A name or an address under which the container may answer.
struct Target {
    /// For the report, such as "its hostname".
    description: String,
    name: String,
    /// The address to which `name` resolves inside the container.
    addr: Option<IpAddr>,
}

impl Target {
    fn url(&self, scheme: &str, port: u16, path: &str) -> String {
        let name = match self.name.parse() {
            Ok(IpAddr::V6(addr)) => format!("[{addr}]"),
            _ => self.name.clone(),
        };
        format!("{scheme}://{name}:{port}{path}")
    }
}

/// Targets with distinct names. The first description of a name wins.
#[derive(Default)]
struct Targets(Vec<Target>);

impl Targets {
    fn add(&mut self, description: &str, name: &str, addr: Option<IpAddr>) {
        if !name.is_empty() && self.0.iter().all(|target| target.name != name) {
            self.0.push(Target {
                description: description.to_owned(),
                name: name.to_owned(),
                addr,
            });
        }
    }

    fn add_address(&mut self, description: &str, addr: IpAddr) {
        self.add(description, &addr.to_string(), Some(addr));
    }

    fn add_name(&mut self, description: &str, name: &str, names: &[Resolved]) {
        let resolved = names.iter().find(|resolved| resolved.name == name);
        let addr = resolved.and_then(|resolved| resolved.inside().first().copied());
        self.add(description, name, addr);
    }
}

/// Sends the requests to every name and address of the container, concurrently.
pub(super) fn probe_nifi(
    container: &Container,
    config: &Config,
    names: &[Resolved],
    published: &[Published],
) -> Result<Vec<HttpProbe>, GapReason> {
    // NiFi's first endpoint is its web server.
    let Some(web) = config.endpoints.first() else {
        return Ok(Vec::new());
    };

    let scheme = if config.tls { "https" } else { "http" };
    let ports = match web.port {
        Some(port) => vec![port],
        None => listening_ports(container)
            .map_err(|error| io_gap(&error, "list the listening sockets"))?,
    };
    let targets = list_targets(container, config, names);

    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| io_gap(&error, "start asking"))?;
    Ok(runtime.block_on(probe_targets(scheme, &ports, &targets, published)))
}

async fn probe_targets(
    scheme: &str,
    ports: &[u16],
    targets: &[Target],
    published: &[Published],
) -> Vec<HttpProbe> {
    let mut candidates = Vec::new();
    for &port in ports {
        candidates.extend(targets.iter().map(|target| (target, port)));
    }
    let summaries = candidates
        .iter()
        .map(|&(target, port)| probe(target.url(scheme, port, SUMMARY_PATH), target, None));
    let mut probes = join_all(summaries).await;

    let Some(first_answer) = probes.iter().position(|probe| probe.result.is_ok()) else {
        return probes;
    };
    let (target, port) = candidates[first_answer];
    let details = DETAIL_PATHS.map(|path| probe(target.url(scheme, port, path), target, None));
    probes.extend(join_all(details).await);

    // Repeat the first request with the `Host` header that a client outside the swarm would send.
    let external = published
        .iter()
        .filter(|mapping| mapping.target == port)
        .map(|mapping| {
            let host = SocketAddr::new(mapping.node, mapping.published).to_string();
            probe(target.url(scheme, port, SUMMARY_PATH), target, Some(host))
        });
    probes.extend(join_all(external).await);
    probes
}

fn listening_ports(container: &Container) -> io::Result<Vec<u16>> {
    let embedded_dns = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));
    let mut ports: Vec<u16> = sockets::listeners_of(container.pid)?
        .into_iter()
        .filter(|listener| listener.protocol == Protocol::Tcp && listener.addr != embedded_dns)
        .map(|listener| listener.port)
        .collect();
    ports.sort();
    ports.dedup();
    ports.truncate(MAX_PORTS);
    Ok(ports)
}

fn list_targets(container: &Container, config: &Config, names: &[Resolved]) -> Vec<Target> {
    let mut targets = Targets::default();
    for attachment in &container.attachments {
        if let Some(addr) = attachment.addr {
            targets.add_address("the address of its task", addr);
        }
    }
    targets.add_name("its hostname", &container.hostname, names);

    for endpoint in &config.endpoints {
        for setting in endpoint.bind.iter().chain(&endpoint.advertise) {
            let is_address = setting.host.parse::<IpAddr>().is_ok();
            // The container's addresses and localhost are added separately.
            if !is_address && setting.host != "localhost" {
                targets.add_name("the host in its settings", &setting.host, names);
            }
        }
    }

    // Java rejects `_` in a host name, so NiFi would write a stack trace to its log.
    if !container.service_name.contains('_') {
        targets.add_name("its service's name", &container.service_name, names);
    }
    let vips = names
        .iter()
        .filter(|resolved| resolved.name == container.service_name)
        .flat_map(Resolved::vips);
    for vip in vips {
        targets.add_address("the VIP of its service", vip);
    }

    targets.add("localhost", "localhost", Some(Ipv4Addr::LOCALHOST.into()));
    if let Ok(netns) = container.netns.get() {
        for interface in &netns.interfaces {
            for address in &interface.addresses {
                if address.addr.is_ipv4() && !address.addr.is_loopback() {
                    targets.add_address(&format!("its interface {}", interface.name), address.addr);
                }
            }
        }
    }
    targets.0
}

/// The client makes no DNS queries, follows no redirects and accepts any certificate.
fn build_client(
    name: &str,
    addr: IpAddr,
) -> Result<(Client, Arc<tls::Unverified>), Box<dyn Error>> {
    let (config, verifier) = tls::recording_config()?;
    let builder = tls::probe_client(config)
        .resolve(name, SocketAddr::new(addr, 0))
        .timeout(REQUEST_TIMEOUT);
    Ok((builder.build()?, verifier))
}

/// Sends one request. `host` replaces its `Host` header.
async fn probe(url: String, target: &Target, host: Option<String>) -> HttpProbe {
    let client = target.addr.map(|addr| build_client(&target.name, addr));
    let (result, certified_instead) = match client {
        None => (Err("the name is not resolved".to_owned()), Vec::new()),
        Some(Err(error)) => (
            Err(format!("set up HTTP: {}", describe_cause(&*error))),
            Vec::new(),
        ),
        Some(Ok((client, verifier))) => (
            fetch_reply(&client, &url, host.as_deref()).await,
            verifier.names_instead_of(&target.name),
        ),
    };

    debug!(addr = ?target.addr, "probe http {}: {:?}", target.description, result.as_ref().map(|reply| reply.status));
    HttpProbe {
        url,
        host,
        target: target.description.clone(),
        addr: target.addr,
        result,
        certified_instead,
    }
}

async fn fetch_reply(client: &Client, url: &str, host: Option<&str>) -> Result<Reply, String> {
    let mut request = client.get(url);
    if let Some(host) = host {
        request = request.header(HOST, host);
    }
    let mut response = request
        .send()
        .await
        .map_err(|error| describe_http_error(&error))?;

    let mut body = Vec::new();
    while let Some(piece) = response
        .chunk()
        .await
        .map_err(|error| describe_http_error(&error))?
    {
        body.extend_from_slice(&piece);
        if body.len() >= MAX_BODY_BYTES {
            body.truncate(MAX_BODY_BYTES);
            break;
        }
    }
    Ok(Reply {
        status: response.status().as_u16(),
        body: String::from_utf8_lossy(&body).into_owned(),
    })
}

fn describe_http_error(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return format!("no answer within {} ms", REQUEST_TIMEOUT.as_millis());
    }
    describe_cause(error)
}

/// The innermost error, without the number of an errno.
fn describe_cause(error: &(dyn Error + 'static)) -> String {
    let innermost = swarm_os::error_chain::innermost(error);
    match innermost
        .downcast_ref::<io::Error>()
        .and_then(io::Error::raw_os_error)
    {
        Some(code) => nix::Error::from_raw(code).desc().to_owned(),
        None => innermost.to_string(),
    }
}
