//! Finds the Docker API endpoint in the same way as the docker CLI.

use crate::host::files;
use hyper::HeaderMap;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use swarm_terminal::error::ExpectedError;

const DEFAULT_HOST: &str = "unix:///var/run/docker.sock";

/// The Docker API endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    shown: String,
    pub(crate) address: Address,
    /// What the docker command adds to each request.
    pub(crate) headers: HeaderMap,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Unix(PathBuf),
    Tcp(Tcp),
    /// The arguments with which ssh reaches the engine's host.
    Ssh(Vec<String>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tcp {
    /// A name or an address, IPv6 without its brackets.
    pub(crate) host: String,
    pub(crate) port: u16,
    /// The prefix of every request path, without a trailing slash. Usually empty.
    pub(crate) base: String,
    pub(crate) tls: Option<Tls>,
}

/// The client's TLS settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tls {
    /// The CA that signed the engine's certificate. If there is none, the system's CAs are trusted.
    pub(crate) authority: Option<PathBuf>,
    /// The client's certificate and key.
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
    /// Accept any certificate of the engine.
    pub(crate) unverified: bool,
}

/// Why there is no endpoint, and what the user can do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndpointError {
    /// Both a host and a context were given.
    Conflict,
    /// The host is an `ssh://` address, which needs a program on the other side.
    Ssh(String),
    /// The address is invalid.
    Address { host: String, what: String },
    /// There is no such context.
    Context {
        name: String,
        /// The file that should describe the context.
        looked: PathBuf,
    },
    /// A file of the docker command cannot be read.
    File { path: PathBuf, what: String },
}

impl fmt::Display for EndpointError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Conflict => {
                f.write_str("--host and --context exclude each other; give one of them")
            }
            Self::Ssh(host) => {
                write!(
                    f,
                    "{host} is reached over ssh, and this command needs to be on the host; run it on that node instead"
                )
            }
            Self::Address { host, what } => {
                write!(
                    f,
                    "{host} is no address of an engine: {what}; give unix:///PATH or tcp://HOST:PORT"
                )
            }
            Self::Context { name, looked } => {
                let looked = looked.display();
                write!(
                    f,
                    "there is no docker context {name} ({looked} is missing); `docker context ls` lists them"
                )
            }
            Self::File { path, what } => {
                write!(
                    f,
                    "{} cannot be read: {what}; repair it or give --host",
                    path.display()
                )
            }
        }
    }
}

impl std::error::Error for EndpointError {}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shown)
    }
}

