//! `why`: collects the facts that a question needs.

use diagnosis::policy::Policy;
use diagnosis::why::Question;
use examine::{Asked, fleet};
use facts::connection::Connection;
use options::Why;
use terminal::error::ExpectedError;

pub use diagnosis::why::{Explanation, explain};

/// Examines what the options name, and answers.
pub(crate) async fn why(why: &Why) -> Result<Explanation, ExpectedError> {
    let question = Question::of(&why.subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut source = why.source.clone();
    match question {
        Question::Connection { client, host, port } => {
            source.connections.push(Connection { client, host, port })
        }
        Question::Url(url) => source.request = (!why.no_request).then_some(url),
        Question::Name(name) => source.focus = Some(name),
        Question::Port(_) => {}
    }
    if why.fleet.all_nodes && source.request.is_some() {
        let session = collect::Session::new(examine::request::options(&source, Asked::default())?);
        source.request_at = collect::entrance(&session).await;
    }
    // A finding that a gate ignores is still the answer.
    let policy = Policy::default();
    let (snapshot, diagnosis) = if !why.bundle.is_empty() {
        examine::offline(&why.bundle, &policy)?
    } else if why.fleet.all_nodes {
        let gathered = fleet::gather(
            &source,
            &why.fleet,
            Asked::default(),
            fleet::Wanted { save: why.save.as_deref(), ..fleet::Wanted::default() },
        )
        .await?;
        examine::all_nodes(gathered, &policy)?
    } else {
        let member = examine::live(&source, why.save.as_deref(), &policy, Asked::default()).await?;
        let diagnosis = diagnosis::judged(&member.snapshot, &member.manifest, &policy);
        (member.snapshot, diagnosis)
    };
    explain(&why.subject, why.target.as_deref(), &snapshot, &diagnosis)
}
