//! Collects the facts for `swarm-doctor matrix`, which shows the paths between the nodes.

use crate::{ExtraFacts, fleet};
use std::time::Duration;
use swarm_diagnosis::judge::{ExaminedHost, HostSummary};
use swarm_diagnosis::matrix::Matrix;
use swarm_diagnosis::policy::Policy;
use swarm_options::{Layout, Source};
use swarm_terminal::error::ExpectedError;

/// How long packets are captured, unless `--listen` is given.
const DEFAULT_CAPTURE_TIME: Duration = Duration::from_secs(30);

/// Measures the paths from each node that the options name, and returns one matrix for each.
pub async fn matrix(options: &swarm_options::Matrix) -> Result<Vec<Matrix>, ExpectedError> {
    if !options.bundle.is_empty() {
        return Ok(build_matrices(crate::read_hosts(&options.bundle)?));
    }

    let asked = ExtraFacts::with_clocks();
    let source = Source {
        listen: options.source.listen.or(Some(DEFAULT_CAPTURE_TIME)),
        ..options.source.clone()
    };
    if !options.fleet.all_nodes {
        let bundle = fleet::collect(&source, &Policy::default(), asked).await?;
        return Ok(vec![build_matrix(&ExaminedHost::of(bundle))]);
    }

    let wanted = fleet::Wanted {
        progress: options.output.format == Layout::Table,
        ..fleet::Wanted::default()
    };
    let gathered = fleet::gather(&source, &options.fleet, asked, wanted).await?;

    let mut matrices = build_matrices(gathered.members);
    matrices.extend(gathered.missing.iter().map(fleet::Missing::matrix));
    Ok(matrices)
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
