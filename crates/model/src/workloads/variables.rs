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
        if value.is_empty() && looks_like_yaml_pair(variable) {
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

fn looks_like_yaml_pair(entry: &str) -> bool {
    let Some((name, value)) = entry.split_once(':') else {
        return false;
    };
    let is_name_char = |char: char| char.is_ascii_alphanumeric() || "._-".contains(char);
    !name.is_empty() && name.chars().all(is_name_char) && !value.is_empty()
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
