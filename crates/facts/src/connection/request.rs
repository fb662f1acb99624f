//! The request that `why URL` sends, and what came back. Neither the URL nor a body is kept.

use crate::{NodeName, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// From how many milliseconds an answer counts as slow.
const SLOW_MS: u64 = 2_000;

/// A URL that the user asks about, without a user name, a password or a fragment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    /// Whether its scheme is https.
    pub tls: bool,
    /// A name in lower case, or an address.
    pub host: String,
    /// The published port.
    pub port: u16,
    /// The path with the query. It begins with a slash.
    pub path: String,
}

impl Url {
    /// Its path without the query.
    pub fn path_alone(&self) -> &str {
        self.path.split('?').next().unwrap_or_default()
    }

    /// Whether its host is that of a site, which may begin with a wildcard.
    pub fn is_for(&self, site: &str) -> bool {
        let domain = site.trim_start_matches('*');
        site.trim_start_matches('.').eq_ignore_ascii_case(&self.host)
            || domain.starts_with('.') && self.host.ends_with(domain)
    }

    /// The parts of its path and query that may be secrets: each parameter, and each word that looks like an ID or a token.
    pub fn secrets(&self) -> swarm_redaction::Secrets {
        let query = self.path.split_once('?').map_or("", |(_, query)| query);
        let parameters = query.split('&').filter(|parameter| parameter.contains('='));
        let tokens = self.path.split(['/', '?', '&', '=', ';']).filter(|word| may_be_token(word));
        let mut secrets = swarm_redaction::Secrets::default();
        parameters.chain(tokens).for_each(|part| secrets.add(part));
        secrets
    }

    /// The URL with asterisks in place of those parts.
    pub fn masked(&self) -> Self {
        Self { path: self.secrets().mask(&self.path), ..self.clone() }
    }

    /// The value of the header `Host`.
    pub fn authority(&self) -> String {
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        let usual_port = if self.tls { 443 } else { 80 };
        if self.port == usual_port { host } else { format!("{host}:{}", self.port) }
    }
}

/// Words such as `oauth2` and `shop-api` are also the names of hosts, which a log has to keep.
fn may_be_token(word: &str) -> bool {
    let digits = word.chars().filter(char::is_ascii_digit).count();
    let has_inner_capital = word.chars().skip(1).any(|letter| letter.is_ascii_uppercase());
    let is_irregular = word.len() >= 6 && (digits >= 2 || has_inner_capital);
    (is_irregular || word.len() >= 20) && word.parse::<IpAddr>().is_err()
}

/// An error does not repeat the text, which may have a password in it.
impl FromStr for Url {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |reason: &str| {
            format!("the URL is not valid ({reason}); write it like https://shop.example/cart")
        };
        let url = url::Url::parse(text).map_err(|error| wrong(&error.to_string()))?;
        let tls = match url.scheme() {
            "http" => false,
            "https" => true,
            _ => return Err(wrong("it begins with neither http:// nor https://")),
        };
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let port =
            url.port_or_known_default().filter(|port| *port != 0).ok_or_else(|| wrong("its port is 0"))?;
        let path = url[url::Position::BeforePath..url::Position::AfterQuery].to_owned();
        Ok(Self { tls, host, port, path })
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", if self.tls { "https" } else { "http" }, self.authority(), self.path)
    }
}

/// One GET to a published port, and the same to the backends behind it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The SHA-256 digest of the URL, whose path may be a secret.
    pub digest: String,
    /// The node that it went to; `None` for the node that sent it, whose firewall it then did not pass.
    pub other_node: Option<NodeName>,
    /// The service that publishes the port, where one is known to.
    pub service: Option<String>,
    /// What the published port answered.
    pub front: Exchange,
    /// What each backend answered from inside the proxy. None is asked unless [`Reply::may_be_of_backend`].
    pub backends: Vec<Backend>,
    /// What the files of an nginx say about a request that failed or was slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<Routing>,
    /// Whether no backend was asked because the proxy may have refused the request itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_held_back: bool,
}

/// The line of a proxy's files that decides about a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routing {
    /// What it decides.
    pub routed: Routed,
    /// The path in the container.
    pub file: String,
    /// The line, from 1. Where nothing matches, it is the one that comes closest.
    pub line: u32,
}

/// What a proxy does with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Routed {
    /// No server has the host.
    NoServer,
    /// No location of the server has the path.
    NoLocation,
    /// It answers by itself.
    Local,
    /// It forwards the request.
    Forwarded,
}

/// A server that a proxy forwards to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backend {
    /// Its name in the settings of the proxy.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// One for each task that was asked; none where the name stands for no running task, or where the request succeeded.
    pub tasks: Vec<Exchange>,
}

/// One request with its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// Where it went.
    pub addr: SocketAddr,
    /// The certificate of the server, where it showed one.
    pub certificate: Option<Served>,
    /// How it ended.
    pub reply: Reply,
    /// How long it took, up to the end of the body.
    pub took_ms: u64,
}

impl Exchange {
    /// Whether a whole answer without an error came back.
    pub fn succeeded(&self) -> bool {
        matches!(self.reply, Reply::Status(..400))
    }

    /// Whether users would notice the wait.
    pub fn is_slow(&self) -> bool {
        self.took_ms >= SLOW_MS
    }
}

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// With this status.
    Status(u16),
    /// With this status, and a body that broke off or stalled.
    Cut(u16),
    /// With this status, and a body of unknown length that had not ended yet. It may be a stream.
    Unfinished(u16),
    /// Nothing listens.
    Refused,
    /// No connection came about, or its TLS handshake got no answer.
    Unreachable,
    /// The TLS handshake failed.
    NoHandshake,
    /// The server accepted the connection, and sent nothing in time.
    Silent,
    /// The server closed the connection, or does not speak HTTP.
    NotHttp,
}

impl Reply {
    /// Whether the server wants a login, another method or fewer requests.
    pub fn is_denial(self) -> bool {
        matches!(self, Self::Status(401 | 403 | 405 | 407 | 426 | 429))
    }

    /// Whether it is a failure that a backend can cause. A proxy that closes the connection may do so on purpose.
    pub fn may_be_of_backend(self) -> bool {
        matches!(self, Self::Status(400..) | Self::Cut(_) | Self::Silent) && !self.is_denial()
    }
}

/// The certificate of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    /// The start of its validity.
    pub not_before: Timestamp,
    /// The end of its validity.
    pub not_after: Timestamp,
    /// Whether it is for the host of the URL.
    pub has_name: bool,
    /// Whether its chain leads to an authority that this node trusts.
    pub is_trusted: bool,
}

#[cfg(test)]
mod tests {
    use super::Url;

    #[test]
    fn a_url_loses_its_login_and_its_fragment() {
        for (typed, sent) in [
            ("https://ann:made-up@Shop.example:443/a?b=/c#d", "https://shop.example/a?b=/c"),
            ("http://[::1]:8080?next=/x", "http://[::1]:8080/?next=/x"),
        ] {
            assert_eq!(typed.parse::<Url>().unwrap().to_string(), sent);
        }
    }
}
