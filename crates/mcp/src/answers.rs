//! Answers each tool call with the text that the command of the same name prints.

use super::tools::{Call, Change};
use jiff::tz::TimeZone;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use swarm_catalogue::KnownErrors;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::timeline::Timeline;
use swarm_diagnosis::why::{Question, explain};
use swarm_diagnosis::{Examination, show};
use swarm_examine::{Inquiry, Logins, Receipts};
use swarm_model::CheckContext;
use swarm_options::{Gate, Moment, Scope};
use swarm_report::{Format as _, Human, Page};
use swarm_terminal::Terminal;
use swarm_terminal::error::ExpectedError;

/// The answers are read by an assistant, so the width is large enough to leave lines unwrapped.
const WIDE: Terminal = Terminal {
    width: 1000,
    ..Terminal::PLAIN
};

type Answer = Result<String, ExpectedError>;

pub(super) struct Answers {
    scope: Scope,
    policy: Policy,
    receipts: Receipts,
    /// The examination of the bundles that the command line names. `None` for a live swarm, which each call examines again.
    recorded: Option<Arc<Examination>>,
}

impl Answers {
    pub(super) async fn new(scope: &Scope, receipts: Receipts) -> Result<Self, ExpectedError> {
        let gate = Gate {
            config: std::env::var_os("SWARM_DOCTOR_CONFIG").map(Into::into),
            ..Gate::default()
        };
        let policy = Policy::of(&gate, &[])?;
        let mut scope = scope.clone();
        // The collectors may contact only the swarm, and the hosts that its services name.
        scope.source.swarm_only = true;

        let mut answers = Self {
            scope,
            policy,
            receipts,
            recorded: None,
        };
        if !answers.scope.bundle.is_empty() {
            answers.recorded = Some(answers.examine(None).await?);
        }
        Ok(answers)
    }

    async fn examine(&self, question: Option<Question>) -> Result<Arc<Examination>, ExpectedError> {
        // Bundles do not change, so they are examined again only if the question adds a URL or a connection to check.
        let adds_subject = matches!(
            question,
            Some(Question::Url(_) | Question::Connection { .. })
        );
        if let Some(recorded) = &self.recorded
            && !adds_subject
        {
            return Ok(Arc::clone(recorded));
        }

        let interest = question.as_ref().map(Question::interest);
        let policy = self
            .policy
            .clone()
            .for_question(interest.unwrap_or_default());
        // A question about one URL or one service is not about the other sites.
        let policy = if question.is_none() {
            policy.with_sites(false)
        } else {
            policy
        };

        let mut inquiry = Inquiry {
            keeps_node_facts: true,
            logins: Logins::IfConfigured,
            receipts: Some(self.receipts.clone()),
            ..Inquiry::of(self.scope.clone())
        };
        if let Some(question) = question {
            inquiry = inquiry.about(question);
        }
        Ok(Arc::new(inquiry.examine(&policy).await?.examination))
    }

    pub(super) async fn answer(&self, call: Call) -> Answer {
        match call {
            Call::Run {} => self.run().await,
            Call::Why { what, target } => self.why(&what, target.as_deref()).await,
            Call::Show { name } => self.show(name).await,
            Call::Logs { name, containing } => {
                self.logs(&name, &containing.unwrap_or_default()).await
            }
            Call::Timeline { since, until } => {
                self.timeline(parse_moment(since)?, parse_moment(until)?)
                    .await
            }
            Call::Explain { text } => explain_text(&text),
            Call::Preflight { change, target } => self.preflight(change, &target).await,
        }
    }

    async fn run(&self) -> Answer {
        let seen = self.examine(None).await?;
        let overview = show::show(None, &seen)?;
        render(|out| {
            human_format().render(&seen.diagnosis, out)?;
            swarm_report::show_markdown(&overview, out)
        })
    }

    async fn why(&self, what: &str, target: Option<&str>) -> Answer {
        let question = Question::of(what, target).map_err(ExpectedError::usage)?;
        self.ensure_inside_swarm(&question).await?;

        let seen = self.examine(Some(question)).await?;
        let answer = explain(what, target, &seen.snapshot, &seen.diagnosis)
            .map_err(|error| with_valid_names(error, &seen))?;
        render(|out| swarm_report::why(&answer, WIDE, out))
    }

    async fn show(&self, name: Option<String>) -> Answer {
        let seen = self.examine(name.clone().map(Question::Name)).await?;
        let page = show::show(name.as_deref(), &seen)?;
        render(|out| swarm_report::show_markdown(&page, out))
    }