impl Endpoint {
    /// The endpoint that the docker command would take, given the same options and environment.
    ///
    /// `--host` comes first, then `--context`, `DOCKER_HOST`, `DOCKER_CONTEXT`, the current context of
    /// `config.json`, and at last the socket of a local engine.
    pub fn resolve(
        host: Option<&str>,
        context: Option<&str>,
        env: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, EndpointError> {
        let env = |name: &str| env(name).filter(|value| !value.is_empty());
        let config = env("DOCKER_CONFIG")
            .map(PathBuf::from)
            .or_else(|| env("HOME").map(|home| Path::new(&home).join(".docker")))
            // A system service has no HOME, and runs as root.
            .unwrap_or_else(|| PathBuf::from("/root/.docker"));

        Ok(Self {
            headers: super::headers::of_docker_command(&config, env("DOCKER_CUSTOM_HEADERS"))?,
            ..Self::find(host, context, &env, &config)?
        })
    }

    fn find(
        host: Option<&str>,
        context: Option<&str>,
        env: &dyn Fn(&str) -> Option<String>,
        config: &Path,
    ) -> Result<Self, EndpointError> {
        let context_name = match (host, context) {
            (Some(_), Some(_)) => return Err(EndpointError::Conflict),
            (Some(_), None) => None,
            (None, Some(name)) => Some(name.to_owned()),
            (None, None) if env("DOCKER_HOST").is_some() => None,
            (None, None) => match env("DOCKER_CONTEXT") {
                Some(name) => Some(name),
                None => current_context(config),
            },
        };
        // The context `default` has no files. It stands for the host and the environment, as if no context were set.
        if let Some(name) = context_name.filter(|name| !name.is_empty() && name != "default") {
            return Self::from_context(&name, config);
        }

        let tls = tls_from_environment(env, config);
        let host = host
            .map(str::to_owned)
            .or_else(|| env("DOCKER_HOST"))
            .unwrap_or_default();
        match (host.trim(), &tls) {
            ("", None) => Self::parse(DEFAULT_HOST, None),
            ("", Some(_)) => Self::parse("tcp://localhost:2376", tls),
            (host, _) => Self::parse(host, tls),
        }
    }

    /// The engine of the host that ssh reaches with these arguments, if its account may run `docker system dial-stdio`.
    #[doc(hidden)]
    pub async fn over_ssh(shown: String, arguments: Vec<String>) -> Option<Self> {
        let has_answered = super::api::dial::answers(&arguments).await;
        has_answered.then_some(Self {
            shown,
            address: Address::Ssh(arguments),
            headers: HeaderMap::new(),
        })
    }

    /// The path of the socket, if the endpoint is one.
    pub fn local_socket(&self) -> Option<&Path> {
        match &self.address {
            Address::Unix(path) => Some(path),
            Address::Tcp(_) | Address::Ssh(_) => None,
        }
    }

    /// Whether this is the engine's default socket.
    pub fn is_default_socket(&self) -> bool {
        let path = self.local_socket().and_then(Path::to_str);
        matches!(path, Some("/var/run/docker.sock" | "/run/docker.sock"))
    }

    /// Whether the address belongs to this machine. It may still be forwarded to another machine.
    pub fn may_be_local(&self) -> bool {
        match &self.address {
            Address::Unix(_) => true,
            Address::Ssh(_) => false,
            Address::Tcp(tcp) => {
                tcp.host == "localhost"
                    || tcp
                        .host
                        .parse()
                        .is_ok_and(|addr: IpAddr| addr.is_loopback())
            }
        }
    }

    /// The older name of [`Self::may_be_local`].
    #[doc(hidden)]
    pub fn is_local(&self) -> bool {
        self.may_be_local()
    }

    fn from_context(name: &str, config: &Path) -> Result<Self, EndpointError> {
        // The docker CLI names the folders of a context by the digest of its name.
        let digest = swarm_os::sha256::of(name);
        let meta = config.join("contexts/meta").join(&digest).join("meta.json");
        let Some(Meta { endpoints }) = read_json(&meta)? else {
            return Err(EndpointError::Context {
                name: name.to_owned(),
                looked: meta,
            });
        };
        let Some(docker) = endpoints.get("docker") else {
            return Err(EndpointError::File {
                path: meta,
                what: "it names no endpoint for docker".into(),
            });
        };

        let tls_directory = config.join("contexts/tls").join(&digest).join("docker");
        let mut tls = Tls::in_directory(&tls_directory);
        tls.unverified = docker.skip_tls_verify;
        let host = if docker.host.is_empty() {
            DEFAULT_HOST
        } else {
            &docker.host
        };
        // A context uses TLS if it has certificates, or says to skip their verification.
        let uses_tls = tls != Tls::default();
        Self::parse(host, uses_tls.then_some(tls))
    }

    fn parse(host: &str, tls: Option<Tls>) -> Result<Self, EndpointError> {
        let invalid = |what: &str| EndpointError::Address {
            host: host.to_owned(),
            what: what.to_owned(),
        };

        let (scheme, rest) = host.split_once("://").unwrap_or(("tcp", host));
        let address = match scheme {
            "unix" if rest.is_empty() => return Self::parse(DEFAULT_HOST, None),
            "unix" if rest.starts_with('/') => Address::Unix(rest.into()),
            "unix" => return Err(invalid("the path of a socket begins with a slash")),
            "tcp" => {
                let default_port = if tls.is_some() { 2376 } else { 2375 };
                Address::Tcp(Tcp::parse(rest, default_port, tls).map_err(invalid)?)
            }
            "http" => Address::Tcp(Tcp::parse(rest, 80, None).map_err(invalid)?),
            "https" => {
                Address::Tcp(Tcp::parse(rest, 443, Some(tls.unwrap_or_default())).map_err(invalid)?)
            }
            "ssh" => return Err(EndpointError::Ssh(host.to_owned())),
            _ => return Err(invalid("its scheme is not one that is spoken here")),
        };

        Ok(Self {
            shown: if host.contains("://") {
                host.into()
            } else {
                format!("tcp://{host}")
            },
            address,
            headers: HeaderMap::new(),
        })
    }
}

impl Tcp {
    /// Parses the part of an address after `://`, such as `m1:2376/base` or `[fe80::1%eth0]`.
    fn parse(rest: &str, default_port: u16, tls: Option<Tls>) -> Result<Self, &'static str> {
        // Docker allows two things that a URL does not: no host, and the zone of an IPv6 address.
        let default_host = if rest.is_empty() || rest.starts_with([':', '/']) {
            "localhost"
        } else {
            ""
        };
        let zone = match (rest.find('%'), rest.find(']')) {
            (Some(start), Some(end)) if start < end => &rest[start..end],
            _ => "",
        };

