//! `why`: one question, answered from a run.

use crate::judge::Outcome;
use crate::judge::{Cause, Diagnosis};
use crate::why::{Hop, Question, State, WhyAnswer};
use swarm_facts::connection::request::{Reply, Url};
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::{GapReason, NodeName, Snapshot};
use swarm_model::conditions::observe::Observer;
use swarm_model::requests::{UrlProbes, visits};
use swarm_model::{CheckContext, Condition, shell_quote};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::spelling::hint;

/// The answer to a question: its hops, and the causes of those that are broken.
#[derive(Debug)]
pub struct Explanation {
    /// The question as it was typed, without the secret parts of a URL.
    pub question: String,
    /// Whether asterisks stand for such parts, so that the question cannot be pasted.
    pub is_masked: bool,
    /// How the request ended, if one was sent.
    pub reply: Option<Reply>,
    /// The steps that have to work, such as "db resolves".
    pub hops: Vec<Hop>,
    /// The root causes, the worst first.
    pub causes: Vec<Cause>,
    /// The nodes on which more can be seen.
    pub elsewhere: Vec<NodeName>,
    /// The service to look at next, if no cause was found.
    pub suspect: Option<String>,
    /// Anything unusual about the suspect, or about the services that it connects to.
    pub leads: Vec<String>,
    /// What the hops do not show, as a sentence.
    pub note: Option<String>,
    /// The commands that undo a deployment which has failed.
    pub way_back: Vec<String>,
}

impl Explanation {
    /// Adds what the run could not see: an unknown hop for each node that was to be examined and was not, and the limits
    /// of its vantage.
    pub fn with_missing_nodes(mut self, diagnosis: &Diagnosis) -> Self {
        if diagnosis.header.vantage == swarm_facts::Vantage::Api {
            let earlier = self.note.map(|note| note + " ").unwrap_or_default();
            self.note = Some(format!(
                "{earlier}Note that {}.",
                crate::judge::LIMITS_OF_API
            ));
            // Through the API, no other node would show more.
            self.elsewhere.clear();
        }

        let not_seen = diagnosis.open().filter(|verdict| {
            [crate::judge::NOT_SEEN, crate::judge::NO_SWARM].contains(&&*verdict.check)
        });
        for (subject, gap) in diagnosis
            .not_examined()
            .chain(not_seen.flat_map(|verdict| verdict.open()))
        {
            let observer = Observer {
                vantage: diagnosis.header.host.clone(),
                at: diagnosis.header.taken,
            };
            let seen = observer.observation(Condition::Access, subject.clone(), Err(gap.clone()));
            self.hops
                .push(Hop::new(format!("{subject} is examined"), seen));
            // The run has already tried to examine more, so suggesting other nodes would not help.
            self.elsewhere.clear();
        }
        self
    }

    /// The worst state of its hops.
    pub fn state(&self) -> State {
        self.hops
            .iter()
            .map(|hop| hop.state)
            .max()
            .unwrap_or(State::Unknown)
    }

    /// The verdict, in the terms of a narrowed run.
    pub fn outcome(&self) -> Outcome {
        match self.state() {
            State::Holds => Outcome::NoFaultFound,
            State::Broken => Outcome::Unhealthy,
            State::Unknown => Outcome::Incomplete,
        }
    }

    /// 0 if all holds, 1 if something is broken, 3 if something is unknown.
    pub fn exit_code(&self) -> ExitCode {
        self.outcome().exit_code()
    }
}

/// Answers a question from a run.
///
/// # Errors
/// If the words are no question, or name nothing.
pub fn explain(
    subject: &str,
    target: Option<&str>,
    snapshot: &Snapshot,
    diagnosis: &Diagnosis,
) -> Result<Explanation, ExpectedError> {
    let question = Question::of(subject, target).map_err(ExpectedError::usage)?;
    let ctx = CheckContext {
        interest: question.interest(),
        ..CheckContext::new(snapshot)
    };
    let (visit, note) = find_visit(&question, subject, &ctx);
    let WhyAnswer {
        mut hops,
        related,
        elsewhere,
        mut suspect,
        mut leads,
        reply,
    } = super::answer(&question, visit.as_ref(), &ctx, diagnosis).map_err(unknown_name_error)?;

    mask_secrets(&mut hops, &mut leads, snapshot);

    let is_on_path = |cause: &&Cause| cause.findings().any(|finding| related.contains(finding));
    let causes: Vec<Cause> = diagnosis
        .findings
        .iter()
        .filter(is_on_path)
        .cloned()
        .collect();
    // If the first cause only says that a service fails for an unknown reason, that service is the one to look at.
    if let Some(Cause { finding, .. }) = causes.first()
        && let Some(name) = finding.unexplained_service()
    {
        suspect = Some(name.to_owned());
        leads = finding.leads.clone();
    }

    let is_masked = matches!(&question, Question::Url(url) if url.masked() != *url);
    let quoted_question = quote_question(&question, subject);

    let warning = diagnosis
        .secrets
        .warning_for(causes.iter().flat_map(Cause::findings));
    // Leads may quote the output of the suspect.
    let quoted_service = if leads.is_empty() {
        None
    } else {
        suspect.as_deref()
    };
    let warning = warning.or_else(|| diagnosis.secrets.warning(quoted_service));
    let sentences = note
        .into_iter()
        .chain(warning.map(|warning| format!("The {warning}.")));
    let note = sentences.reduce(|first, second| format!("{first} {second}"));

    let elsewhere = elsewhere.into_iter().collect();
    Ok(Explanation {
        question: quoted_question,
        is_masked,
        reply,
        hops,
        causes,
        elsewhere,
        suspect,
        leads,
        note,
        way_back: Vec::new(),
    }
    .with_missing_nodes(diagnosis))
}

