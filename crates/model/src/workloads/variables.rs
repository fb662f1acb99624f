//! Entries of the environment that do not reach the program as they were meant.

use super::{Setting, Workload};
use swarm_facts::service::reads_file_variables;

/// What is wrong with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// `NAME: value` in a list is a variable with that whole text as its name.
    Colon,
    /// `NAME = value` has a name that ends with a space.
    SpaceInName,
    /// The value is the path of a secret, and the image reads the file only for `NAME_FILE`.
    PathAsValue,
}

impl Mistake {
    /// The mistake in one entry of a service with this image.
    pub fn in_entry(variable: &str, value: &str, image: &str) -> Option<Self> {
        let is_name = |name: &str| {
            !name.is_empty()
                && name
                    .chars()
                    .all(|char| char.is_ascii_alphanumeric() || "._-".contains(char))
        };
        if value.is_empty()
            && variable
                .split_once(':')
                .is_some_and(|(name, rest)| is_name(name) && !rest.is_empty())
        {
            return Some(Self::Colon);
        }
        if variable.ends_with([' ', '\t']) {
            return Some(Self::SpaceInName);
        }
        if !value.starts_with("/run/secrets/") {
            return None;
        }
        let repository = image
            .trim_start_matches("docker.io/")
            .trim_start_matches("library/")
            .split([':', '@'])
            .next()?;
        reads_file_variables(repository, variable).then_some(Self::PathAsValue)
    }
}

impl<'a> Workload<'a> {
    /// The entries of its environment that have this mistake.
    pub fn variables_with(&self, mistake: Mistake) -> Vec<(&'a str, &Setting<&'a str>)> {
        let entries = self
            .env
            .iter()
            .map(|(variable, setting)| (*variable, setting));
        entries
            .filter(|(variable, setting)| {
                Mistake::in_entry(variable, setting.value, self.image) == Some(mistake)
            })
            .collect()
    }
}
