//! From artifacts to facts. Nothing here fails: what cannot be read becomes a gap.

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
mod spec_parts;
pub(crate) mod stack;
pub(crate) mod swarm;
pub(crate) mod tasks;
mod template;
mod token;
mod values;

pub mod log;

use crate::bundle::{Artifact, ArtifactStatus, Bundle, Entry};
use crate::{Fact, FactGroup, Gap, GapReason, Source, Sourced};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::borrow::Cow;

pub use certificate::of_der as certificate_of_der;
pub use certificate::of_pem as certificate_of_pem;
pub use hosts::hosts_file;
pub use networks::inspected_network;
pub use networks::is_ingress;
pub use services::hidden;
pub use services::stack_key;
pub use stack::yaml_paths;
pub(crate) use stack::{YamlLeaf, yaml_leaves};
pub use stack::{
    compose, compose_files, redact as redact_compose, redact_in_shell as redact_compose_in_shell,
    withhold as withhold_compose,
};
pub use token::token;

/// An artifact as it stands in a bundle, or the reason why it does not.
#[derive(Clone, Copy)]
pub(crate) struct RawArtifact<'a> {
    bundle: &'a Bundle,
    need: FactGroup,
    path: &'a str,
}

impl<'a> RawArtifact<'a> {
    /// The artifact of a fact.
    pub(crate) fn new<A: Artifact>(bundle: &'a Bundle) -> Self {
        Self {
            bundle,
            need: A::NEED,
            path: A::PATH,
        }
    }

    /// The content: `None` where the thing is known not to exist.
    fn content(self) -> Fact<Option<&'a [u8]>> {
        let Self { bundle, need, path } = self;
        // A kind that was missed as a whole has one entry under a name of its own.
        let whole = || {
            bundle
                .entries(need)
                .find(|entry| matches!(entry.status, ArtifactStatus::Failed { .. }))
        };
        match self.entry().or_else(whole) {
            Some(entry) => look(bundle, entry),
            None => {
                let source = Source {
                    need,
                    artifact: path.into(),
                    origin: need.name().into(),
                };
                Fact::Unseen(Gap {
                    source,
                    why: GapReason::NotAsked {
                        reason: "not in the bundle".into(),
                    },
                })
            }
        }
    }

    /// Its entry in the manifest.
    fn entry(self) -> Option<&'a Entry> {
        self.bundle
            .entries(self.need)
            .find(|entry| entry.artifact == self.path)
    }

    /// The content as text; an absent file is empty, as the programs that read such files take it.
    pub(crate) fn text(self) -> Fact<String> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        self.content()
            .map(|bytes| bytes.map(text).unwrap_or_default())
    }

    /// The value of JSON that has to be there.
    pub(crate) fn json<T: DeserializeOwned>(self) -> Fact<T> {
        match self.required() {
            Fact::Seen(Sourced {
                value: text,
                source,
            }) => match serde_json::from_str(&text) {
                Ok(value) => Fact::Seen(Sourced { value, source }),
                Err(error) => Fact::Unseen(malformed(source, &error)),
            },
            Fact::Unseen(gap) => Fact::Unseen(gap),
        }
    }

    fn required(self) -> Fact<Cow<'a, str>> {
        match self.content() {
            Fact::Seen(Sourced {
                value: Some(bytes),
                source,
            }) => Fact::Seen(Sourced {
                value: lossy(bytes),
                source,
            }),
            Fact::Seen(Sourced {
                value: None,
                source,
            }) => {
                let what = format!("{} is not there", source.origin);
                Fact::Unseen(Gap {
                    source,
                    why: GapReason::Unreachable { what },
                })
            }
            Fact::Unseen(gap) => Fact::Unseen(gap),
        }
    }

    /// The value of JSON that may be known not to exist.
    pub(crate) fn optional_json<T: DeserializeOwned>(self) -> Fact<Option<T>> {
        match self.content() {
            Fact::Seen(Sourced {
                value: None,
                source,
            }) => Fact::Seen(Sourced {
                value: None,
                source,
            }),
            _ => self.json().map(Some),
        }
    }
}

/// [`String::from_utf8_lossy`], several times as fast where nothing has to be replaced.
fn lossy(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

fn look<'a>(bundle: &'a Bundle, entry: &Entry) -> Fact<Option<&'a [u8]>> {
    let source = source(entry);
    match &entry.status {
        ArtifactStatus::Collected => match bundle.artifacts.get(&entry.artifact) {
            Some(content) => Fact::Seen(Sourced {
                value: Some(content.as_slice()),
                source,
            }),
            None => {
                let what = "the manifest lists it and the bundle lacks it".into();
                Fact::Unseen(Gap {
                    source,
                    why: GapReason::Malformed { line: 0, what },
                })
            }
        },
        ArtifactStatus::Absent => Fact::Seen(Sourced {
            value: None,
            source,
        }),
        ArtifactStatus::Failed { why } => Fact::Unseen(Gap {
            source,
            why: why.clone(),
        }),
    }
}

fn malformed(source: Source, error: &serde_json::Error) -> Gap {
    let line = u32::try_from(error.line()).unwrap_or(0);
    Gap {
        source,
        why: GapReason::Malformed {
            line,
            what: error.to_string(),
        },
    }
}

fn source(entry: &Entry) -> Source {
    Source {
        need: entry.need,
        artifact: entry.artifact.clone(),
        origin: entry.origin.clone(),
    }
}

/// Go leaves out what is empty or writes `null` for it; both mean the empty value.
fn or_default<'de, D: serde::Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}
