//! `why`: one question, answered from a run.

use crate::judge::{Cause, Diagnosis};
use crate::why::{Answer, Hop, Question, Sent, State};
use facts::Order as _;
use facts::{NodeName, Snapshot};
use model::conditions::Graph;
use model::{Finding, View};
use terminal::error::ExpectedError;
use terminal::exit::ExitCode;
use terminal::spelling::hint;

/// The hops of a question, and why those that are broken are so.
#[derive(Debug)]
pub struct Explanation {
    /// The question as it was typed.
    pub question: String,
    /// What has to hold.
    pub hops: Vec<Hop>,
    /// The root causes, the worst first.
    pub causes: Vec<Cause>,
    /// The nodes on which more can be seen.
    pub elsewhere: Vec<NodeName>,
    /// What the hops do not show, as a sentence.
    pub note: Option<String>,
}

impl Explanation {
    /// The worst state of its hops.
    pub fn state(&self) -> State {
        self.hops.iter().map(|hop| hop.state).max().unwrap_or(State::Unknown)
    }

    /// 0 if all holds, 1 if something is broken, 3 if something is unknown.
    pub fn exit_code(&self) -> ExitCode {
        match self.state() {
            State::Holds => ExitCode::Healthy,
            State::Broken => ExitCode::Errors,
            State::Unknown => ExitCode::Unknown,
        }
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
    let found: Vec<Finding> = diagnosis.all_findings().cloned().collect();
    let metas = checks::built_in().map(|check| &check.meta);
    let open: Vec<_> =
        metas.filter(|meta| diagnosis.open().any(|verdict| verdict.check == meta.id)).collect();
    let (sent, note) = requests(&question, snapshot);
    let Answer { mut hops, found: mut own, mut related, elsewhere } =
        crate::why::answer(&question, &View::of(snapshot), &found, &open, &sent).map_err(|unknown| {
            let hint = hint(&unknown.name, unknown.known.iter().map(String::as_str));
            ExpectedError::usage(format!(
                "there is no service, stack, container or node {:?}{hint}",
                unknown.name
            ))
        })?;
    model::fit_remedies(&mut own, snapshot);
    let withheld = facts::hidden::withheld_on(&[snapshot]);
    own.iter_mut().for_each(|finding| finding.withhold(&withheld, snapshot));
    for text in hops.iter_mut().flat_map(|hop| [&mut hop.what, &mut hop.detail]) {
        *text = withheld.mask(text);
    }
    let graph = Graph::of(&found, snapshot.taken);
    let mut causes: Vec<Cause> = Vec::new();
    for finding in own {
        let same =
            || found.iter().find(|other| other.is_same_problem(&finding) && other.hops == finding.hops);
        match graph.causes(&finding).first().map(|at| &found[*at]).or_else(same) {
            Some(cause) => related.push(cause.clone()),
            None if causes.iter().any(|cause| cause.finding.is_same_problem(&finding)) => {}
            None => causes.push(Cause { finding, consequences: Vec::new() }),
        }
    }
    let is_related = |cause: &&Cause| {
        related.contains(&cause.finding) || cause.consequences.iter().any(|it| related.contains(it))
    };
    causes.extend(diagnosis.findings.iter().filter(is_related).cloned());
    causes.order_by_key(|cause| std::cmp::Reverse(cause.finding.severity));
    // A URL is repeated without its password.
    let subject = match question {
        Question::Url(url) if subject.contains('@') => &url.to_string(),
        _ => subject,
    };
    let question = [subject].into_iter().chain(target).map(model::shell_quote).collect::<Vec<_>>().join(" ");
    Ok(Explanation { question, hops, causes, elsewhere: elsewhere.into_iter().collect(), note })
}

/// The requests that were sent for the question, or else a note that none was.
fn requests<'a>(question: &Question, snapshot: &'a Snapshot) -> (Vec<Sent<'a>>, Option<String>) {
    let url = match question {
        Question::Url(url) => url,
        Question::Port(_) => {
            return (Vec::new(), Some("No request was sent. For a web site, ask with its URL.".to_owned()));
        }
        Question::Name(_) | Question::Connection { .. } => return (Vec::new(), None),
    };
    let digest = os::sha256::of(url.to_string());
    let (mut sent, mut reason) = (Vec::new(), String::new());
    for from in &snapshot.hosts {
        match from.request.get() {
            Ok(request) if request.digest == digest => sent.push(Sent { from, request }),
            Err(facts::Gap { why: facts::Why::NotApplicable { reason: why }, .. }) => {
                reason = format!(" because {why}")
            }
            Err(gap) if !matches!(gap.why, facts::Why::NotAsked { .. }) => reason = format!(" ({})", gap.why),
            _ => {}
        }
    }
    let note = sent
        .is_empty()
        .then(|| format!("No request was sent{reason}, so an HTTP or TLS error would not show."));
    (sent, note)
}
