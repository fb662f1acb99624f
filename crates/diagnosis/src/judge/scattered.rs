//! Whether a few causes explain the broken paths between the nodes.

use super::Cause;
use swarm_model::Finding;

/// The most causes that count as few.
const FEW: usize = 3;
/// The share of the broken paths that they have to explain, in percent.
const EXPLAINED: usize = 90;

/// A note where they do not: then no single node or rule is the place to begin.
pub(super) fn scattered(causes: &[Cause]) -> Option<String> {
    let of_cause = |cause: &Cause| {
        std::iter::once(&cause.finding)
            .chain(&cause.consequences)
            .map(paths)
            .sum()
    };
    note(causes.iter().map(of_cause).collect())
}

/// The number of paths that a finding names.
fn paths(finding: &Finding) -> usize {
    finding.ends().map_or(0, |(_, peers)| peers.len())
}

fn note(mut paths_by_cause: Vec<usize>) -> Option<String> {
    paths_by_cause.sort();
    let all: usize = paths_by_cause.iter().sum();
    let explained: usize = paths_by_cause.iter().rev().take(FEW).sum();
    let percent = (100 * explained)
        .checked_div(all)
        .filter(|percent| *percent < EXPLAINED)?;
    Some(format!(
        "no {FEW} causes explain more than {percent} % of the broken paths: look at what the nodes share, such as a switch \
         or a security group; `swarm-doctor matrix --all-nodes` shows each path"
    ))
}

#[cfg(test)]
mod tests {
    use super::note;

    #[test]
    fn only_many_causes_of_similar_size_are_scattered() {
        assert_eq!(
            [vec![], vec![0; 5], vec![4, 4, 4], vec![1, 24, 1, 24]].map(note),
            [None, None, None, None]
        );
        assert!(note(vec![2; 6]).unwrap().contains("more than 50 %"));
    }
}
