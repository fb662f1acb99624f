//! A sweep is a test that tries one property on many inputs. `cargo test` gives it a seeded sample
//! of them, and `cargo xtask test` gives it the full set.

use std::env;

/// The variable that chooses the [`Breadth`] by its name.
pub const BREADTH: &str = "SWARM_DOCTOR_SWEEP";
/// The variable with the first digits of the commit whose turn a run takes.
pub const TURN: &str = "SWARM_DOCTOR_TURN";
const SEED: &str = "SWARM_DOCTOR_SEED";
const DEFAULT_SEED: u64 = 49;
/// A sample has one in this many inputs.
const STRIDE: usize = 16;
/// So many commits share the inputs of a slow sweep.
const TURNS: usize = 4;

/// How many of its inputs a sweep takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breadth {
    /// A seeded sample.
    Sample,
    /// All inputs, except that sweeps which change scenarios take one scenario of each check.
    Full,
    /// All inputs and all scenarios.
    All,
}

impl Breadth {
    /// The breadth of this run.
    pub fn current() -> Self {
        let Some(wanted) = env::var_os(BREADTH) else {
            return Self::Sample;
        };
        for breadth in [Self::Sample, Self::Full, Self::All] {
            if wanted == breadth.name() {
                return breadth;
            }
        }
        panic!("{BREADTH} is {wanted:?}; use sample, full or all")
    }

    /// The value of [`BREADTH`] that chooses this breadth.
    pub fn name(self) -> &'static str {
        match self {
            Self::Sample => "sample",
            Self::Full => "full",
            Self::All => "all",
        }
    }

    fn select<T>(self, inputs: Vec<T>, seed: u64) -> Vec<T> {
        if self != Self::Sample || inputs.is_empty() {
            return inputs;
        }
        let first = seed as usize % inputs.len().min(STRIDE);
        inputs.into_iter().skip(first).step_by(STRIDE).collect()
    }
}

/// Whether sweeps take only a sample in this run.
pub fn is_sampled() -> bool {
    Breadth::current() == Breadth::Sample
}

/// The seed of this run, which `SWARM_DOCTOR_SEED` sets.
pub fn seed() -> u64 {
    let Ok(text) = env::var(SEED) else {
        return DEFAULT_SEED;
    };
    text.parse()
        .unwrap_or_else(|_| panic!("{SEED} is {text:?}; use a whole number"))
}

/// The inputs that a sweep takes in this run. A sample has at least one.
pub fn select<T>(inputs: impl IntoIterator<Item = T>) -> Vec<T> {
    Breadth::current().select(inputs.into_iter().collect(), seed())
}

/// The part of its inputs that a slow sweep takes on this commit. Without a commit, and in a sample, it takes all that it is given.
pub fn in_turn<T>(inputs: impl IntoIterator<Item = T>) -> Vec<T> {
    match Breadth::current() {
        Breadth::Full => share_of_commit(inputs),
        Breadth::Sample | Breadth::All => inputs.into_iter().collect(),
    }
}

/// The quarter of the inputs that belongs to this commit, or all of them without one.
pub fn share_of_commit<T>(inputs: impl IntoIterator<Item = T>) -> Vec<T> {
    let commit = env::var(TURN).ok();
    match commit.and_then(|id| usize::from_str_radix(&id, 16).ok()) {
        Some(commit) => inputs
            .into_iter()
            .skip(commit % TURNS)
            .step_by(TURNS)
            .collect(),
        None => inputs.into_iter().collect(),
    }
}

/// How many random inputs to generate in this run.
pub fn rounds(of_full_sweep: usize) -> usize {
    if is_sampled() {
        of_full_sweep.div_ceil(STRIDE)
    } else {
        of_full_sweep
    }
}

/// Whether a sweep met its case often enough to mean something. A sample has no such floor, because it
/// can miss a rare case on sound code.
pub fn is_enough(count: usize, floor_of_full_sweep: usize) -> bool {
    is_sampled() || count > floor_of_full_sweep
}

#[cfg(test)]
mod tests {
    use super::{Breadth, STRIDE};

    #[test]
    fn successive_seeds_take_each_input_once() {
        let inputs: Vec<u32> = (0..100).collect();
        let mut taken = Vec::new();
        for seed in 0..STRIDE as u64 {
            taken.extend(Breadth::Sample.select(inputs.clone(), seed));
        }
        taken.sort_unstable();
        assert_eq!(taken, inputs);
    }

    #[test]
    fn a_sample_of_a_short_list_is_not_empty() {
        for seed in 0..40 {
            assert_eq!(Breadth::Sample.select(vec![1, 2, 3], seed).len(), 1);
        }
    }

    #[test]
    fn a_full_sweep_drops_nothing() {
        for breadth in [Breadth::Full, Breadth::All] {
            assert_eq!(breadth.select(vec![1, 2, 3], 7), [1, 2, 3]);
        }
    }
}
