//! Reads a file of the user. A file of settings is taken whole, and any other is a text that may hold blocks of them.

use super::kind::{FileKind, Named};
use super::splitter::Splitter;
use crate::explain::LogText;
use std::io::{self, Read};
use std::ops::{Range, RangeInclusive};
use std::path::Path;
use swarm_catalogue::KnownErrors;
use swarm_facts::encoding::{decode, unix_lines};
use swarm_terminal::error::ExpectedError;

pub(super) const MAX_SETTINGS_BYTES: usize = 1 << 20;
const SAVE_AS_UTF8: &str = "has zero bytes, so it is no text in UTF-8, or in UTF-16 with a byte order mark; save it as UTF-8";

/// A file of the user, or standard input.
#[derive(Clone)]
pub struct UserFile {
    /// How messages and reports call it.
    pub name: String,
    pub settings: Vec<Settings>,
    /// `None` if all lines are settings.
    pub text: Option<LogText>,
}

#[derive(Clone, Debug)]
pub struct Settings {
    pub kind: FileKind,
    /// In a text, empty lines stand for those above them, so that line numbers stay right.
    pub bytes: Vec<u8>,
    /// Where they are in a text. `None` if they are the bytes of the file, which docker would read too.
    pub lines: Option<RangeInclusive<u32>>,
}

/// What a file is if neither its name nor a parser tells.
#[derive(Clone, Copy)]
pub enum Otherwise {
    Stack,
    /// A text, in which these errors are looked for.
    Text(KnownErrors),
}

impl UserFile {
    /// # Errors
    /// If the file cannot be read, is empty or an archive, or holds too many settings.
    pub fn read(
        path: &Path,
        mut from: impl Read,
        otherwise: Otherwise,
    ) -> Result<Self, ExpectedError> {
        let name = swarm_facts::stack::name_of(path);
        let refuse = |why: &str| Err(ExpectedError::usage(format!("{name} {why}")));
        let unreadable = |error| Self::unreadable(path, &error);

        let mut start = Vec::new();
        let mut limited = from.by_ref().take(MAX_SETTINGS_BYTES as u64 + 1);
        limited.read_to_end(&mut start).map_err(unreadable)?;
        if let Some(why) = describe_archive(&start) {
            return refuse(why);
        }
        let is_whole = start.len() <= MAX_SETTINGS_BYTES;
        let text = unix_lines(&decode(&start).0);
        // dockerd accepts an empty file.
        if is_whole && text.trim().is_empty() && !path.ends_with("daemon.json") {
            return refuse("is empty");
        }

        let named = Named::of(path);
        let kind = match named {
            _ if is_whole => named.kind(&text),
            Named::Settings(kind) => Some(kind),
            _ => None,
        };
        let kind = match (kind, otherwise) {
            (Some(kind), _) => kind,
            (None, Otherwise::Stack) => FileKind::Stack,
            (None, Otherwise::Text(errors)) => {
                return Self::of_text(name.clone(), start.chain(from), errors).map_err(unreadable);
            }
        };
        match kind {
            _ if !is_whole => refuse("is larger than 1 MiB, which is the limit for settings"),
            // The checks of the other kinds say what Docker makes of such bytes.
            FileKind::Hosts | FileKind::NifiProperties if text.contains('\0') => {
                refuse(SAVE_AS_UTF8)
            }
            _ => {
                // The programs of these two kinds ignore a line that is no entry, and it may be an error that was pasted.
                let has_other_lines = matches!(kind, FileKind::Hosts | FileKind::NifiProperties)
                    && FileKind::parsed(&text).is_none();
                let text = match otherwise {
                    Otherwise::Text(errors) if has_other_lines => {
                        Some(LogText::read(&start[..], errors, |_, _| ()).map_err(unreadable)?)
                    }
                    _ => None,
                };
                let settings = vec![Settings {
                    kind,
                    bytes: start,
                    lines: None,
                }];
                Ok(Self {
                    name,
                    settings,
                    text,
                })
            }
        }
    }

    fn of_text(name: String, from: impl Read, errors: KnownErrors) -> io::Result<Self> {
        let mut splitter = Splitter::default();
        let mut text = LogText::read(from, errors, |number, line| splitter.add(number, line))?;
        let blocks = splitter.finish();
        text.settings = Vec::from_iter(blocks.settings.iter().filter_map(|it| it.lines.clone()));
        text.unread.extend(blocks.unread);
        Ok(Self {
            name,
            settings: blocks.settings,
            text: Some(text),
        })
    }

    /// What was not read, and why.
    pub fn unread(&self) -> &[String] {
        self.text.as_ref().map_or(&[], |text| &text.unread)
    }

    /// The error for a file in which nothing is known.
    pub fn unknown(&self) -> ExpectedError {
        let name = &self.name;
        ExpectedError::usage(match self.unread() {
            _ if self.text.as_ref().is_some_and(LogText::has_zeros) => {
                format!("{name} {SAVE_AS_UTF8}")
            }
            [] => format!(
                "{name} is not a daemon.json, a nifi.properties, a hosts file or a stack, and has no log line of dockerd and no known \
                 error; settings inside a text have to stand between two lines of ```"
            ),
            reasons => format!("{name} cannot be judged: {}", reasons.join("; ")),
        })
    }

    pub fn unreadable(path: &Path, error: &io::Error) -> ExpectedError {
        use io::ErrorKind::{InvalidData, InvalidInput, IsADirectory, UnexpectedEof};
        let shown = path.display();
        match error.kind() {
            IsADirectory => ExpectedError::usage(format!(
                "{shown} is a folder; name the files in it, or use --root for a copy of a host"
            )),
            UnexpectedEof | InvalidData | InvalidInput => ExpectedError::usage(format!(
                "cannot unpack {shown}: it is cut off or damaged ({error})"
            )),
            _ => ExpectedError::file("read", path, error),
        }
    }
}

/// Says what to do with a file that holds other files.
fn describe_archive(bytes: &[u8]) -> Option<&'static str> {
    const TAR_MARK: Range<usize> = 257..262;
    if bytes.get(TAR_MARK) == Some(b"ustar") {
        Some("is an archive; open a bundle with --bundle, and unpack any other")
    } else if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"BZh91AY") {
        Some("is compressed with zip or bzip2; unpack it first, or use gzip, zstd or xz")
    } else if bytes.starts_with(b"LPKSHHRH") {
        Some("is a journal; pass the output of journalctl --file")
    } else {
        None
    }
}
