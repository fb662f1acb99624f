//! Reads the stack files that a run compares with failing services. One that cannot be read or parsed is no such file.

use super::Policy;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use swarm_facts::parse::compose_files;
use swarm_model::stack_files::{StackFiles, WrittenStack};
use swarm_os::input;

/// The most files of a folder that are read.
const MAX_FILES: usize = 64;

impl Policy {
    /// The files that may be stack files.
    #[doc(hidden)]
    pub fn stack_paths(&self) -> Vec<PathBuf> {
        files_in(&self.stack_places).collect()
    }

    pub(crate) fn stack_files(&self) -> StackFiles {
        let places = self.stack_places.clone();
        StackFiles::new(move || files_in(&places).filter_map(|path| read(&path)).collect())
    }
}

fn files_in(places: &[PathBuf]) -> impl Iterator<Item = PathBuf> {
    places.iter().flat_map(|place| files_at(place))
}

fn files_at(place: &Path) -> Vec<PathBuf> {
    let Ok(entries) = place.read_dir() else {
        return vec![place.to_owned()];
    };
    let is_yaml = |path: &PathBuf| {
        path.extension()
            .is_some_and(|it| it == "yml" || it == "yaml")
    };
    let mut paths = Vec::from_iter(entries.flatten().map(|entry| entry.path()).filter(is_yaml));
    paths.sort();
    paths.truncate(MAX_FILES);
    paths
}

fn read(path: &Path) -> Option<WrittenStack> {
    // A pipe would never end.
    let text = path.is_file().then(|| input::STACK.text(path))?.ok()?;
    // The variables of this shell need not be those of the deploy.
    let compose = compose_files(&[&text], &BTreeMap::new()).ok()?;
    Some(WrittenStack {
        path: path.strip_prefix(".").unwrap_or(path).display().to_string(),
        compose,
    })
}