pub(super) fn mask_secrets(hops: &mut [Hop], leads: &mut [String], snapshot: &Snapshot) {
    let withheld = swarm_facts::hidden::withheld_on(&[snapshot]);
    for hop in hops {
        for text in [&mut hop.what, &mut hop.failure, &mut hop.detail] {
            *text = withheld.mask(text);
        }
        for observation in &mut hop.observations {
            observation.evidence = withheld.mask(&observation.evidence);
        }
    }
    for lead in leads {
        *lead = withheld.mask(lead);
    }
}

fn unknown_name_error(unknown: super::UnknownName) -> ExpectedError {
    let name = &unknown.name;
    let hint = if let Ok(port) = name.parse::<u16>() {
        format!("; for a port, write :{port}")
    } else if swarm_redaction::is_domain(name) {
        format!("; for a site, write https://{name}")
    } else {
        hint(name, unknown.known.iter().map(String::as_str))
    };
    ExpectedError::usage(format!(
        "there is no service, stack, container or node {name:?}{hint}"
    ))
}

/// Formats the question as shell words, without the secret parts of a URL.
fn quote_question(question: &Question, typed: &str) -> String {
    match question {
        // The typed text may also hold a login (`user:password@`) or a fragment (`#token`), which `url` does not have.
        Question::Url(url) if url.masked() != *url || typed.contains(['@', '#']) => {
            shell_quote(&url.masked().to_string())
        }
        Question::Connection { client, host, port } => {
            let target = Dependency::new(host, *port, Origin::Asked).to_string();
            format!("{} {}", shell_quote(client), shell_quote(&target))
        }
        _ => shell_quote(typed),
    }
}

/// Earlier releases stored the digest of a URL with its path as it was typed, before percent-encoding.
fn digest_as_typed(url: &Url, typed: &str) -> Option<String> {
    // The path follows the third slash of `scheme://host/path`.
    let path = typed.split('#').next()?.splitn(4, '/').nth(3)?;
    Some(swarm_os::sha256::of(
        Url {
            path: format!("/{path}"),
            ..url.clone()
        }
        .to_string(),
    ))
}

/// The requests that were sent for the question, and a note that says how many.
fn find_visit<'a>(
    question: &Question,
    typed: &str,
    ctx: &CheckContext<'a>,
) -> (Option<UrlProbes<'a>>, Option<String>) {
    let url = match question {
        Question::Url(url) => url,
        Question::Port(_) => {
            return (
                None,
                Some("No request was sent. For a web site, ask with its URL.".to_owned()),
            );
        }
        Question::Name(_) | Question::Connection { .. } => return (None, None),
    };

    let mut digests = vec![swarm_os::sha256::of(url.to_string())];
    digests.extend(digest_as_typed(url, typed));
    if let Some(visit) = visits(ctx)
        .into_iter()
        .find(|visit| digests.contains(&visit.sent.request.digest))
    {
        let note = super::request::describe_requests(&visit, ctx);
        return (Some(visit), note);
    }

    // No request was recorded. If a node says why, other than that it was not asked to send one, pass that on.
    let reason = ctx
        .snapshot
        .hosts
        .iter()
        .find_map(|host| match host.request.get().err()?.why {
            GapReason::NotAsked { .. } => None,
            GapReason::NotApplicable { reason } => Some(format!(" because {reason}")),
            why => Some(format!(" ({why})")),
        });
    (
        None,
        Some(format!(
            "No request was sent{}, so an HTTP or TLS error would not show.",
            reason.unwrap_or_default()
        )),
    )
}
