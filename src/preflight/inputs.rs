//! Reads the join token and the stack files that the options of a preflight name.

use crate::{cli, user_file};
use std::path::Path;
use std::sync::OnceLock;
use swarm_collect::{Secret, StackFile, Target};
use swarm_diagnosis::files::{FileKind, Otherwise, UserFile};
use swarm_os::input;
use swarm_terminal::error::ExpectedError;

const MAX_STACK_FILES: usize = 32;

/// The swarm to join, with its token from the option, the file or the environment.
pub(super) fn read_join_target(join: &cli::Join) -> Result<Option<Target>, ExpectedError> {
    let Some(manager) = join.manager.clone() else {
        return Ok(None);
    };

    let token = match (&join.token, &join.token_file) {
        (Some(token), _) => Some(token.clone()),
        (None, Some(file)) => {
            let read = input::TOKEN.text(file);
            Some(read.map_err(|error| ExpectedError::file("read", file, &error))?)
        }
        (None, None) => std::env::var("SWARM_JOIN_TOKEN").ok(),
    };
    Ok(Some(Target {
        manager,
        token: token.as_deref().map(extract_token).map(Secret),
    }))
}

/// The token in a text that may be the whole output of `docker swarm join-token`, and may be wrapped.
fn extract_token(text: &str) -> String {
    /// The length of a whole token of version 1.
    const TOKEN_LENGTH: usize = 85;

    let Some(start) = text.find("SWMTKN-") else {
        return text.to_owned();
    };

    // A wrapped token continues on the next line. It ends at a blank or a quote, or when it has its full length.
    let mut token = String::new();
    for line in text[start..].lines() {
        let line = line.trim();
        let end = line.find([' ', '\t', '\u{a0}', '"', '\'']);
        token += &line[..end.unwrap_or(line.len())];
        if end.is_some() || token.len() >= TOKEN_LENGTH {
            break;
        }
    }
    token
}

/// What the files of `--stack` hold.
pub(super) enum StackInput<'a> {
    Stack {
        files: StackFile,
        /// False if docker could not read the files as they are, because they are compressed.
        is_deployable: bool,
    },
    /// One file with settings of another kind, which need no swarm.
    Other(&'a Path, UserFile),
}

/// Reads the files of `--stack`. Later files override the first.
pub(super) fn read_stack(stack: &cli::Stack) -> Result<Option<StackInput<'_>>, ExpectedError> {
    if stack.files.is_empty() {
        return Ok(None);
    }
    if stack.files.len() > MAX_STACK_FILES {
        return Err(ExpectedError::usage(format!(
            "--stack takes at most {MAX_STACK_FILES} files"
        )));
    }
    if stack.files.iter().filter(|path| is_stdin(path)).count() > 1 {
        return Err(ExpectedError::usage("--stack - can be given only once"));
    }

    let mut files = Vec::new();
    let mut is_deployable = true;
    for path in &stack.files {
        let (file, is_packed) = read_once(path)?;
        if stack.files.len() == 1 && file.settings.iter().any(|it| it.kind != FileKind::Stack) {
            return Ok(Some(StackInput::Other(path, file)));
        }
        is_deployable &= !is_packed;
        files.extend(file.settings.into_iter().map(|it| (path.clone(), it.bytes)));
    }

    if !input::STACK.allows(files.iter().map(|(_, content)| content.len()).sum()) {
        return Err(ExpectedError::usage(
            "the stack files together are larger than 1 MiB",
        ));
    }

    let (path, content) = files.remove(0);
    let files = StackFile {
        path,
        content,
        overrides: files,
        name: stack.name.clone(),
        offline: stack.offline,
    };
    Ok(Some(StackInput::Stack {
        files,
        is_deployable,
    }))
}

fn is_stdin(path: &Path) -> bool {
    path == Path::new("-")
}

/// Returns the file, and whether it is compressed. Any text is taken for a stack, so a gate that is given a log fails.
///
/// Standard input is kept, because `--wait` and `--watch` examine the stack repeatedly.
fn read_once(path: &Path) -> Result<(UserFile, bool), ExpectedError> {
    static STDIN: OnceLock<(UserFile, bool)> = OnceLock::new();
    if let Some(kept) = STDIN.get().filter(|_| is_stdin(path)) {
        return Ok(kept.clone());
    }
    let opened = user_file::open(path)?;
    let is_packed = opened.is_packed;
    let read = (UserFile::read(path, opened, Otherwise::Stack)?, is_packed);
    Ok(if is_stdin(path) {
        STDIN.get_or_init(|| read).clone()
    } else {
        read
    })
}
