//! The types that YAML gives to a value without quotes.

pub(super) fn is_bool(text: &str) -> bool {
    matches!(text, "true" | "True" | "TRUE" | "false" | "False" | "FALSE")
}

/// The value of an integer, or of a number such as `2.0` or `1e3`, which docker takes for one.
pub(super) fn whole_number(text: &str) -> Option<i128> {
    integer(text).or_else(|| {
        let number = text.parse::<f64>().ok().filter(|_| is_number(text))?;
        (number.fract() == 0.0).then_some(number as i128)
    })
}

/// `2001-01-01`, alone or with a time.
pub(super) fn is_date(text: &str) -> bool {
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, "0:0:0"));
    date.find('-') == Some(4)
        && jiff::civil::Date::strptime("%Y-%m-%d", date).is_ok()
        && time.matches(':').count() >= 2
        && time
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b":.Z+-".contains(&byte))
}

/// The value of `42`, `65_536`, `0x1f`, `0o440` or `0b11`, of at most 64 bits. A leading zero makes it octal.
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
    integer(text).is_some() || (has_only_numerals && text.parse::<f64>().is_ok())
}
