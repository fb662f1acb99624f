//! Collects the facts that a question needs.

use crate::{ExtraFacts, fleet, request};
use futures_util::future::LocalBoxFuture;
use std::path::Path;
use swarm_diagnosis::Examination;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::Question;
use swarm_facts::connection::Connection;
use swarm_options::Scope;
use swarm_terminal::error::ExpectedError;

/// Examines what the options name, with the built-in checks.
pub fn examination<'a>(
    scope: &'a Scope,
    save: Option<&'a Path>,
) -> LocalBoxFuture<'a, Result<Examination, ExpectedError>> {
    Box::pin(async move { examination_by(scope, save, &Policy::default()).await })
}

/// Like [`examination`], but with the user's configuration (`policy`) in place of the default one.
pub fn examination_by<'a>(
    scope: &'a Scope,
    save: Option<&'a Path>,
    policy: &'a Policy,
) -> LocalBoxFuture<'a, Result<Examination, ExpectedError>> {
    Box::pin(collect_and_judge(scope, save, policy))
}

/// Takes the facts from bundles, from one host or from all nodes, as the scope says, and judges them.
async fn collect_and_judge(
    scope: &Scope,
    save: Option<&Path>,
    policy: &Policy,
) -> Result<Examination, ExpectedError> {
    if !scope.bundle.is_empty() {
        return Examination::with_policy(crate::read_hosts(&scope.bundle)?, policy);
    }

    // The source also gets the URLs that the policy wants requested.
    let mut source = crate::requesting(&scope.source, policy);
    if !scope.fleet.all_nodes {
        let single_host = crate::live(&source, save, policy, ExtraFacts::default()).await?;
        return Examination::with_policy(vec![single_host], policy);
    }

    // For a question about a URL, all nodes must send their request to the same node, so its address is chosen here.
    // If the options are invalid, none is chosen: `fleet::gather` builds them again where it needs them, and reports the error.
    if let Ok(options) = request::options(&source, ExtraFacts::default()) {
        let session = swarm_collect::Session::open(options).await;
        source.request_at = swarm_collect::entrance(&session).await;
    }

    let wanted = fleet::Wanted {
        save,
        ..fleet::Wanted::default()
    };
    let additions = fleet::Additions {
        hosts: &[],
        policy: Some(policy),
    };
    let fleet::Gathered {
        members, missing, ..
    } = fleet::gather_with(
        &source,
        &scope.fleet,
        ExtraFacts::default(),
        wanted,
        additions,
    )
    .await?;

    let mut examination = Examination::with_policy(members, policy)
        .map_err(|_| crate::no_node_examined_error(&missing))?;
    fleet::report(&mut examination.diagnosis, &missing);
    Ok(examination)
}

/// Adds to a scope the probe, the request or the details that a question needs.
pub fn scope_for_question(scope: &Scope, question: Question) -> Scope {
    let mut scope = scope.clone();
    match question {
        Question::Connection { client, host, port } => {
            scope
                .source
                .connections
                .push(Connection { client, host, port })
        }
        Question::Url(url) => scope.source.request = Some(url),
        Question::Name(name) => {
            scope.source.focus = Some(name.trim_start_matches("service/").to_owned())
        }
        Question::Port(_) => {}
    }
    scope
}
