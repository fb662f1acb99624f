//! An nginx configuration, with each `include` replaced by the directives of the included files.

use crate::connection::FileLine;
use crate::connection::proxy::{Proxy, included_path, matches_include, statements};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Includes can multiply a few files into billions of statements.
const MAX_STATEMENTS: usize = 250_000;
/// The most [`FORWARDING`] directives that are read.
const MAX_FORWARDING: usize = 10_000;
const MAX_INCLUDE_DEPTH: usize = 16;
/// Matching paths against a pattern also counts towards [`MAX_STATEMENTS`]: this many take as long as one statement.
const PATHS_PER_STATEMENT: usize = 16;

/// The directives that pass a request on to a TCP server.
pub(in crate::connection) const FORWARDING: [&str; 4] =
    ["proxy_pass", "fastcgi_pass", "uwsgi_pass", "grpc_pass"];

/// A directive. If a file is included twice, its directives appear twice.
pub(in crate::connection) struct Directive<'a> {
    pub(in crate::connection) file: &'a str,
    pub(in crate::connection) line: u32,
    pub(in crate::connection) words: Vec<&'a str>,
    parent: Option<usize>,
}

impl Directive<'_> {
    /// The directive's file and line, with an address as it is `written` there.
    pub(in crate::connection) fn place(&self, written: &str) -> FileLine {
        FileLine::new(self.file, self.line, written)
    }

    pub(in crate::connection) fn place_without_address(&self) -> FileLine {
        self.place("")
    }
}

/// All directives of a configuration. Methods identify a directive by its index in `directives`.
#[derive(Default)]
pub(in crate::connection) struct Configuration<'a> {
    /// An `include` remains only if it matched no file.
    pub(in crate::connection) directives: Vec<Directive<'a>>,
    /// Whether some directives are missing because a limit was reached.
    pub(in crate::connection) is_cut_off: bool,
    /// The directives of each block, by name.
    by_name: BTreeMap<(usize, &'a str), Vec<usize>>,
    /// The last `set` of each variable in each block.
    assignments: BTreeMap<(usize, &'a str), usize>,
    /// The `upstream` blocks, by name.
    upstream_blocks: BTreeMap<&'a str, usize>,
}

impl<'a> Configuration<'a> {
    /// Reads the first file. The others count only where it includes them.
    pub(in crate::connection) fn read(files: &'a [(String, String)]) -> Self {
        let Some((main, _)) = files.first() else {
            return Self::default();
        };
        let parsed = files
            .iter()
            .map(|(path, text)| (path.as_str(), statements(Proxy::Nginx, text).collect()));
        let mut expansion = Expansion {
            main,
            files: parsed.collect(),
            matches: BTreeMap::new(),
            open_files: Vec::new(),
            statements: 0,
            forwarding_count: 0,
            configuration: Self::default(),
        };
        expansion.add_file(main, None);
        expansion.configuration
    }

    /// The directives of a block that have this name, each with its position and its arguments.
    pub(in crate::connection) fn inside(
        &self,
        block: usize,
        name: &'a str,
    ) -> impl Iterator<Item = (usize, &[&'a str])> {
        let positions = self.by_name.get(&(block, name)).into_iter().flatten();
        positions.map(|index| (*index, &self.directives[*index].words[1..]))
    }

    /// Whether a block directly contains a directive with this name.
    pub(in crate::connection) fn has(&self, block: usize, name: &'a str) -> bool {
        self.inside(block, name).next().is_some()
    }

    /// A directive and the blocks around it, the innermost first.
    pub(in crate::connection) fn enclosing(&self, index: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(index), |index| self.directives[*index].parent)
    }

    /// The host names of a `server` block, without `_`, the usual placeholder of a server that takes any host.
    pub(in crate::connection) fn server_names(&self, server: usize) -> Vec<String> {
        let names = self
            .inside(server, "server_name")
            .flat_map(|(_, names)| names);
        names
            .filter(|name| **name != "_")
            .map(|name| (*name).to_owned())
            .collect()
    }

    /// The `set` that gives a variable its value for a directive.
    pub(super) fn assignment(&self, index: usize, variable: &'a str) -> Option<usize> {
        self.enclosing(index)
            .find_map(|block| self.assignments.get(&(block, variable)).copied())
    }

    /// The `upstream` block with this name.
    pub(in crate::connection) fn upstream_block(&self, name: &str) -> Option<usize> {
        self.upstream_blocks.get(name).copied()
    }

    fn push(&mut self, directive: Directive<'a>) -> usize {
        let index = self.directives.len();
        if let ["upstream", name] = directive.words[..] {
            self.upstream_blocks.insert(name, index);
        }
        if let (Some(block), Some(name)) = (directive.parent, directive.words.first()) {
            self.by_name.entry((block, *name)).or_default().push(index);
            if let ["set", variable, _] = directive.words[..] {
                self.assignments
                    .insert((block, variable.trim_start_matches('$')), index);
            }
        }
        self.directives.push(directive);
        index
    }
}

/// The statements of a file, each with its line.
type Statements<'a> = Rc<[(u32, Vec<&'a str>)]>;

