//! Parses artifacts, which are the raw files and API responses in a bundle, into facts.
//!
//! Parsing never fails: an artifact that cannot be read becomes a gap, which records why the fact is missing.

pub(crate) mod certificate;
pub(crate) mod containers;
pub(crate) mod daemon_json;
pub(crate) mod engine;
pub(crate) mod engine_log;
pub(crate) mod hosts;
pub(crate) mod networks;
pub(crate) mod resolv_conf;
mod resources;
pub(crate) mod services;
pub(crate) mod stack;
pub(crate) mod swarm;
pub(crate) mod tasks;
mod template;
mod token;
mod values;

pub mod log;

use crate::bundle::{Artifact, ArtifactStatus, Bundle, Entry};
use crate::{Fact, FactGroup, GapReason, Source, Sourced};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::borrow::Cow;

pub use certificate::of_der as certificate_of_der;
pub use certificate::of_pem as certificate_of_pem;
pub use hosts::hosts_file;
pub use networks::inspected_network;
pub use networks::is_ingress;
pub use services::note_hidden_values;
pub use stack::Shell;
pub(crate) use stack::{YamlLeaf, yaml_leaves};
pub use stack::{
    compose, compose_files, redact as redact_compose, redact_in_shell as redact_compose_in_shell,
    withhold as withhold_compose,
};
pub use stack::{is_top_key, stack_error, yaml_paths};
pub use token::parse_join_token;

/// A reference to an artifact in a bundle, which may be missing.
#[derive(Clone, Copy)]
pub(crate) struct RawArtifact<'a> {
    bundle: &'a Bundle,
    /// The group of facts that the artifact is collected for.
    need: FactGroup,
    path: &'a str,
}

impl<'a> RawArtifact<'a> {
    pub(crate) fn new<A: Artifact>(bundle: &'a Bundle) -> Self {
        Self {
            bundle,
            need: A::NEED,
            path: A::PATH,
        }
    }

    /// Another artifact of the same bundle.
    pub(crate) fn beside<A: Artifact>(self) -> Self {
        Self::new::<A>(self.bundle)
    }

    /// The content, or `None` if the source is known not to exist.
    fn content(self) -> Fact<Option<&'a [u8]>> {
        let Self { bundle, need, path } = self;
        if let Some(entry) = self.entry().or_else(|| self.failure_of_group()) {
            return read_entry(bundle, entry);
        }

        let source = Source {
            need,
            artifact: path.into(),
            origin: need.name().into(),
        };
        let reason = "not in the bundle".into();
        Fact::new(source, Err(GapReason::NotAsked { reason }))
    }

    /// The manifest entry of a failure in this artifact's group. If collecting a whole group failed, the manifest has one entry for
    /// the group and none for this artifact.
    fn failure_of_group(self) -> Option<&'a Entry> {
        self.bundle
            .entries(self.need)
            .find(|entry| matches!(entry.status, ArtifactStatus::Failed { .. }))
    }

    /// Its entry in the manifest.
    fn entry(self) -> Option<&'a Entry> {
        self.bundle
            .entries(self.need)
            .find(|entry| entry.artifact == self.path)
    }

    /// The content as text. An absent file counts as empty, as it does for the programs that read such files.
    pub(crate) fn text(self) -> Fact<String> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        self.content()
            .map(|bytes| bytes.map(text).unwrap_or_default())
    }

    /// Parses JSON that must exist.
    pub(crate) fn json<T: DeserializeOwned>(self) -> Fact<T> {
        match self.optional_json() {
            Fact::Seen(Sourced { value, source }) => {
                let value = value.ok_or_else(|| GapReason::Unreachable {
                    what: format!("{} is not there", source.origin),
                });
                Fact::new(source, value)
            }
            Fact::Unseen(gap) => Fact::Unseen(gap),
        }
    }

    /// Parses JSON whose source may be known not to exist.
    pub(crate) fn optional_json<T: DeserializeOwned>(self) -> Fact<Option<T>> {
        self.content()
            .try_map(|bytes| bytes.map(parse_json).transpose())
    }
}

/// Like [`String::from_utf8_lossy`], but several times faster for valid UTF-8.
fn lossy(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

fn read_entry<'a>(bundle: &'a Bundle, entry: &Entry) -> Fact<Option<&'a [u8]>> {
    let content = match &entry.status {
        ArtifactStatus::Collected => match bundle.artifacts.get(&entry.artifact) {
            Some(content) => Ok(Some(content.as_slice())),
            None => Err(GapReason::Malformed {
                line: 0,
                what: "the manifest lists it and the bundle lacks it".into(),
            }),
        },
        ArtifactStatus::Absent => Ok(None),
        ArtifactStatus::Failed { why } => Err(why.clone()),
    };
    Fact::new(source_of(entry), content)
}

fn source_of(entry: &Entry) -> Source {
    Source {
        need: entry.need,
        artifact: entry.artifact.clone(),
        origin: entry.origin.clone(),
    }
}

fn parse_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, GapReason> {
    serde_json::from_str(&lossy(bytes)).map_err(|error| GapReason::Malformed {
        line: u32::try_from(error.line()).unwrap_or(0),
        what: error.to_string(),
    })
}

/// Deserializes `null` as the default value, because Go writes `null` for empty lists and maps.
fn or_default<'de, D: serde::Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}