    async fn logs(&self, name: &str, containing: &str) -> Answer {
        let seen = self.examine(Some(Question::Name(name.to_owned()))).await?;
        let page = show::logs(name, containing, &seen)?;
        render(|out| swarm_report::show_markdown(&page, out))
    }

    async fn timeline(&self, since: Option<Moment>, until: Option<Moment>) -> Answer {
        let seen = self.examine(None).await?;
        let window =
            swarm_diagnosis::timeline::window(since, until, seen.snapshot.taken, &TimeZone::UTC)?;
        let nodes = Vec::from_iter(seen.nodes());
        let timeline = Timeline::of(&nodes, window);
        let verbose = false;
        render(|out| swarm_report::timeline(&timeline, &TimeZone::UTC, verbose, WIDE, out))
    }

    async fn preflight(&self, change: Change, target: &str) -> Answer {
        let target_if = |kind| (change == kind).then(|| target.to_owned());
        let asked = swarm_options::Change {
            drain: target_if(Change::Drain),
            reboot: target_if(Change::Reboot),
            upgrade: target_if(Change::Upgrade),
        };

        let seen = self.examine(None).await?;
        let predicted = swarm_diagnosis::what_if::predict(&asked, &seen, &Policy::default())
            .map_err(|error| with_valid_names(error, &seen))?;
        render(|out| human_format().render(&predicted, out))
    }

    /// An operator may probe any host, but an assistant may have taken the name of a host from an untrusted log. So it may ask
    /// only about hosts in the swarm or in the client service's settings, and about ports 80, 443 and the published ones.
    ///
    /// The collectors enforce this too, for each connection. Checking it here first gives the assistant a clear refusal.
    async fn ensure_inside_swarm(&self, question: &Question) -> Result<(), ExpectedError> {
        // A question about a bundle sends no packets.
        if self.recorded.is_some() {
            return Ok(());
        }

        match question {
            Question::Connection { client, host, port } => {
                let seen = self.examine(None).await?;
                ensure_known_server(client, host, *port, &seen)
            }
            Question::Url(url) if ![80, 443].contains(&url.port) => {
                let seen = self.examine(None).await?;
                ensure_published(url.port, &seen)
            }
            _ => Ok(()),
        }
    }
}

fn ensure_known_server(
    client: &str,
    host: &str,
    port: Option<u16>,
    seen: &Examination,
) -> Result<(), ExpectedError> {
    let ctx = CheckContext::new(&seen.snapshot);
    // A setting that names the host without a port allows any port.
    let is_in_settings = ctx
        .resolve_service(client)
        .into_iter()
        .flat_map(|service| service.named_servers())
        .any(|server| server.host == host && (server.port == port || server.port.is_none()));
    let is_in_swarm = ctx.services_called(host).next().is_some()
        || host
            .parse()
            .is_ok_and(|addr| ctx.known_name(addr).is_some());
    if is_in_settings || is_in_swarm {
        return Ok(());
    }

    let error = format!("{host} is neither in this swarm nor in the settings of {client}");
    Err(with_valid_names(error, seen))
}

fn ensure_published(port: u16, seen: &Examination) -> Result<(), ExpectedError> {
    let services = seen.snapshot.services.items().iter();
    let ports: BTreeSet<_> = services
        .flat_map(|service| &service.ports)
        .map(|port| port.published)
        .collect();
    if ports.contains(&port) {
        return Ok(());
    }

    Err(ExpectedError::usage(format!(
        "no service is known to publish port {port}; the published ports are {ports:?}"
    )))
}

/// `text` is the ID of a check, or a pasted error or log.
fn explain_text(text: &str) -> Answer {
    if let Some(check) = swarm_checks::built_in().find(|check| check.meta.id == text) {
        return render(|out| swarm_report::explain(&check.meta, WIDE, out));
    }

    let explained = swarm_diagnosis::explain::explain(text.as_bytes(), KnownErrors::BUILT_IN)?;
    render(|out| swarm_report::paste(&explained, WIDE, out))
}

fn parse_moment(text: Option<String>) -> Result<Option<Moment>, ExpectedError> {
    text.map(|text| text.parse::<Moment>().map_err(ExpectedError::usage))
        .transpose()
}

fn with_valid_names(error: impl std::fmt::Display, seen: &Examination) -> ExpectedError {
    ExpectedError::usage(format!("{error} ({})", show::valid_names(seen)))
}

fn human_format() -> Human {
    Human {
        page: Page {
            terminal: WIDE,
            ..Page::PLAIN
        },
    }
}

fn render(write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> Answer {
    let mut text = Vec::new();
    write(&mut text)
        .map_err(|error| ExpectedError::usage(format!("cannot write the answer: {error}")))?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}
