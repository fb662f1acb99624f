//! Parses the outer layer of a log line: the header that syslog or `journalctl` puts before the message.

use super::stamp;

/// The parts of a line, by its syntax only.
#[derive(Debug, PartialEq)]
pub(super) struct Outer<'a> {
    /// The unparsed stamp, for [`stamp::Stamp::parse`]. Empty if the line has no date.
    pub(super) stamp: &'a str,
    pub(super) host: Option<&'a str>,
    /// The program's name, empty if there is none.
    pub(super) tag: &'a str,
    pub(super) pid: Option<u32>,
    pub(super) text: &'a str,
}

/// The line without byte order mark and line end, and without the zeros that a loss of power leaves before it.
pub(super) fn trimmed(line: &str) -> &str {
    line.trim_start_matches(['\0', '\u{feff}'])
        .trim_end_matches(['\r', '\n'])
}

/// `-- Boot 0123… --`, `-- Reboot --`, `-- Logs begin at … --`, `-- No entries --`.
pub(super) fn is_separator(line: &str) -> bool {
    line.starts_with("-- ")
}

/// Whether the line only reports repetitions of the line before it.
pub(super) fn repeats_last(line: &str) -> bool {
    Outer::parse(trimmed(line)).is_some_and(|outer| outer.repeats().is_some())
}

impl<'a> Outer<'a> {
    /// Parses a line in any format of syslog or `journalctl -o short*`.
    pub(super) fn parse(line: &'a str) -> Option<Self> {
        if let Some(rest) = line.strip_prefix('[') {
            return Self::parse_dmesg(rest);
        }
        let Some(rest) = line.strip_prefix('<') else {
            return Self::parse_traditional(line);
        };

        // The line begins with a priority of up to three digits, as in `<30>`. In RFC 5424, the version `1` follows.
        let (priority, rest) = rest.split_once('>')?;
        if priority.is_empty() || priority.len() > 3 {
            return None;
        }
        match rest.strip_prefix("1 ") {
            Some(rest) => Self::parse_rfc5424(rest),
            None => Self::parse_traditional(rest),
        }
    }

    /// `Aug  2 10:11:12 host dockerd[1234]: text`, with any kind of timestamp.
    fn parse_traditional(line: &'a str) -> Option<Self> {
        let Some((stamp, rest)) = stamp::split(line) else {
            return Self::parse_unstamped(line);
        };

        // A hostname that was deleted from the line leaves two spaces.
        let rest = rest.trim_start_matches(' ');
        let end = rest.bytes().position(|b| b == b' ').unwrap_or(rest.len());
        // `journalctl --no-hostname` omits the host, and no host ends in a colon.
        if rest[..end].ends_with(':') {
            return Some(Self::parse_tagged(stamp, None, rest));
        }
        Some(Self::parse_tagged(
            stamp,
            Some(&rest[..end]),
            without_priority(rest[end..].trim_start_matches(' ')),
        ))
    }

    /// `dockerd[1234]: text`: stamp and host were cut off before the log was sent.
    fn parse_unstamped(line: &'a str) -> Option<Self> {
        let is_tagged = ["dockerd[", "containerd[", "systemd["]
            .iter()
            .any(|tag| line.starts_with(tag));
        is_tagged
            .then(|| Self::parse_tagged("", None, line))
            .filter(|outer| outer.pid.is_some())
    }

    /// `dockerd[1234]: text` or `dockerd: text`.
    fn parse_tagged(stamp: &'a str, host: Option<&'a str>, rest: &'a str) -> Self {
        let untagged = Self {
            stamp,
            host,
            tag: "",
            pid: None,
            text: rest,
        };
        let Some(end) = rest.bytes().position(|b| matches!(b, b'[' | b':' | b' ')) else {
            return untagged;
        };

        let (tag, after) = rest.split_at(end);
        let (pid, text) = match after.as_bytes()[0] {
            b':' => (None, &after[1..]),
            b'[' => {
                let Some(end) = after.bytes().position(|b| b == b']') else {
                    return untagged;
                };
                let pid = &after[1..end];
                let text = &after[end + 1..];
                (pid.parse().ok(), text.strip_prefix(':').unwrap_or(text))
            }
            _ => return untagged,
        };
        Self {
            tag,
            pid,
            text: text.strip_prefix(' ').unwrap_or(text),
            ..untagged
        }
    }

