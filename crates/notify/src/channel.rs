//! Formats and sends messages for ntfy, Slack, Discord and plain webhooks. A channel's URL is a secret, and is never printed.

use crate::tracker::Event;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Client, Response, Url};
use serde_json::json;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use swarm_terminal::Printable;
use swarm_terminal::text::utc;
use tokio_rustls::rustls;

/// Discord takes 2,000 characters, Slack 4,000, and ntfy 4,096 bytes.
const MAX_MESSAGE_BYTES: usize = 1_900;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Service {
    Ntfy,
    Slack,
    Discord,
    Webhook,
}

pub(crate) struct Channel {
    service: Service,
    url: Url,
    client: Client,
}

/// Why a message was not delivered.
pub(crate) struct Refusal {
    pub(crate) reason: String,
    pub(crate) retry_after: Duration,
    pub(crate) outlook: Outlook,
}

/// Whether another try can succeed.
pub(crate) enum Outlook {
    Temporary,
    /// The URL is probably wrong. But a proxy also answers 404 while the receiver behind it is down.
    Rejected,
    /// The webhook was deleted. Discord restricts clients that keep calling one.
    Gone,
}

impl Refusal {
    fn temporary(error: &dyn std::error::Error) -> Self {
        Self {
            reason: error.to_string(),
            retry_after: Duration::ZERO,
            outlook: Outlook::Temporary,
        }
    }
}

impl Channel {
    pub(crate) fn new(text: &str) -> Result<Self, String> {
        const WRONG: &str = "the URL has to begin with http:// or https://, with ntfy+, slack+, discord+ or nothing before that";

        // A prefix such as `slack+` names the service. A plus sign after the colon of the scheme belongs to the URL.
        let (prefix, address) = text
            .trim()
            .split_once('+')
            .filter(|(name, _)| !name.contains(':'))
            .unwrap_or(("", text));
        let mut url = Url::parse(address)
            .ok()
            .filter(|url| ["http", "https"].contains(&url.scheme()))
            .ok_or(WRONG)?;

        let service = match (prefix, url.host_str().unwrap_or_default()) {
            ("ntfy", _) | ("", "ntfy.sh") => Service::Ntfy,
            ("slack", _) | ("", "hooks.slack.com") => Service::Slack,
            ("discord", _) | ("", "discord.com" | "discordapp.com") => Service::Discord,
            ("", _) => Service::Webhook,
            _ => return Err(WRONG.to_owned()),
        };
        if service == Service::Discord {
            // Without this, Discord answers before it knows whether the message is stored.
            url.query_pairs_mut().append_pair("wait", "true");
        }

        Ok(Self {
            service,
            url,
            client: build_client().map_err(|error| error.to_string())?,
        })
    }

    /// The shortest time between two messages that the service allows in the long run.
    pub(crate) fn interval(&self) -> Duration {
        Duration::from_secs(match self.service {
            Service::Ntfy => 5,
            Service::Discord => 2,
            Service::Slack | Service::Webhook => 1,
        })
    }

    /// Builds one message from as many of the first events as fit. Returns their number and the body.
    pub(crate) fn message(&self, events: &[Event]) -> (usize, String) {
        let mut count = 0;
        let mut text = String::new();
        for event in events {
            let next = self.escape(&describe_event(event));
            if count > 0 && text.len() + next.len() > MAX_MESSAGE_BYTES {
                break;
            }
            // The first event is always sent, and is cut if it is too long.
            text.extend(
                next.char_indices()
                    .take_while(|(at, _)| *at < MAX_MESSAGE_BYTES)
                    .map(|(_, char)| char),
            );
            count += 1;
        }
        (count, self.body(text.trim_end(), &events[..count]))
    }

    /// A message that only shows that the channel works. For a webhook it has no events.
    pub(crate) fn test_message(&self) -> String {
        self.body(
            "This is a test. swarm-doctor will report problems here.",
            &[],
        )
    }

