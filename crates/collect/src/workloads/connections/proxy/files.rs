//! Reads the files of a proxy, up to a limit.

use super::Files;
use super::program::Program;
use crate::workloads::netns::Process;
use std::collections::BTreeSet;
use std::path::Path;
use swarm_facts::GapReason;
use swarm_facts::connection::{Proxy, included_path, includes, matches_include};

const MAX_FILES: usize = 1_024;
const MAX_NAMES_IN_FOLDER: usize = 4 * MAX_FILES;
const MAX_TOTAL_BYTES: usize = 4 << 20;
/// The most folders below that of Traefik's file provider.
const MAX_FOLDERS: usize = 64;
/// The most paths that are tried, and the most folders that are listed for wildcards.
const MAX_LOOKUPS: usize = 4_096;

/// A source of files: a container, or the configs of a service.
pub(super) trait Storage {
    fn names_in(&self, folder: &str) -> Vec<String>;
    fn content(&self, path: &str) -> Result<Option<Vec<u8>>, GapReason>;
}

impl Storage for Process {
    fn names_in(&self, folder: &str) -> Vec<String> {
        self.list(Path::new(&format!("{folder}/")), MAX_NAMES_IN_FOLDER)
    }

    fn content(&self, path: &str) -> Result<Option<Vec<u8>>, GapReason> {
        self.file(path.trim_start_matches('/'))
    }
}

impl Storage for Files {
    fn names_in(&self, folder: &str) -> Vec<String> {
        let below = self
            .iter()
            .filter_map(|(path, _)| path.strip_prefix(folder)?.strip_prefix('/'));
        let names: BTreeSet<&str> = below.filter_map(|rest| rest.split('/').next()).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    fn content(&self, path: &str) -> Result<Option<Vec<u8>>, GapReason> {
        Ok(self
            .iter()
            .find(|(stored_path, _)| stored_path == path)
            .map(|(_, text)| text.clone().into_bytes()))
    }
}

pub(super) struct Reader<'s> {
    storage: &'s dyn Storage,
    /// The paths that were tried.
    seen: BTreeSet<String>,
    /// The patterns of includes that were followed.
    followed: BTreeSet<String>,
    files: usize,
    bytes: usize,
    lookups: usize,
    /// Why a file was left out.
    pub(super) unread: Option<GapReason>,
}

impl<'s> Reader<'s> {
    pub(super) fn new(storage: &'s dyn Storage) -> Self {
        Self {
            storage,
            seen: BTreeSet::new(),
            followed: BTreeSet::new(),
            files: 0,
            bytes: 0,
            lookups: 0,
            unread: None,
        }
    }

    /// Reads the main files of a program, followed by the files that they include.
    pub(super) fn read_program_files(&mut self, program: &Program) -> Files {
        let mut files = Vec::new();
        for candidates in program.main_files() {
            // Only the first candidate that exists is read.
            let mut found = candidates.iter().map(|path| self.read_matching(path));
            files.extend(found.find(|main| !main.is_empty()).unwrap_or_default());
        }
        self.with_includes(program.proxy, files)
    }

    /// Appends the files that `files` include, recursively.
    pub(super) fn with_includes(&mut self, proxy: Proxy, mut files: Files) -> Files {
        let mut next = 0;
        while let Some((path, text)) = files.get(next) {
            // nginx resolves a relative path against its main file, and Caddy against the importing file.
            let base_file = if proxy == Proxy::Nginx {
                &files[0].0
            } else {
                path
            };
            let patterns: Vec<String> = includes(proxy, text)
                .into_iter()
                .map(|pattern| included_path(base_file, pattern))
                .collect();

            for pattern in patterns {
                if self.followed.insert(pattern.clone()) {
                    files.extend(self.read_matching(&pattern));
                }
            }
            next += 1;
        }
        files
    }

    /// Reads Traefik's route files. A pattern with a wildcard also applies to subfolders.
    pub(super) fn read_tree(&mut self, pattern: &str) -> Files {
        let pattern = included_path("/", pattern);
        let Some((folder, name)) = pattern
            .rsplit_once('/')
            .filter(|(_, name)| name.contains('*'))
        else {
            return Vec::from_iter(self.read(&pattern));
        };
        let Ok(wanted) = glob::Pattern::new(name) else {
            return Vec::new();
        };

        let mut files = Vec::new();
        let mut waiting = vec![folder.to_owned()];
        for _ in 0..MAX_FOLDERS {
            let Some(folder) = waiting.pop() else { break };
            for name in self.storage.names_in(&folder) {
                let path = format!("{folder}/{name}");
                if wanted.matches(&name) {
                    files.extend(self.read(&path));
                } else if !name.contains('.') {
                    // The listing does not say what is a folder, so a name without a dot is taken for one.
                    waiting.push(path);
                }
            }
        }
        files
    }