        let url = url::Url::parse(&format!(
            "tcp://{default_host}{}",
            rest.replacen(zone, "", 1)
        ));
        let url = url.map_err(|error| match error {
            url::ParseError::InvalidPort => "its port is not a number below 65536",
            _ => "its host is not a name",
        })?;
        let has_login = url.authority().contains('@');
        if has_login || url.query().is_some() || url.fragment().is_some() {
            return Err("it has more than a host, a port and a path");
        }

        let host = format!(
            "{}{zone}",
            url.host_str().unwrap_or_default().trim_matches(['[', ']'])
        );
        Ok(Self {
            host,
            port: url.port().unwrap_or(default_port),
            base: url.path().trim_end_matches('/').to_owned(),
            tls,
        })
    }

    /// Formats the address as `host:port`, with brackets around an IPv6 address.
    pub(crate) fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

impl Tls {
    /// Uses `ca.pem`, `cert.pem` and `key.pem`, as far as the directory has them.
    fn in_directory(directory: &Path) -> Self {
        let file = |name| unless_missing(directory.join(name));
        Self {
            authority: file("ca.pem"),
            identity: file("cert.pem").zip(file("key.pem")),
            unverified: false,
        }
    }
}

/// An unreadable file counts as present, because connecting without it would give a misleading error.
fn unless_missing(path: PathBuf) -> Option<PathBuf> {
    match path.metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        _ => Some(path),
    }
}

/// As in the docker CLI, any value of `DOCKER_TLS_VERIFY` or `DOCKER_TLS` turns TLS on.
fn tls_from_environment(env: &dyn Fn(&str) -> Option<String>, config: &Path) -> Option<Tls> {
    let verified = env("DOCKER_TLS_VERIFY").is_some();
    if !verified && env("DOCKER_TLS").is_none() {
        return None;
    }

    let directory = env("DOCKER_CERT_PATH").map_or_else(|| config.to_owned(), PathBuf::from);
    let mut tls = Tls::in_directory(&directory);
    // The docker CLI requires ca.pem here, and does not fall back to the system's CAs.
    tls.authority = verified.then(|| directory.join("ca.pem"));
    tls.unverified = !verified;
    Some(tls)
}

#[derive(Deserialize)]
struct Meta {
    #[serde(rename = "Endpoints", default)]
    endpoints: BTreeMap<String, MetaEndpoint>,
}

#[derive(Deserialize)]
struct MetaEndpoint {
    #[serde(rename = "Host", default)]
    host: String,
    #[serde(rename = "SkipTLSVerify", default)]
    skip_tls_verify: bool,
}

#[derive(Deserialize)]
struct Config {
    #[serde(rename = "currentContext", default)]
    current_context: Option<String>,
}

/// Like the docker CLI, this ignores a config.json that it cannot use.
fn current_context(config: &Path) -> Option<String> {
    static WARNING: std::sync::Once = std::sync::Once::new();

    let path = config.join("config.json");
    let content = files::read(&path).ok()??.content;
    if content.trim_ascii().is_empty() {
        return None;
    }

    match serde_json::from_slice::<Config>(&content) {
        Ok(config) => config.current_context,
        Err(error) => {
            let text = format!(
                "{} is ignored, because it is not valid: {error}",
                path.display()
            );
            WARNING.call_once(|| swarm_terminal::error::notice(&text));
            None
        }
    }
}

/// Returns `None` if the file does not exist.
fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, EndpointError> {
    let invalid = |what: String| EndpointError::File {
        path: path.to_owned(),
        what,
    };
    match files::read(path) {
        Ok(Some(file)) => serde_json::from_slice(&file.content)
            .map(Some)
            .map_err(|error| invalid(error.to_string())),
        Ok(None) => Ok(None),
        Err(why) => Err(invalid(why.to_string())),
    }
}