    fn body(&self, text: &str, events: &[Event]) -> String {
        let body = match self.service {
            Service::Ntfy => return text.to_owned(),
            Service::Slack => {
                json!({"text": text, "mrkdwn": false, "parse": "none", "unfurl_links": false})
            }
            Service::Discord => {
                json!({"content": format!("```\n{text}\n```"), "allowed_mentions": {"parse": []}})
            }
            Service::Webhook => json!({"schema": "swarm-doctor.notification/v1", "events": events}),
        };
        body.to_string()
    }

    /// The text of an event may come from a log, so it must not be interpreted as markup.
    fn escape(&self, text: &str) -> String {
        match self.service {
            Service::Slack => text
                .replace('&', "&amp;")
                .replace('<', "&lt;")
                .replace('>', "&gt;"),
            Service::Discord => text.replace('`', "'"),
            Service::Ntfy | Service::Webhook => text.to_owned(),
        }
    }

    /// Blocks, so it needs a thread without a runtime.
    pub(crate) fn send(&self, body: String) -> Result<(), Refusal> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime
            .map_err(|error| Refusal::temporary(&error))?
            .block_on(self.post(body))
    }

    async fn post(&self, body: String) -> Result<(), Refusal> {
        let request = self.client.post(self.url.clone()).body(body);
        let request = match self.service {
            Service::Ntfy => request.header("Title", "swarm-doctor"),
            Service::Discord | Service::Slack | Service::Webhook => {
                request.header(CONTENT_TYPE, "application/json")
            }
        };

        let response = request.send().await.map_err(|error| {
            let error: &dyn std::error::Error = &error.without_url();
            let root = swarm_os::error_chain::innermost(error);
            Refusal::temporary(root)
        })?;
        if response.status().is_success() {
            return Ok(());
        }

        let outlook = match (self.service, response.status().as_u16()) {
            // Slack and Discord answer 401 or 404 for a deleted webhook. From any receiver, 410 means "gone".
            (_, 410) | (Service::Slack | Service::Discord, 401 | 404) => Outlook::Gone,
            // A timeout, a rate limit, or an error of the server.
            (_, 408 | 429 | 500..) => Outlook::Temporary,
            _ => Outlook::Rejected,
        };
        Err(Refusal {
            reason: format!("it answers {}", response.status()),
            retry_after: parse_retry_after(&response).unwrap_or_default(),
            outlook,
        })
    }
}

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.service {
            Service::Ntfy => "ntfy",
            Service::Slack => "Slack",
            Service::Discord => "Discord",
            Service::Webhook => "the webhook",
        })
    }
}

/// The delay that the service asks for, up to one hour.
fn parse_retry_after(response: &Response) -> Option<Duration> {
    let header = response.headers().get(RETRY_AFTER)?;
    let seconds: f64 = header.to_str().ok()?.parse().ok()?;
    Duration::try_from_secs_f64(seconds.min(3600.0)).ok()
}

fn describe_event(event: &Event) -> String {
    let subject = Printable::line(&event.subject);
    let summary = Printable::line(&event.summary);
    let next = Printable::line(&event.next);
    if event.resolved {
        format!("Resolved at {} ({subject}): {summary}\n\n", utc(event.at))
    } else {
        format!(
            "Broken since {} ({subject}): {summary}\nNext: {next}\n\n",
            utc(event.at)
        )
    }
}

fn build_client() -> Result<Client, Box<dyn std::error::Error>> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    #[expect(
        deprecated,
        reason = "ring lacks post-quantum key exchange, but keeps the static binary small"
    )]
    let tls = rustls::ClientConfig::builder_with_provider(Arc::new(
        rustls::crypto::ring::default_provider(),
    ));
    let tls = tls
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();

    let client = Client::builder()
        .tls_backend_preconfigured(tls)
        .redirect(reqwest::redirect::Policy::none());
    // The runtime exists only during a send, so an idle connection would go stale.
    Ok(client
        .pool_max_idle_per_host(0)
        .timeout(Duration::from_secs(10))
        .user_agent(concat!("swarm-doctor/", env!("CARGO_PKG_VERSION")))
        .build()?)
}
