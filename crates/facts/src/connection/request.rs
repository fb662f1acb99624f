//! The HTTP requests that the user asks for, and their results.
//!
//! Bodies are never stored, and a path is stored only as far as a route names it.

use crate::{GapReason, NodeName, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// A response is slow if it takes at least this many milliseconds.
const SLOW_MS: u64 = 2_000;

/// A URL that the user asks about, without a user name, a password or a fragment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Url {
    /// Whether its scheme is https.
    pub tls: bool,
    /// A name in lower case, or an address.
    pub host: String,
    /// The published port.
    pub port: u16,
    /// The path with the query. It begins with a slash.
    #[serde(rename = "route")]
    pub path: String,
}

impl Url {
    /// Its path without the query.
    pub fn path_alone(&self) -> &str {
        self.path.split('?').next().unwrap_or_default()
    }

    /// Whether the host matches `site`, which may start with `*.` or `.` to include subdomains.
    pub fn is_for(&self, site: &str) -> bool {
        let domain = site.trim_start_matches('*');
        let is_subdomain = domain.starts_with('.') && self.host.ends_with(domain);
        is_subdomain
            || site
                .trim_start_matches('.')
                .eq_ignore_ascii_case(&self.host)
    }

    /// The parts of its path and query that may be secrets: each parameter, and each word that looks like an ID or a token.
    pub fn secrets(&self) -> swarm_redaction::Secrets {
        let query = self.path.split_once('?').map_or("", |(_, query)| query);
        let parameters = query.split('&').filter(|parameter| parameter.contains('='));
        let tokens = self
            .path
            .split(['/', '?', '&', '=', ';'])
            .filter(|word| may_be_token(word));

        let mut secrets = swarm_redaction::Secrets::default();
        for part in parameters.chain(tokens) {
            secrets.add(part);
        }
        secrets
    }

    /// The URL with asterisks in place of its possible secrets.
    pub fn masked(&self) -> Self {
        Self {
            path: self.secrets().mask(&self.path),
            ..self.clone()
        }
    }

    /// Where a redirect leads, if that is within the same site.
    pub fn redirected(&self, location: &str) -> Option<Self> {
        let base = url::Url::parse(&self.to_string()).ok()?;
        let next: Self = base.join(location).ok()?.as_str().parse().ok()?;

        let is_same_site =
            next.host.trim_start_matches("www.") == self.host.trim_start_matches("www.");
        is_same_site.then_some(next)
    }

    /// Whether a request for this URL has ended at a login form. A form that stands in for the start page is the start page.
    #[doc(hidden)]
    pub fn is_diverted_to_login(&self, last: &Self) -> bool {
        self.path_alone() != "/" && !self.names_login() && last.names_login()
    }

    fn names_login(&self) -> bool {
        const WORDS: [&str; 7] = [
            "auth",
            "authorize",
            "login",
            "logon",
            "oauth2",
            "signin",
            "sso",
        ];

        let path = self.path_alone().to_ascii_lowercase();
        let path = path
            .replace("sign_in", "signin")
            .replace("sign-in", "signin");
        path.split(|letter: char| !letter.is_ascii_alphanumeric())
            .any(|word| WORDS.contains(&word))
    }

    /// Its scheme, host and port.
    pub fn site(&self) -> String {
        Self {
            path: String::new(),
            ..self.clone()
        }
        .to_string()
    }

    /// The value of the header `Host`.
    pub fn authority(&self) -> String {
        let host = if self.host.contains(':') {
            format!("[{}]", self.host)
        } else {
            self.host.clone()
        };
        let usual_port = if self.tls { 443 } else { 80 };
        if self.port == usual_port {
            host
        } else {
            format!("{host}:{}", self.port)
        }
    }
}

/// Whether a word of a URL looks like an ID or a token: it is long, or has several digits or a capital inside.
///
/// Ordinary words such as `oauth2` and `shop-api` do not count, because they may also be hostnames that must stay readable in logs.
fn may_be_token(word: &str) -> bool {
    const MIN_IRREGULAR_LENGTH: usize = 6;
    const MIN_PLAIN_LENGTH: usize = 20;

    let digits = word.chars().filter(char::is_ascii_digit).count();
    let has_inner_capital = word
        .chars()
        .skip(1)
        .any(|letter| letter.is_ascii_uppercase());
    let is_irregular = word.len() >= MIN_IRREGULAR_LENGTH && (digits >= 2 || has_inner_capital);
    (is_irregular || word.len() >= MIN_PLAIN_LENGTH) && word.parse::<IpAddr>().is_err()
}