/// The state while includes are being expanded.
struct Expansion<'a> {
    main: &'a str,
    files: BTreeMap<&'a str, Statements<'a>>,
    /// A cache of the files that match each pattern.
    matches: BTreeMap<&'a str, Rc<[&'a str]>>,
    /// The file that is being read, and those that include it.
    open_files: Vec<&'a str>,
    statements: usize,
    forwarding_count: usize,
    configuration: Configuration<'a>,
}

impl<'a> Expansion<'a> {
    fn add_file(&mut self, file: &'a str, outer_block: Option<usize>) {
        let Some(statements) = self.files.get(file).cloned() else {
            return;
        };

        self.open_files.push(file);
        let mut open_blocks = Vec::new();
        let mut last_directive = None;
        for (line, words) in statements.iter() {
            if !self.take_statement() {
                break;
            }
            let Some(last_word) = words.last() else {
                continue;
            };
            if last_word.ends_with('}') {
                open_blocks.pop();
                continue;
            }

            let parent = open_blocks.last().copied().or(outer_block);
            if let ["include", pattern] = words[..]
                && self.include(pattern, parent)
            {
                // The included directives have taken the place of the `include`.
                continue;
            }

            // A brace on a line of its own is no directive. It only opens the block of the directive before it.
            if words[..] != ["{"] {
                let without_brace = words
                    .iter()
                    .map(|word| word.trim_end_matches('{'))
                    .filter(|word| !word.is_empty())
                    .collect();
                self.forwarding_count += usize::from(FORWARDING.contains(&words[0]));
                last_directive = Some(self.configuration.push(Directive {
                    file,
                    line: *line,
                    words: without_brace,
                    parent,
                }));
            }
            if last_word.ends_with('{')
                && let Some(block) = last_directive
            {
                open_blocks.push(block);
            }
        }
        self.open_files.pop();
    }

    /// Counts one statement, and returns whether the limits allow it.
    fn take_statement(&mut self) -> bool {
        self.statements += 1;
        let is_allowed =
            self.statements <= MAX_STATEMENTS && self.forwarding_count <= MAX_FORWARDING;
        self.configuration.is_cut_off |= !is_allowed;
        is_allowed
    }

    /// Adds the files that match a pattern, and returns whether there are any.
    fn include(&mut self, pattern: &'a str, block: Option<usize>) -> bool {
        let files = self.matching_files(pattern);
        for file in files.iter().copied() {
            if !self.take_statement() {
                break;
            }
            // Skip a file that includes itself, or that is nested too deeply.
            if self.open_files.contains(&file) || self.open_files.len() > MAX_INCLUDE_DEPTH {
                self.configuration.is_cut_off = true;
                continue;
            }
            self.add_file(file, block);
        }
        !files.is_empty()
    }

    /// The files for a pattern, in the order of their names.
    fn matching_files(&mut self, pattern: &'a str) -> Rc<[&'a str]> {
        if let Some(known) = self.matches.get(pattern) {
            return Rc::clone(known);
        }

        self.statements += self.files.len() / PATHS_PER_STATEMENT;
        let is_included = matches_include(&included_path(self.main, pattern));
        let files: Rc<[&'a str]> = self
            .files
            .keys()
            .copied()
            .filter(|path| is_included(path))
            .collect();
        self.matches.insert(pattern, Rc::clone(&files));
        files
    }
}
