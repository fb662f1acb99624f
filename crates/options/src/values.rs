//! Parses the values that several groups of options take.

use std::time::Duration;

/// Parses a duration such as `250ms`, `2s`, `90m`, `24h` or `7d`.
pub fn duration(text: &str) -> Result<Duration, String> {
    let digits = text
        .find(|char: char| !char.is_ascii_digit())
        .unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let millis_per_unit: u64 = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return Err("a number with ms, s, m, h or d is expected, such as 24h".into()),
    };

    let number: u64 = number
        .parse()
        .map_err(|_| "a whole number is expected before the unit".to_owned())?;

    match number.checked_mul(millis_per_unit) {
        Some(millis) if millis > 0 => Ok(Duration::from_millis(millis)),
        _ => Err("a duration above zero is expected".into()),
    }
}