    /// `2026-08-02T10:11:12.123456+02:00 host dockerd 1234 - - text`, after the version.
    fn parse_rfc5424(line: &'a str) -> Option<Self> {
        let mut words = line.splitn(6, ' ');
        let stamp = words.next()?;
        let host = words.next()?;
        let tag = words.next()?;
        let pid = words.next()?;
        let _message_id = words.next()?;
        let rest = words.next()?;

        let text = structured_data_end(rest).and_then(|end| rest.get(end..))?;
        Some(Self {
            stamp,
            // RFC 5424 writes `-` for a field without a value.
            host: (host != "-").then_some(host),
            tag,
            pid: pid.parse().ok(),
            text: text
                .strip_prefix(' ')
                .unwrap_or(text)
                .trim_start_matches('\u{feff}'),
        })
    }

    /// `12345.678901] text` or `Sun Aug  2 10:11:12 2026] text`: the format of `dmesg`, after the bracket.
    fn parse_dmesg(line: &'a str) -> Option<Self> {
        let (stamp, text) = line.split_once("] ")?;
        let since_boot = !stamp.is_empty()
            && stamp
                .bytes()
                .all(|b| matches!(b, b'0'..=b'9' | b'.' | b' '));
        // Seconds since boot give no date, so such a line has no stamp.
        let stamp = if since_boot {
            ""
        } else {
            stamp::split(stamp.get("Sun ".len()..)?).map(|(stamp, _year)| stamp)?
        };
        Some(Self {
            stamp,
            host: None,
            tag: "kernel",
            pid: None,
            text,
        })
    }

    /// The count in `last message repeated N times`.
    pub(super) fn repeats(&self) -> Option<u32> {
        // The syslog daemon writes this notice without a tag. With a tag, the words are a program's own message.
        if !self.tag.is_empty() {
            return None;
        }
        let times = self.text.strip_prefix("last message repeated ")?;
        times.split(' ').next()?.parse().ok()
    }
}

/// BusyBox writes the facility and the level between the host and the tag: `daemon.err dockerd[12]: text`.
fn without_priority(text: &str) -> &str {
    const LEVELS: [&str; 10] = [
        "emerg", "panic", "alert", "crit", "err", "warn", "warning", "notice", "info", "debug",
    ];
    if let Some((word, rest)) = text.split_once(' ')
        && let Some((_, level)) = word.split_once('.')
        && LEVELS.contains(&level)
    {
        return rest;
    }
    text
}

/// The offset after the structured data that begins the text (RFC 5424, 6.3). That is `-` for none, or one or more
/// `[id name="value"]`. A `]` after a backslash or in quotes does not end an element.
fn structured_data_end(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    if bytes.first() == Some(&b'-') {
        return Some(1);
    }

    let mut offset = 0;
    let mut quoted = false;
    while bytes.get(offset) == Some(&b'[') {
        loop {
            offset += 1;
            match bytes.get(offset)? {
                b'\\' => offset += 1,
                b'"' => quoted = !quoted,
                b']' if !quoted => break,
                _ => {}
            }
        }
        offset += 1;
    }
    (offset > 0).then_some(offset)
}

