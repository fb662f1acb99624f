//! Quotes values for commands. Names come from the cluster, and operators paste what we print.

use std::fmt::Write as _;

/// One argument for a POSIX shell, in printable ASCII on one line, so that no terminal or report has to change it.
pub fn shell_quote(text: &str) -> String {
    let is_printable = |byte: u8| matches!(byte, b' '..=b'~');
    if text.bytes().all(is_printable) {
        return quote_word(text);
    }

    // Unprintable bytes are written with `$(printf ...)`, because an old dash lacks `$'...'`. But a command substitution drops
    // line breaks at the end, so those are appended as `$'\n'`.
    let body = text.trim_end_matches('\n');
    let final_line_breaks = text.len() - body.len();
    if final_line_breaks > 0 {
        return format!(
            "{}$'{}'",
            shell_quote(body),
            r"\n".repeat(final_line_breaks)
        );
    }

    let mut escaped = String::new();
    for byte in text.bytes() {
        match byte {
            b'\n' => escaped.push_str(r"\n"),
            b'\\' => escaped.push_str(r"\\"),
            // Between double quotes, an interactive bash may take `!` for its history.
            _ if is_printable(byte) && byte != b'!' => escaped.push(byte.into()),
            _ => _ = write!(escaped, r"\0{byte:03o}"),
        }
    }
    format!("\"$(printf %b {})\"", quote_word(&escaped))
}

/// Quotes a word of a value that docker splits itself, such as that of `--args`. docker understands only quotes there.
pub fn quote_word(text: &str) -> String {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "._-:/@%+=,".contains(char);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Quotes each word with [`quote_word`], and joins them.
pub fn shell_line<'a>(words: impl IntoIterator<Item = &'a String>) -> String {
    words
        .into_iter()
        .map(|word| quote_word(word))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Formats a `key=value` for an option such as `--mount-add`, which docker parses as a line of CSV.
pub fn csv_field(key: &str, value: &str) -> String {
    if value.contains([',', '"', '\n']) {
        format!("\"{key}={}\"", value.replace('"', "\"\""))
    } else {
        format!("{key}={value}")
    }
}

#[cfg(test)]
mod tests {
    use super::{csv_field, shell_quote};

    #[test]
    fn an_argument_with_shell_characters_is_quoted() {
        assert_eq!(shell_quote("node-1.example.net"), "node-1.example.net");
        assert_eq!(shell_quote("x; reboot"), "'x; reboot'");
        assert_eq!(shell_quote("it's"), r"'it'\''s'");
        assert_eq!(shell_quote("$(reboot)"), "'$(reboot)'");
        assert_eq!(shell_quote(""), "''");
    }

    #[test]
    fn a_comma_starts_no_further_field() {
        assert_eq!(
            csv_field("target", "/a,source=/\"b"),
            r#""target=/a,source=/""b""#
        );
    }
}
