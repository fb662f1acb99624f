//! What each tool answers: the text of the command with the same name.

use super::tools::{Call, Change};
use jiff::tz::TimeZone;
use std::sync::Arc;
use swarm_catalogue::KnownErrors;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::timeline::Timeline;
use swarm_diagnosis::why::{Question, explain};
use swarm_diagnosis::{Examination, show};
use swarm_examine::asking;
use swarm_model::CheckContext;
use swarm_options::{Gate, Moment, Scope};
use swarm_report::{Format as _, Human, Page};
use swarm_terminal::Terminal;
use swarm_terminal::error::ExpectedError;

/// Lines are not wrapped for a program.
const WIDE: Terminal = Terminal {
    width: 1000,
    ..Terminal::PLAIN
};

pub(super) struct Answers {
    scope: Scope,
    policy: Policy,
    /// Bundles are judged once, unless a question adds a URL or a connection.
    recorded: Option<Arc<Examination>>,
}

impl Answers {
    pub(super) async fn new(scope: &Scope) -> Result<Self, ExpectedError> {
        let policy = Policy::of(
            &Gate {
                config: std::env::var_os("SWARM_DOCTOR_CONFIG").map(Into::into),
                ..Gate::default()
            },
            &[],
        )?;
        let mut scope = Scope {
            source: swarm_examine::masking_listed(&scope.source, &policy),
            ..scope.clone()
        };
        scope.source.swarm_only = true;
        let mut answers = Self {
            scope,
            policy,
            recorded: None,
        };
        if !answers.scope.bundle.is_empty() {
            answers.recorded = Some(answers.examine(None).await?);
        }
        Ok(answers)
    }

    async fn examine(&self, question: Option<Question>) -> Result<Arc<Examination>, ExpectedError> {
        let adds_subject = matches!(
            question,
            Some(Question::Url(_) | Question::Connection { .. })
        );
        if let Some(recorded) = &self.recorded
            && !adds_subject
        {
            return Ok(Arc::clone(recorded));
        }
        let policy = self.policy.clone().for_question(
            question
                .as_ref()
                .map(Question::interest)
                .unwrap_or_default(),
        );
        let scope = question.map_or_else(
            || self.scope.clone(),
            |question| asking(&self.scope, question),
        );
        swarm_examine::examination_by(&scope, None, &policy)
            .await
            .map(Arc::new)
    }

    pub(super) async fn answer(&self, call: Call) -> Result<String, ExpectedError> {
        let mut text = Vec::new();
        let (out, human) = (
            &mut text,
            Human {
                page: Page {
                    terminal: WIDE,
                    ..Page::PLAIN
                },
            },
        );
        let with_names = |error, seen: &Examination| {
            ExpectedError::usage(format!("{error} ({})", show::valid_names(seen)))
        };
        let written = match call {
            Call::Run {} => {
                let seen = self.examine(None).await?;
                human
                    .render(&seen.diagnosis, out)
                    .and(swarm_report::show_markdown(&show::show(None, &seen)?, out))
            }
            Call::Why { what, target } => {
                let question =
                    Question::of(&what, target.as_deref()).map_err(ExpectedError::usage)?;
                self.stays_inside(&question).await?;
                let seen = self.examine(Some(question)).await?;
                let answer = explain(&what, target.as_deref(), &seen.snapshot, &seen.diagnosis);
                swarm_report::why(
                    &answer.map_err(|error| with_names(error, &seen))?,
                    WIDE,
                    out,
                )
            }
            Call::Show { name } => {
                let seen = self.examine(name.clone().map(Question::Name)).await?;
                swarm_report::show_markdown(&show::show(name.as_deref(), &seen)?, out)
            }
            Call::Logs { name, containing } => {
                let seen = self.examine(Some(Question::Name(name.clone()))).await?;
                swarm_report::show_markdown(
                    &show::logs(&name, &containing.unwrap_or_default(), &seen)?,
                    out,
                )
            }
            Call::Timeline { since, until } => {
                let moment = |text: Option<String>| {
                    text.map(|text| text.parse::<Moment>().map_err(ExpectedError::usage))
                        .transpose()
                };
                let (since, until, seen) =
                    (moment(since)?, moment(until)?, self.examine(None).await?);
                let window = swarm_diagnosis::timeline::window(
                    since,
                    until,
                    seen.snapshot.taken,
                    &TimeZone::UTC,
                )?;
                swarm_report::timeline(
                    &Timeline::of(&Vec::from_iter(seen.nodes()), window),
                    &TimeZone::UTC,
                    false,
                    WIDE,
                    out,
                )
            }
            Call::Explain { text } => {
                match swarm_checks::built_in().find(|check| check.meta.id == text) {
                    Some(check) => swarm_report::explain(&check.meta, WIDE, out),
                    None => swarm_report::paste(
                        &swarm_diagnosis::explain::explain(text.as_bytes(), KnownErrors::BUILT_IN)?,
                        WIDE,
                        out,
                    ),
                }
            }
            Call::Preflight { change, target } => {
                let of = |kind| (change == kind).then(|| target.clone());
                let asked = swarm_options::Change {
                    drain: of(Change::Drain),
                    reboot: of(Change::Reboot),
                    upgrade: of(Change::Upgrade),
                };
                let seen = self.examine(None).await?;
                let predicted =
                    swarm_diagnosis::what_if::predict(&asked, &seen, &Policy::default());
                human.render(&predicted.map_err(|error| with_names(error, &seen))?, out)
            }
        };
        written
            .map_err(|error| ExpectedError::usage(format!("cannot write the answer: {error}")))?;
        Ok(String::from_utf8_lossy(&text).into_owned())
    }

    /// An operator may have any host probed. An assistant may have read the host in a log, so it gets only those of the swarm and of the
    /// client's own settings, and no request to a port that is not public. This explains a refusal; the collectors check each
    /// connection that follows from the question.
    async fn stays_inside(&self, question: &Question) -> Result<(), ExpectedError> {
        let refusal = match question {
            // From a bundle nothing is sent.
            _ if self.recorded.is_some() => None,
            Question::Connection { client, host, port } => {
                let seen = self.examine(None).await?;
                let ctx = CheckContext::new(&seen.snapshot);
                let settings = ctx
                    .service_meant(client)
                    .into_iter()
                    .flat_map(|service| service.named_servers());
                let is_set = settings
                    .into_iter()
                    .any(|set| set.host == *host && (set.port == *port || set.port.is_none()));
                let is_of_swarm = ctx.services_called(host).next().is_some()
                    || host
                        .parse()
                        .is_ok_and(|addr| ctx.known_name(addr).is_some());
                (!is_set && !is_of_swarm).then(|| {
                    format!(
                        "{host} is neither in this swarm nor in the settings of {client} ({})",
                        show::valid_names(&seen)
                    )
                })
            }
            Question::Url(url) if ![80, 443].contains(&url.port) => {
                let seen = self.examine(None).await?;
                let ports = seen
                    .snapshot
                    .services
                    .items()
                    .iter()
                    .flat_map(|service| &service.ports);
                let ports = std::collections::BTreeSet::from_iter(ports.map(|port| port.published));
                (!ports.contains(&url.port)).then(|| {
                    format!(
                        "no service is known to publish port {}; the published ports are {ports:?}",
                        url.port
                    )
                })
            }
            _ => None,
        };
        refusal.map_or(Ok(()), |refusal| Err(ExpectedError::usage(refusal)))
    }
}