/// Splits rsyslog's `message repeated 5 times: [ text]` into the count and the text. Any other message counts once.
pub(super) fn unfolded(text: &str) -> (u32, &str) {
    if let Some(rest) = text.trim_start().strip_prefix("message repeated ")
        && let Some((times, message)) = rest.split_once(" times: [")
        && let Ok(times) = times.parse()
    {
        let message = message.strip_suffix(']').unwrap_or(message);
        return (times, message.trim_start());
    }
    (1, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(line: &str) -> (Option<&str>, &str, Option<u32>, &str) {
        let outer = Outer::parse(line).unwrap();
        (outer.host, outer.tag, outer.pid, outer.text)
    }

    #[test]
    fn opens_syslog_with_and_without_a_pid() {
        assert_eq!(
            parts("Aug  2 10:11:12 h dockerd[12]: a: b"),
            (Some("h"), "dockerd", Some(12), "a: b")
        );
        assert_eq!(
            parts("Aug  2 10:11:12 h dockerd: a: b"),
            (Some("h"), "dockerd", None, "a: b")
        );
        assert_eq!(
            parts("Aug  2 10:11:12 h docker.dockerd[1]: a"),
            (Some("h"), "docker.dockerd", Some(1), "a")
        );
        assert_eq!(
            parts("<30>Aug  2 10:11:12 h dockerd: a"),
            (Some("h"), "dockerd", None, "a")
        );
        assert_eq!(
            parts("Aug  2 10:11:12 dockerd[12]: a"),
            (None, "dockerd", Some(12), "a")
        );
    }

    #[test]
    fn opens_rfc_5424_with_its_structured_data() {
        let line = r#"<30>1 2026-08-02T10:11:12.1+02:00 h dockerd 12 - - a"#;
        assert_eq!(parts(line), (Some("h"), "dockerd", Some(12), "a"));
        let line = "<30>1 2026-08-02T10:11:12.1+02:00 - dockerd - ID47 [a@1 b=\"x\\]]\\\"\"][c d=\"\"] \u{feff}a [b]";
        assert_eq!(parts(line), (None, "dockerd", None, "a [b]"));
        assert_eq!(
            Outer::parse(r#"<30>1 2026-08-02T10:11:12.1+02:00 h dockerd 12 - [a b="x] a"#),
            None
        );
    }

    #[test]
    fn opens_lines_without_their_host_or_stamp() {
        assert_eq!(
            parts("Aug  2 10:11:12  dockerd[12]: a"),
            (None, "dockerd", Some(12), "a")
        );
        assert_eq!(
            parts("dockerd[12]: a: b"),
            (None, "dockerd", Some(12), "a: b")
        );
        assert_eq!(Outer::parse("dockerd[x] a"), None);
    }

    #[test]
    fn opens_the_ring_buffer() {
        assert_eq!(
            parts("[12345.678901] IPVS: x"),
            (None, "kernel", None, "IPVS: x")
        );
        assert_eq!(
            parts("[    5.678901] IPVS: x"),
            (None, "kernel", None, "IPVS: x")
        );
        assert_eq!(
            parts("[Sun Aug  2 10:11:12 2026] IPVS: x"),
            (None, "kernel", None, "IPVS: x")
        );
        assert_eq!(
            Outer::parse("[signal SIGSEGV: segmentation violation code=0x1] x"),
            None
        );
    }

    #[test]
    fn finds_no_outer_layer_where_there_is_none() {
        for line in [
            "",
            "<",
            "<30>",
            "time=\"2026-08-02T10:11:12Z\" level=info",
            "INFO[0001] x",
            "goroutine 1 [x]:",
        ] {
            assert_eq!(Outer::parse(line), None, "{line}");
        }
    }

    #[test]
    fn recognises_repetitions_in_both_formats() {
        assert!(repeats_last(
            "Aug  2 10:11:12 h last message repeated 5 times"
        ));
        assert!(!repeats_last(
            "Aug  2 10:11:12 h dockerd: last message repeated 5 times"
        ));
        assert_eq!(unfolded("message repeated 5 times: [ a [b]]"), (5, "a [b]"));
        assert_eq!(
            unfolded("message repeated x times: [ a]"),
            (1, "message repeated x times: [ a]")
        );
    }
}
