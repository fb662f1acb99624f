//! Builds a [`Stack`] from its artifacts: the compose files, the files that they mount, and their surroundings, such as the
//! directory and the variables of the shell that deploys.

use super::yaml::error_on_line;
use super::{compose_files, line_offsets, service};
use crate::compose::stack::{
    Compose, MOUNTED_FILES, MountedFile, OVERRIDES, PLAN, Refused, SURROUNDINGS, Stack,
    Surroundings, resolve_path,
};
use crate::node::engine::ParseError;
use crate::parse::{RawArtifact, source_of};
use crate::util::encoding::undecoded_line;
use crate::{Fact, Sourced, Text};
use std::collections::BTreeMap;

pub(crate) fn parse_stack(file: RawArtifact<'_>) -> Fact<Stack> {
    let first = match file.content().map(Option::unwrap_or_default) {
        Fact::Seen(first) => first,
        Fact::Unseen(gap) => return Fact::Unseen(gap),
    };
    let source = first.source.clone();
    // The files of further `-c` flags follow the first one, and override it.
    let mut contents = vec![first];
    contents.extend(artifacts_in(file, OVERRIDES));

    let surroundings = RawArtifact {
        path: SURROUNDINGS,
        ..file
    };
    let surroundings = surroundings.optional_json().map(Option::unwrap_or_default);

    let recorded = RawArtifact { path: PLAN, ..file }.optional_json();
    let value = Stack {
        plan: recorded.into_value().flatten(),
        ..build_stack(&contents, surroundings, mounted_files(file))
    };
    Fact::Seen(Sourced { value, source })
}

fn build_stack(
    contents: &[Sourced<&[u8]>],
    surroundings: Fact<Surroundings>,
    files: Vec<Sourced<MountedFile>>,
) -> Stack {
    let texts: Vec<_> = contents
        .iter()
        .map(|content| String::from_utf8_lossy(content.value))
        .collect();
    let texts: Vec<&str> = texts.iter().map(AsRef::as_ref).collect();

    // Lines are numbered through all files. Each part records how many lines come before its file.
    let mut parts = Vec::new();
    let mut encoding_error = None;
    for (content, line_offset) in contents.iter().zip(line_offsets(&texts)) {
        parts.push(Sourced {
            value: line_offset,
            source: content.source.clone(),
        });
        encoding_error = encoding_error.or_else(|| find_invalid_utf8(content.value, line_offset));
    }
    let parsed = match encoding_error {
        Some(error) => Err(error),
        None => parse_compose(&texts, surroundings.peek(), &files),
    };

    Stack {
        name: surroundings.peek().and_then(|known| known.name.clone()),
        text: concatenate(&texts),
        parts,
        parsed,
        surroundings,
        files,
        plan: None,
    }
}

fn parse_compose(
    texts: &[&str],
    surroundings: Option<&Surroundings>,
    files: &[Sourced<MountedFile>],
) -> Result<Compose, ParseError> {
    let Some(surroundings) = surroundings else {
        return compose_files(texts, &BTreeMap::new());
    };
    let mut compose = compose_files(texts, &surroundings.variables)?;
    add_env_files(&mut compose, &surroundings.directory, files);
    Ok(compose)
}

fn concatenate(texts: &[&str]) -> Text {
    let mut whole = String::new();
    for text in texts {
        whole.push_str(text);
        if !text.ends_with('\n') {
            whole.push('\n');
        }
    }
    Text(whole)
}

fn find_invalid_utf8(bytes: &[u8], line_offset: u32) -> Option<ParseError> {
    let error = std::str::from_utf8(bytes).err()?;
    let valid = bytes.get(..error.valid_up_to())?;
    let line = u32::try_from(valid.iter().filter(|byte| **byte == b'\n').count()).unwrap_or(0) + 1;
    Some(error_on_line(
        line_offset + line,
        "the text is not UTF-8; save the file as UTF-8",
    ))
}

/// Adds the variables of each service's `env_file`s. The last file wins, and a variable that is already set is never replaced, so
/// the files are added in reverse.
fn add_env_files(compose: &mut Compose, directory: &str, files: &[Sourced<MountedFile>]) {
    for service in &mut compose.services {
        for env_file in service.env_files.clone().iter().rev() {
            let path = resolve_path(directory, &env_file.value);
            if let Some(file) = files.iter().find(|file| file.path == path) {
                // Decoding has put U+FFFD in place of each invalid byte sequence.
                if file.text.0.contains('\u{fffd}') {
                    let what = format!(
                        "line {} of {} is not UTF-8; save that file as UTF-8",
                        undecoded_line(&file.text.0),
                        env_file.value
                    );
                    compose.faults.push(Refused::new(env_file.line, &[], what));
                }
                service::add_env_file(service, env_file, &file.text.0);
            }
        }
    }
}

/// The artifacts in a folder of the bundle, sorted by path.
fn artifacts_in<'a>(
    RawArtifact { bundle, need, .. }: RawArtifact<'a>,
    folder: &str,
) -> Vec<Sourced<&'a [u8]>> {
    let entries = bundle
        .entries(need)
        .filter(|entry| entry.artifact.starts_with(folder));
    let mut artifacts: Vec<_> = entries
        .filter_map(|entry| {
            Some(Sourced {
                value: bundle.artifacts.get(&entry.artifact)?.as_slice(),
                source: source_of(entry),
            })
        })
        .collect();
    artifacts.sort_by(|a, b| a.source.artifact.cmp(&b.source.artifact));
    artifacts
}

fn mounted_files(file: RawArtifact<'_>) -> Vec<Sourced<MountedFile>> {
    let mut files = Vec::new();
    for Sourced {
        value: bytes,
        source,
    } in artifacts_in(file, MOUNTED_FILES)
    {
        let value = MountedFile {
            path: source.origin.clone(),
            text: Text(String::from_utf8_lossy(bytes).into_owned()),
        };
        files.push(Sourced { value, source });
    }
    files.sort_by(|a, b| a.path.cmp(&b.path));
    files
}
