//! Finds IP and MAC addresses in free text.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::ops::Range;

/// An address and its byte range in the text.
pub(super) enum Token {
    Ipv4 {
        range: Range<usize>,
        addr: Ipv4Addr,
        prefix: Option<u8>,
    },
    Ipv6 {
        range: Range<usize>,
        addr: Ipv6Addr,
    },
    Mac {
        range: Range<usize>,
        bytes: [u8; 6],
    },
}

pub(super) fn find_addresses(text: &str) -> Vec<Token> {
    let bytes = text.as_bytes();
    let mut tokens = Vec::new();
    let mut start = 0;
    while start < bytes.len() {
        // A single colon only separates an address from a name, as in `AdvertiseAddr:192.0.2.1`.
        let is_separator = bytes[start] == b':' && bytes.get(start + 1) != Some(&b':');
        if is_separator || !is_address_byte(&bytes[start]) {
            start += 1;
            continue;
        }

        let length = bytes[start..]
            .iter()
            .take_while(|byte| is_address_byte(byte))
            .count();
        // Digits that continue a word, as in `v1.2.3.4`, are not an address.
        let starts_inside_word = bytes[..start].last().is_some_and(is_word_byte);
        if let Some(name) = leading_name(&text[start..start + length], starts_inside_word) {
            start += name.len();
            continue;
        }
        if !starts_inside_word {
            tokens.extend(parse_address(text, start, start + length));
        }
        start += length;
    }
    tokens
}

/// Returns the hex digits at the start of a run if they end the name before an address, as `de` does in `node:192.0.2.1`.
fn leading_name(run: &str, starts_inside_word: bool) -> Option<&str> {
    let (name, rest) = run.split_once(':')?;
    if name.is_empty() || name.contains('.') || rest.starts_with(':') {
        return None;
    }

    // A word of only hex digits, such as `add`, may also be the first group of an IPv6 or MAC address.
    let next_group = rest.split(':').next().unwrap_or_default();
    let is_before_ipv4 = next_group.matches('.').count() >= 3;
    (starts_inside_word || is_before_ipv4).then_some(name)
}

fn is_address_byte(byte: &u8) -> bool {
    byte.is_ascii_hexdigit() || matches!(byte, b'.' | b':')
}

fn is_word_byte(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_'
}

/// Parses the address at the beginning of a run of hex digits, dots and colons.
fn parse_address(text: &str, run_start: usize, run_end: usize) -> Option<Token> {
    let run = &text[run_start..run_end];
    // Dots and colons around the address are punctuation, as in `to 192.0.2.1.` or `192.0.2.1: refused`.
    let trimmed = run.trim_end_matches(['.', ':']);
    let punctuation = &run[trimmed.len()..];
    let word = trimmed.trim_start_matches('.');
    let start = run_start + (trimmed.len() - word.len());
    let ends_inside_word =
        punctuation.is_empty() && text.as_bytes().get(run_end).is_some_and(is_word_byte);

    let looks_like_ipv4 = word.matches('.').count() >= 3 && !word.contains("::");
    // The colon before a port ends the address, so it does not matter whether the run ends inside a word.
    if looks_like_ipv4 && let Some((addr, _port)) = word.split_once(':') {
        return parse_ipv4(text, start..start + addr.len());
    }
    if ends_inside_word {
        return None;
    }
    if looks_like_ipv4 {
        return parse_ipv4(text, start..start + word.len());
    }

    let groups: Vec<&str> = word.split(':').collect();
    let looks_like_mac = groups.len() == 6 && groups.iter().all(|group| group.len() == 2);
    if looks_like_mac {
        return parse_mac(&groups, start..start + word.len());
    }

    // A trailing `::` is part of an IPv6 address.
    let word = if punctuation.starts_with("::") {
        &run[..trimmed.len() + "::".len()]
    } else {
        word
    };
    let may_be_ipv6 = groups.len() > 2 || word.contains("::");
    if !may_be_ipv6 {
        return None;
    }
    Some(Token::Ipv6 {
        range: start..start + word.len(),
        addr: word.parse().ok()?,
    })
}

fn parse_ipv4(text: &str, range: Range<usize>) -> Option<Token> {
    let addr = text[range.clone()].parse().ok()?;
    let prefix = parse_prefix_length(&text[range.end..]);
    Some(Token::Ipv4 {
        range,
        addr,
        prefix,
    })
}

/// Parses the `/24` at the start of a text.
fn parse_prefix_length(text: &str) -> Option<u8> {
    let digits: String = text
        .strip_prefix('/')?
        .chars()
        .take(2)
        .take_while(char::is_ascii_digit)
        .collect();
    digits.parse().ok().filter(|length| *length <= 32)
}

fn parse_mac(groups: &[&str], range: Range<usize>) -> Option<Token> {
    let mut bytes = [0; 6];
    for (byte, group) in bytes.iter_mut().zip(groups) {
        *byte = u8::from_str_radix(group, 16).ok()?;
    }
    Some(Token::Mac { range, bytes })
}

#[cfg(test)]
mod tests {
    use super::{Token, find_addresses};

    #[test]
    fn an_address_is_found_after_a_name_that_ends_in_hex_digits() {
        for (text, address) in [
            ("node:192.0.2.1", "192.0.2.1"),
            ("add:192.0.2.1:2377", "192.0.2.1"),
            ("source:2001:db8::1", "2001:db8::1"),
            ("mac:02:42:c0:00:02:02", "02:42:c0:00:02:02"),
        ] {
            let tokens = find_addresses(text);
            let [Token::Ipv4 { range, .. } | Token::Ipv6 { range, .. } | Token::Mac { range, .. }] =
                &tokens[..]
            else {
                panic!("{text} has {} addresses", tokens.len());
            };
            assert_eq!(&text[range.clone()], address);
        }
    }
}