/// An error does not repeat the text, which may have a password in it.
impl FromStr for Url {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = |reason: &str| {
            format!("the URL is not valid ({reason}); write it like https://shop.example/cart")
        };
        let url = url::Url::parse(text).map_err(|error| invalid(&error.to_string()))?;
        let tls = match url.scheme() {
            "http" => false,
            "https" => true,
            _ => return Err(invalid("it begins with neither http:// nor https://")),
        };

        let host = url
            .host_str()
            .unwrap_or_default()
            .trim_matches(['[', ']'])
            .to_owned();
        let port = url
            .port_or_known_default()
            .filter(|port| *port != 0)
            .ok_or_else(|| invalid("its port is 0"))?;
        let path = url[url::Position::BeforePath..url::Position::AfterQuery].to_owned();
        Ok(Self {
            tls,
            host,
            port,
            path,
        })
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}://{}{}",
            if self.tls { "https" } else { "http" },
            self.authority(),
            self.path
        )
    }
}

/// A GET to a published port, with its redirects within the site, and the same GET to the backends behind that port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The SHA-256 digest of the URL, whose path may be a secret.
    pub digest: String,
    /// The target node. `None` if the node sent the request to itself, which bypasses its firewall.
    pub other_node: Option<NodeName>,
    /// The service or plain container that publishes the port, if known.
    pub service: Option<String>,
    /// What the published port answered last.
    pub front: Exchange,
    /// The backends of its route, with what each answered from inside the proxy. None is asked unless [`Reply::may_be_of_backend`].
    pub backends: Vec<Backend>,
    /// What the files of an nginx say about the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<Routing>,
    /// Whether no backend was asked because the proxy may have refused the request itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_held_back: bool,
    /// The URL of the last request, with the path cut to the part that a route names. Absent in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<Url>,
    /// The redirects before the last answer.
    #[serde(default)]
    pub redirects: Redirects,
    /// The backends of the first URL, if it was redirected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub first_backends: Vec<Backend>,
    /// Whether the redirects led from the page that was asked for to a path that names a login.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_at_login: bool,
    /// Whether the proxy has other sites and none with this host, so that its default answered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_default_site: bool,
    /// Whether the proxy wants the PROXY protocol or a client certificate, as a load balancer in front of it sends them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expects_balancer: bool,
    /// Whether it went to port 80 without TLS, because TLS seems to end in front of the swarm.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_tls: bool,
    /// If both 80 and 443 were tried to find the port that a load balancer uses, the responses from the unused one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub discarded: Vec<Exchange>,
    /// The other responses, if the request was repeated to reach each replica.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repeats: Vec<Exchange>,
    /// Whether it was given up after a brief wait, so that a slow site may yet have answered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut_short: bool,
    /// Whether the run found the URL by itself, in a route or at a published port.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_discovered: bool,
    /// The addresses of the host, as this node resolves it. `None` if no lookup was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved: Option<Vec<IpAddr>>,
    /// The same request to those addresses, unless the published port was asked at that very address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public: Vec<PublicExchange>,
}

impl Request {
    /// Whether a login may have answered in place of the page that was asked for. Nobody asked for a page that the run has found by itself.
    pub fn is_stopped_at_login(&self) -> bool {
        // `first_backends` is filled only if a redirect led to another path, which may be a login form.
        let got_other_page = !self.first_backends.is_empty() && self.front.succeeded();
        let demands_login = matches!(self.front.reply, Reply::Status(401 | 403));
        !self.is_discovered && (got_other_page || self.front.is_redirect() || demands_login)
    }
}

/// How the sites are requested that a run finds by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sites {
    /// A site that does not answer at once is left undecided.
    Brief,
    /// A site gets the time that a visitor would wait.
    Patient,
    /// Likewise, and the user has asked for them. So a site that cannot be requested leaves the run incomplete.
    Asked,
}

