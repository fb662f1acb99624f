//! `why`: collects the facts that a question needs.

use diagnosis::why::Question;
use facts::connection::Connection;
use options::{Scope, Why};
use terminal::error::ExpectedError;

pub use diagnosis::why::{Explanation, explain};

/// Examines what the options name, and answers.
pub(crate) async fn why(why: &Why, subject: &str) -> Result<Explanation, ExpectedError> {
    let question = Question::of(subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut scope = asking(&why.scope, question);
    scope.source.request.take_if(|_| why.no_request);
    let seen = examine::examination(&scope, why.save.as_deref()).await?;
    explain(subject, why.target.as_deref(), &seen.snapshot, &seen.diagnosis)
}

/// The scope with the probe, the request or the details that a question needs.
pub(crate) fn asking(scope: &Scope, question: Question) -> Scope {
    let mut scope = scope.clone();
    match question {
        Question::Connection { client, host, port } => {
            scope.source.connections.push(Connection { client, host, port })
        }
        Question::Url(url) => scope.source.request = Some(url),
        Question::Name(name) => scope.source.focus = Some(name.trim_start_matches("service/").to_owned()),
        Question::Port(_) => {}
    }
    scope
}
