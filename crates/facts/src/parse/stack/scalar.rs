//! The types that YAML gives to a value without quotes.

pub(super) fn is_bool(text: &str) -> bool {
    matches!(text, "true" | "True" | "TRUE" | "false" | "False" | "FALSE")
}

/// `42`, `65_536`, `0x1f`, `0o440` or `0b11`, of at most 64 bits.
pub(super) fn is_integer(text: &str) -> bool {
    integer(text).is_some()
}

/// The value of an integer. A leading zero makes it octal.
pub(super) fn integer(text: &str) -> Option<i128> {
    let bare = text
        .strip_prefix(['-', '+'])
        .unwrap_or(text)
        .replace('_', "")
        .to_ascii_lowercase();
    let (digits, radix) = match bare.split_at_checked(2) {
        Some(("0x", digits)) => (digits, 16),
        Some(("0o", digits)) => (digits, 8),
        Some(("0b", digits)) => (digits, 2),
        _ if bare.starts_with('0') && !bare.contains(['8', '9']) => (bare.as_str(), 8),
        _ => (bare.as_str(), 10),
    };
    // A leading `_` makes a text in YAML. `from_str_radix` would accept a second sign, as in `++1` or `0x+1`.
    let is_malformed = text.starts_with('_') || digits.starts_with('+');
    let value = i128::from(
        u64::from_str_radix(digits, radix)
            .ok()
            .filter(|_| !is_malformed)?,
    );
    Some(if text.starts_with('-') { -value } else { value })
}

pub(super) fn is_number(text: &str) -> bool {
    // `inf` and `nan` are texts in YAML, and numbers for Rust.
    let has_only_numerals = text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    is_integer(text) || (has_only_numerals && text.parse::<f64>().is_ok())
}