    /// Reads the files that match a path with wildcards.
    fn read_matching(&mut self, pattern: &str) -> Files {
        let mut paths = vec![String::new()];
        // The pattern is absolute, so the part before its first slash is empty.
        for part in pattern.split('/').skip(1) {
            paths = if part.contains(['*', '?', '[']) {
                self.expand_wildcard(&paths, part)
            } else {
                paths
                    .iter()
                    .map(|folder| format!("{folder}/{part}"))
                    .collect()
            };
        }
        paths.iter().filter_map(|path| self.read(path)).collect()
    }

    /// Lists the entries of `folders` whose name matches `pattern`.
    fn expand_wildcard(&mut self, folders: &[String], pattern: &str) -> Vec<String> {
        let is_included = matches_include(pattern);
        let mut paths = Vec::new();
        for folder in folders {
            if paths.len() > MAX_LOOKUPS || !self.spend_lookup() {
                break;
            }
            for name in self.storage.names_in(folder) {
                if is_included(&name) {
                    paths.push(format!("{folder}/{name}"));
                }
            }
        }
        paths
    }

    /// Counts one access, and returns whether the limits allow it.
    fn spend_lookup(&mut self) -> bool {
        self.lookups += 1;
        let is_allowed =
            self.lookups <= MAX_LOOKUPS && self.files < MAX_FILES && self.bytes <= MAX_TOTAL_BYTES;
        if !is_allowed {
            let what = format!(
                "the proxy has more than the {MAX_FILES} files or 4 MiB that swarm-doctor reads"
            );
            self.unread = Some(GapReason::Undecidable { what });
        }
        is_allowed
    }

    /// Returns the path and its text. `None` if it was tried before, is beyond the limits, or is not a readable file.
    fn read(&mut self, path: &str) -> Option<(String, String)> {
        if self.seen.contains(path) || !self.spend_lookup() {
            return None;
        }
        self.seen.insert(path.to_owned());

        match self.storage.content(path) {
            Ok(content) => {
                let text = String::from_utf8_lossy(&content?).into_owned();
                self.files += 1;
                self.bytes += text.len();
                Some((path.to_owned(), text))
            }
            // A pattern may match a folder.
            Err(GapReason::Malformed { .. }) => None,
            Err(why) => {
                self.unread = Some(why);
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths_read(proxy: Proxy, stored: &[(&str, &str)]) -> Vec<String> {
        let stored: Files = stored
            .iter()
            .map(|(path, text)| ((*path).to_owned(), (*text).to_owned()))
            .collect();
        Reader::new(&stored)
            .read_program_files(&Program::assumed(proxy))
            .into_iter()
            .map(|(path, _)| path)
            .collect()
    }

    #[test]
    fn only_the_files_that_nginx_includes_are_read() {
        let stored = [
            (
                "/etc/nginx/nginx.conf",
                "include conf.d/*.conf; include /srv/*/site[.]conf;",
            ),
            (
                "/etc/nginx/conf.d/a.conf",
                "include ./snippets/../proxy; include nginx.conf;",
            ),
            ("/etc/nginx/proxy", ""),
            ("/srv/shop/site.conf", ""),
            ("/etc/nginx/conf.d/old.conf.bak", ""),
            ("/etc/nginx/conf.d/.hidden.conf", ""),
            ("/etc/nginx/conf.d/old/b.conf", ""),
            ("/etc/nginx/sites-available/old", ""),
        ];
        assert_eq!(
            paths_read(Proxy::Nginx, &stored),
            [
                "/etc/nginx/nginx.conf",
                "/etc/nginx/conf.d/a.conf",
                "/srv/shop/site.conf",
                "/etc/nginx/proxy"
            ]
        );
    }

    #[test]
    fn caddy_imports_from_the_folder_of_the_importing_file() {
        let stored = [
            ("/etc/caddy/Caddyfile", "import sites/a"),
            ("/etc/caddy/sites/a", "import b"),
            ("/etc/caddy/sites/b", ""),
        ];
        assert_eq!(
            paths_read(Proxy::Caddy, &stored),
            stored.map(|(path, _)| path)
        );
    }
}
