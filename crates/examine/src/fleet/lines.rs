//! Carries a bundle through the log of a task, as lines of text.
//!
//! Each line is `PREFIX NUMBER DIGEST BASE64`, and the last one is `PREFIX end COUNT DIGEST`, so the reader notices any loss.
//! The engine splits lines over 16 KiB, so these lines stay below 12 KiB.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::fmt::Display;
use std::io::{self, Write};
use swarm_facts::GapReason;
use swarm_facts::bundle::Bundle;
use swarm_os::sha256;

/// Tells the lines of the bundle from messages in the same log.
const PREFIX: &str = "swarm-doctor-bundle";
const BYTES_PER_LINE: usize = 8 << 10;
const SHORT_DIGEST_LENGTH: usize = 16;

fn short_digest(piece: &[u8]) -> String {
    sha256::of(piece)
        .chars()
        .take(SHORT_DIGEST_LENGTH)
        .collect()
}

pub(super) fn write(bytes: &[u8], out: &mut dyn Write) -> io::Result<()> {
    let mut count = 0;
    for piece in bytes.chunks(BYTES_PER_LINE) {
        writeln!(
            out,
            "{PREFIX} {count} {} {}",
            short_digest(piece),
            STANDARD.encode(piece)
        )?;
        count += 1;
    }

    writeln!(out, "{PREFIX} end {count} {}", sha256::of(bytes))?;
    out.flush()
}

/// Reassembles the bytes from a log. An error says what is wrong with the bundle, in words for [`damaged_bundle`].
pub(super) fn read(log: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let mut count = 0;
    for line in log
        .lines()
        .filter_map(|line| line.strip_prefix(PREFIX)?.strip_prefix(' '))
    {
        let words: Vec<&str> = line.split(' ').collect();
        if let ["end", line_count, digest] = words.as_slice() {
            let is_complete = *line_count == count.to_string() && *digest == sha256::of(&bytes);
            return if is_complete {
                Ok(bytes)
            } else {
                Err("its digest does not match".into())
            };
        }

        let [number, digest, encoded] = words.as_slice() else {
            return Err("a line of it is cut".into());
        };
        if *number != count.to_string() {
            return Err(format!("line {count} of it is missing"));
        }
        let piece = STANDARD
            .decode(encoded)
            .map_err(|error| format!("line {count} of it is damaged: {error}"))?;
        if short_digest(&piece) != *digest {
            return Err(format!("line {count} of it is damaged"));
        }

        bytes.extend(piece);
        count += 1;
    }

    Err(if count == 0 {
        "it is empty".into()
    } else {
        "its end is missing".into()
    })
}

/// The last line of a log that is not part of the bundle.
pub(super) fn last_message(log: &str) -> Option<&str> {
    log.lines()
        .rev()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with(PREFIX))
}

pub(super) fn unpack_bundle(packed: &[u8]) -> Result<Bundle, GapReason> {
    swarm_bundle::read_from(packed).map_err(damaged_bundle)
}

pub(super) fn damaged_bundle(damage: impl Display) -> GapReason {
    GapReason::Malformed {
        line: 0,
        what: format!("the bundle is damaged: {damage}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(bytes: &[u8]) -> String {
        let mut out = Vec::new();
        write(bytes, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn bytes_pass_through_a_log_with_messages_between_the_lines() {
        let bytes: Vec<u8> = (0..20_000_u32).map(|at| (at % 251) as u8).collect();
        let log = written(&bytes).replace('\n', "\nsomething else\n");
        assert_eq!(read(&log), Ok(bytes));
        assert_eq!(last_message(&log), Some("something else"));
        assert!(log.lines().all(|line| line.len() < 12 << 10));
        assert_eq!(read(&written(b"")), Ok(Vec::new()));
    }

    #[test]
    fn a_log_that_is_not_whole_is_refused() {
        let log = written(&[7; 20_000]);
        let lines: Vec<&str> = log.lines().collect();
        assert_eq!(read(""), Err("it is empty".into()));
        assert_eq!(
            read(&lines[..2].join("\n")),
            Err("its end is missing".into())
        );
        assert_eq!(
            read(&[lines[0], lines[2], lines[3]].join("\n")),
            Err("line 1 of it is missing".into())
        );
        assert!(
            read(&log.replacen("BwcH", "BwcI", 1))
                .unwrap_err()
                .contains("line 0 of it is damaged")
        );
        assert!(
            read(&log.replace("end 3", "end 2"))
                .unwrap_err()
                .contains("digest")
        );
    }
}
