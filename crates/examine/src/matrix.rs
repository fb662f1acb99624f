//! Collects the facts for `swarm-doctor matrix`, which shows the paths between the nodes.

use crate::{ExtraFacts, Inquiry};
use std::time::Duration;
use swarm_diagnosis::judge::{ExaminedHost, HostSummary};
use swarm_diagnosis::matrix::Matrix;
use swarm_diagnosis::policy::Policy;
use swarm_facts::Timestamp;
use swarm_facts::other_nodes::Missing;
use swarm_options::{Layout, Scope, Source};
use swarm_terminal::error::ExpectedError;

/// How long packets are captured, unless `--listen` is given.
const DEFAULT_CAPTURE_TIME: Duration = Duration::from_secs(30);

/// Measures the paths from each node that the options name, and returns one matrix for each.
pub async fn matrix(options: &swarm_options::Matrix) -> Result<Vec<Matrix>, ExpectedError> {
    let source = Source {
        listen: options.source.listen.or(Some(DEFAULT_CAPTURE_TIME)),
        ..options.source.clone()
    };
    let inquiry = Inquiry {
        asked: ExtraFacts::with_clocks(),
        shows_progress: options.output.format == Layout::Table,
        ..Inquiry::of(Scope {
            source,
            fleet: options.fleet.clone(),
            bundle: options.bundle.clone(),
        })
    };
    let record = inquiry.record(&Policy::default()).await?;

    let mut matrices = build_matrices(record.members);
    matrices.extend(record.missing.iter().map(empty_matrix));
    Ok(matrices)
}

fn empty_matrix(missing: &Missing) -> Matrix {
    Matrix {
        host: missing.name().into(),
        taken: Timestamp::now(),
        took_ms: 0,
        listened_ms: None,
        peers: Vec::new(),
        why: Some(format!("not examined: {}", missing.why)),
    }
}

fn build_matrix(member: &ExaminedHost) -> Matrix {
    Matrix::of(&member.snapshot, member.manifest.took_ms)
}

fn build_matrices(mut members: Vec<ExaminedHost>) -> Vec<Matrix> {
    if members.len() < 2 {
        return members.iter().map(build_matrix).collect();
    }

    // A worker knows its peers only by their addresses, so the other nodes supply the names.
    let profiles: Vec<HostSummary> = members.iter().map(HostSummary::of).collect();
    let names = swarm_diagnosis::judge::names(&profiles);

    members.sort_by_key(|member| member.manifest.host.clone());
    members
        .iter()
        .map(|member| build_matrix(member).named(&names))
        .collect()
}