impl Sites {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Brief => "brief",
            Self::Patient => "patient",
            Self::Asked => "asked",
        }
    }
}

impl std::str::FromStr for Sites {
    type Err = &'static str;

    fn from_str(word: &str) -> Result<Self, Self::Err> {
        let mut all = [Self::Brief, Self::Patient, Self::Asked].into_iter();
        all.find(|how| how.as_str() == word)
            .ok_or("brief, patient or asked is expected")
    }
}

/// The redirects that a request got.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redirects {
    pub followed: Vec<Exchange>,
    /// Whether the redirects led back to an earlier URL, without setting a cookie that might end the loop.
    pub is_loop: bool,
}

/// A request to the address that clients use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicExchange {
    /// The last answer.
    pub exchange: Exchange,
    /// The redirects before it.
    pub redirects: Redirects,
    /// Whether the page looks like the one from the published port.
    pub is_same_page: bool,
}

/// The requests of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteRequests {
    pub sent: Vec<Request>,
    pub unsent: Vec<Unsent>,
}

/// A URL for which this node sent no request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unsent {
    /// The SHA-256 digest of the URL.
    pub digest: String,
    /// Its scheme, host and port, and the path of a route that was left out.
    pub site: String,
    /// The reason. It is `NotAsked` for a site that `--sites` leaves out on purpose.
    pub why: GapReason,
}

/// The line of a proxy's files that decides about a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routing {
    pub routed: Routed,
    /// The path in the container.
    pub file: String,
    /// The line, from 1. If nothing matches, this is the closest match.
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
    pub port: u16,
    /// One for each task that was asked.
    pub tasks: Vec<Exchange>,
}

/// One request with its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    pub addr: SocketAddr,
    /// The server's certificate, if it presented one.
    pub certificate: Option<Served>,
    pub reply: Reply,
    /// How long it took, up to the end of the body.
    pub took_ms: u64,
}

impl Exchange {
    /// Whether a whole answer without an error came back.
    pub fn succeeded(&self) -> bool {
        matches!(self.reply, Reply::Status(..400))
    }

    /// Whether the answer only points to another URL.
    pub fn is_redirect(&self) -> bool {
        matches!(self.reply, Reply::Status(301..=303 | 307 | 308))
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
    /// A complete response with this status.
    Status(u16),
    /// With this status, and a body that broke off or stalled.
    Cut(u16),
    /// With this status, and a body of unknown length that had not ended yet. It may be a stream.
    Unfinished(u16),
    /// Nothing listens.
    Refused,
    /// The connection attempt or the TLS handshake got no answer.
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
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// Whether it is for the host of the URL.
    pub has_name: bool,
    /// Whether its chain leads to an authority that this node trusts.
    pub is_trusted: bool,
    /// Whether the server sent no certificate of its issuer with it.
    #[serde(default)]
    pub is_alone: bool,
}

#[cfg(test)]
mod tests {
    use super::Url;

    #[test]
    fn a_url_loses_its_login_and_its_fragment() {
        for (typed, sent) in [
            (
                "https://ann:made-up@Shop.example:443/a?b=/c#d",
                "https://shop.example/a?b=/c",
            ),
            ("http://[::1]:8080?next=/x", "http://[::1]:8080/?next=/x"),
        ] {
            assert_eq!(typed.parse::<Url>().unwrap().to_string(), sent);
        }
    }

    #[test]
    fn only_a_redirect_from_a_page_to_a_login_is_a_diversion() {
        let url = |path: &str| {
            format!("https://shop.example{path}")
                .parse::<Url>()
                .unwrap()
        };
        for (asked, last, is_diverted) in [
            ("/api/cart", "/login?next=/api/cart", true),
            ("/admin", "/users/sign_in", true),
            ("/wp-admin/", "/wp-login.php", true),
            ("/", "/login", false),
            ("/login", "/login/", false),
            ("/blog", "/blog/authors", false),
            ("/cart", "/cart/?from=login", false),
        ] {
            let answer = url(asked).is_diverted_to_login(&url(last));
            assert_eq!(answer, is_diverted, "{asked} to {last}");
        }
    }
}
