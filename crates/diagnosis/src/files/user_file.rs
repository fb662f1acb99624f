//! Recognises a file by its content, and only as a last resort by its name.

use super::framing::find_settings;
use super::kind::FileKind;
use std::ops::Range;
use std::path::Path;
use swarm_facts::encoding::{decode, unix_lines};
use swarm_facts::file::{Content, Coverage};
use swarm_terminal::error::ExpectedError;

const MAX_SETTINGS_BYTES: usize = 1 << 20;
/// Docker reads a file with such a name as it is, so any other text in it is a flaw.
const OWN_EXTENSIONS: [&str; 3] = ["json", "yml", "yaml"];

/// A file of the user, or standard input. It holds settings, or a text such as a log, or both.
#[derive(Clone, Debug)]
pub struct UserFile {
    /// How messages and reports call it.
    pub name: String,
    pub settings: Option<Settings>,
    /// All that is not part of the settings. Their lines are empty here.
    pub text: Option<Content>,
    /// What was not read as the user may expect.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct Settings {
    pub kind: FileKind,
    /// The lines of a text before them are empty, so that line numbers stay right.
    pub bytes: Vec<u8>,
    /// Whether these are the bytes of the file, which docker would read too.
    pub is_whole_file: bool,
}

impl UserFile {
    /// # Errors
    /// If the file is empty, is not a text, or holds too many settings.
    pub fn recognise(path: &Path, content: Content) -> Result<Self, ExpectedError> {
        let name = match path.to_string_lossy() {
            dash if dash == "-" => swarm_facts::stack::STANDARD_INPUT.to_owned(),
            name => name.into_owned(),
        };
        let refuse = |why: &str| Err(ExpectedError::usage(format!("{name} {why}")));
        if let Some(why) = describe_archive(&content.bytes) {
            return refuse(why);
        }

        let text = unix_lines(&decode(&content.bytes).0);
        let lines = Vec::from_iter(text.lines());
        let found = match content.coverage {
            Coverage::Whole => locate_settings(path, &text, &lines),
            Coverage::EngineLines | Coverage::End => None,
        };
        match found {
            Some(_) if content.bytes.len() > MAX_SETTINGS_BYTES => {
                refuse("is larger than 1 MiB, which is the limit for settings")
            }
            Some((kind, range)) if range.len() == lines.len() => Ok(Self {
                name,
                settings: Some(Settings {
                    kind,
                    is_whole_file: !content.was_packed,
                    bytes: content.bytes,
                }),
                text: None,
                notes: Vec::new(),
            }),
            Some((kind, range)) => Ok(Self::split(name, kind, &lines, range)),
            None if text.trim().is_empty() => refuse("is empty"),
            None => Ok(Self {
                notes: Vec::from_iter(note_on_excerpt(&name, content.coverage)),
                name,
                settings: None,
                text: Some(content),
            }),
        }
    }

    fn split(name: String, kind: FileKind, lines: &[&str], settings: Range<usize>) -> Self {
        let keep = |is_inside: bool| {
            let numbered = lines.iter().enumerate();
            let kept = numbered.map(|(at, line)| {
                if settings.contains(&at) == is_inside {
                    *line
                } else {
                    ""
                }
            });
            Vec::from_iter(kept).join("\n") + "\n"
        };
        let note = format!(
            "only the lines {} to {} of {name} were read as settings; the text around them must not be in the real file",
            settings.start + 1,
            settings.end
        );
        Self {
            settings: Some(Settings {
                kind,
                bytes: keep(true).into_bytes(),
                is_whole_file: false,
            }),
            text: Some(Content::whole(keep(false))),
            notes: vec![note],
            name,
        }
    }
}

fn locate_settings(path: &Path, text: &str, lines: &[&str]) -> Option<(FileKind, Range<usize>)> {
    let all = 0..lines.len();
    // dockerd would read a file of this name, however damaged it is.
    let by_name = path.file_name().is_some_and(|name| name == "daemon.json");
    let whole = FileKind::of_text(text).or(by_name.then_some(FileKind::DaemonJson));
    let is_read_as_it_is = path
        .extension()
        .is_some_and(|extension| OWN_EXTENSIONS.iter().any(|own| extension == *own));

    match whole {
        // These ignore a line that they do not understand.
        Some(kind @ (FileKind::NifiProperties | FileKind::Hosts)) => Some((kind, all)),
        _ if text.len() > MAX_SETTINGS_BYTES => Some((whole?, all)),
        Some(kind) if is_read_as_it_is => Some((kind, all)),
        _ => find_settings(lines).or(whole.map(|kind| (kind, all))),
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

fn note_on_excerpt(name: &str, coverage: Coverage) -> Option<String> {
    let part = match coverage {
        Coverage::Whole => return None,
        Coverage::EngineLines => "the recent lines of dockerd and the kernel",
        Coverage::End => "its last 1 MiB",
    };
    Some(format!(
        "{name} is larger than 16 MiB, so only {part} were read, and line numbers count only these"
    ))
}
