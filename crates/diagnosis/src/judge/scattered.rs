//! Notes when the broken paths between nodes have many causes, so that no single node or rule is the place to begin.

use super::Cause;
use swarm_model::Finding;

/// The most causes that count as few.
const FEW_CAUSES: usize = 3;
/// The share of the broken paths that they have to explain, in percent.
const MIN_EXPLAINED_PERCENT: usize = 90;

pub(super) fn note_scattered_causes(causes: &[Cause]) -> Option<String> {
    let paths_by_cause = causes
        .iter()
        .map(|cause| cause.findings().map(count_paths).sum());
    note(paths_by_cause.collect())
}

/// The number of paths that a finding names.
fn count_paths(finding: &Finding) -> usize {
    finding.ends().map_or(0, |(_, peers)| peers.len())
}

fn note(mut paths_by_cause: Vec<usize>) -> Option<String> {
    paths_by_cause.sort();
    let total: usize = paths_by_cause.iter().sum();
    let explained: usize = paths_by_cause.iter().rev().take(FEW_CAUSES).sum();
    let percent = (100 * explained)
        .checked_div(total)
        .filter(|percent| *percent < MIN_EXPLAINED_PERCENT)?;
    Some(format!(
        "no {FEW_CAUSES} causes explain more than {percent} % of the broken paths: look at what the nodes share, such as a switch \
         or a security group; `swarm-doctor matrix` shows each path"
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