impl From<EndpointError> for ExpectedError {
    fn from(error: EndpointError) -> Self {
        Self::usage(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What `printf %s NAME | sha256sum` prints for the names of the contexts below.
    const FAR: &str = "512eea46ceb3921dff4363c7069d89d4964d1d9fccaa0f411851a7aa60a5c868";
    const SKIPS: &str = "7932e297e0cec0e1faff4f0e6f8b3b0b0c6ae0823c5c15f69de8534798f82a0b";
    const SWARMLESS: &str = "7ff019065d06e325e80acee27aac7582ce4ac99b780109bd3af880b22099e15c";

    type Pairs<'a> = &'a [(&'a str, &'a str)];

    fn resolve(
        host: Option<&str>,
        context: Option<&str>,
        pairs: Pairs<'_>,
    ) -> Result<Endpoint, EndpointError> {
        let env = |name: &str| {
            pairs
                .iter()
                .find(|(key, _)| *key == name)
                .map(|(_, value)| (*value).to_owned())
        };
        Endpoint::resolve(host, context, &env)
    }

    fn shown(host: Option<&str>, context: Option<&str>, pairs: Pairs<'_>) -> String {
        resolve(host, context, pairs).unwrap().to_string()
    }

    fn tcp(endpoint: Endpoint) -> Tcp {
        match endpoint.address {
            Address::Tcp(tcp) => tcp,
            other => panic!("{other:?} is no TCP address"),
        }
    }

    /// A configuration directory with the contexts `far`, which is current, `skips` and `swarmless`.
    fn configuration() -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = directory.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let meta = |digest: &str| format!("contexts/meta/{digest}/meta.json");
        write("config.json", r#"{"auths": {}, "currentContext": "far"}"#);
        write(
            &meta(FAR),
            r#"{"Name":"far","Metadata":{},"Endpoints":{"docker":{"Host":"tcp://far.example:2376","SkipTLSVerify":false}}}"#,
        );
        write(
            &meta(SKIPS),
            r#"{"Endpoints":{"docker":{"Host":"tcp://far.example","SkipTLSVerify":true}}}"#,
        );
        write(&meta(SWARMLESS), r#"{"Endpoints":{}}"#);
        for name in ["ca.pem", "cert.pem", "key.pem"] {
            write(&format!("contexts/tls/{FAR}/docker/{name}"), "");
        }
        directory
    }

    #[test]
    fn takes_the_local_socket_when_nothing_is_said() {
        let endpoint =
            resolve(None, None, &[("HOME", "/nonexistent"), ("DOCKER_HOST", "")]).unwrap();
        assert_eq!(endpoint.to_string(), DEFAULT_HOST);
        assert_eq!(
            endpoint.local_socket(),
            Some(Path::new("/var/run/docker.sock"))
        );
        assert!(endpoint.may_be_local());
    }

    #[test]
    fn prefers_as_the_docker_command_does() {
        let directory = configuration();
        let config = directory.path().to_str().unwrap();
        let all = [
            ("DOCKER_CONFIG", config),
            ("DOCKER_HOST", "tcp://env:1"),
            ("DOCKER_CONTEXT", "skips"),
        ];
        assert_eq!(shown(Some("unix:///a"), None, &all), "unix:///a");
        assert_eq!(shown(None, Some("far"), &all), "tcp://far.example:2376");
        assert_eq!(shown(None, Some("default"), &all), "tcp://env:1");
        assert_eq!(shown(None, None, &all), "tcp://env:1");
        assert_eq!(shown(None, None, &[all[0], all[2]]), "tcp://far.example");
        assert_eq!(shown(None, None, &[all[0]]), "tcp://far.example:2376");
        assert_eq!(
            shown(None, None, &[all[0], ("DOCKER_CONTEXT", "default")]),
            DEFAULT_HOST
        );
        assert_eq!(
            resolve(Some("unix:///a"), Some("far"), &all),
            Err(EndpointError::Conflict)
        );
    }

    #[test]
    fn finds_the_tls_files_of_a_context() {
        let directory = configuration();
        let config = directory.path().to_str().unwrap();
        let far = tcp(resolve(None, Some("far"), &[("DOCKER_CONFIG", config)]).unwrap());
        let tls = far.tls.unwrap();
        assert!(tls.authority.is_some() && tls.identity.is_some() && !tls.unverified);
        let skips = tcp(resolve(None, Some("skips"), &[("DOCKER_CONFIG", config)]).unwrap());
        assert_eq!(skips.port, 2376);
        assert_eq!(
            skips.tls,
            Some(Tls {
                unverified: true,
                ..Tls::default()
            })
        );
    }

    #[test]
    fn tells_what_is_wrong_with_a_context() {
        let directory = configuration();
        let config = [("DOCKER_CONFIG", directory.path().to_str().unwrap())];
        let missing = resolve(None, Some("nowhere"), &config)
            .unwrap_err()
            .to_string();
        assert!(
            missing.starts_with("there is no docker context nowhere"),
            "{missing}"
        );
        let empty = resolve(None, Some("swarmless"), &config)
            .unwrap_err()
            .to_string();
        assert!(
            empty.contains("it names no endpoint for docker; repair it or give --host"),
            "{empty}"
        );
        std::fs::write(directory.path().join("config.json"), "{").unwrap();
        assert_eq!(shown(None, None, &config), DEFAULT_HOST);
        assert_eq!(shown(Some("unix:///a"), None, &config), "unix:///a");
    }

    #[test]
    fn honours_the_tls_environment() {
        let home = ("HOME", "/nonexistent");
        let verify = [
            ("DOCKER_TLS_VERIFY", "1"),
            ("DOCKER_CERT_PATH", "/nonexistent"),
            home,
        ];
        let endpoint = resolve(Some("tcp://m1"), None, &verify).unwrap();
        assert!(!endpoint.may_be_local());
        let tcp_of = tcp(endpoint);
        assert_eq!(
            (tcp_of.port, tcp_of.authority().as_str()),
            (2376, "m1:2376")
        );
        let tls = Tls {
            authority: Some("/nonexistent/ca.pem".into()),
            identity: None,
            unverified: false,
        };
        assert_eq!(tcp_of.tls, Some(tls));
        assert_eq!(shown(None, None, &verify), "tcp://localhost:2376");
        let unverified =
            tcp(resolve(Some("tcp://m1"), None, &[("DOCKER_TLS", "1"), verify[1]]).unwrap());
        assert_eq!(
            unverified.tls,
            Some(Tls {
                unverified: true,
                ..Tls::default()
            })
        );
        assert_eq!(shown(Some("unix:///a"), None, &verify), "unix:///a");
    }

    #[test]
    fn reads_addresses() {
        let parse = |host| resolve(Some(host), None, &[("HOME", "/nonexistent")]);
        let six = tcp(parse("tcp://[::1]:2375/base/").unwrap());
        assert_eq!(
            (six.host.as_str(), six.port, six.base.as_str()),
            ("::1", 2375, "/base")
        );
        assert_eq!(six.authority(), "[::1]:2375");
        assert!(parse("tcp://[::1]").unwrap().may_be_local());
        assert!(parse("127.0.0.1:2375").unwrap().may_be_local());
        assert_eq!(parse("m1:99").unwrap().to_string(), "tcp://m1:99");
        assert_eq!(tcp(parse("tcp://").unwrap()).authority(), "localhost:2375");
        assert_eq!(tcp(parse("tcp://:99").unwrap()).authority(), "localhost:99");
        assert_eq!(
            tcp(parse("tcp://[fe80::1%eth0]").unwrap()).host,
            "fe80::1%eth0"
        );
        assert_eq!(tcp(parse("http://m1").unwrap()).port, 80);
        assert_eq!(tcp(parse("https://m1").unwrap()).tls, Some(Tls::default()));
        assert_eq!(parse("unix://").unwrap().to_string(), DEFAULT_HOST);
        for invalid in [
            "fd://",
            "npipe:////./pipe/docker",
            "unix://a",
            "tcp://m1:http",
            "tcp://[::1",
            "tcp://a b",
        ] {
            let error = parse(invalid).unwrap_err().to_string();
            assert!(
                error.contains("give unix:///PATH or tcp://HOST:PORT"),
                "{error}"
            );
        }
        let ssh = parse("ssh://root@m1").unwrap_err().to_string();
        assert!(ssh.ends_with("run it on that node instead"), "{ssh}");
    }
}
