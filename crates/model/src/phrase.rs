//! Formats lists, counts, times and sizes for use in messages.

use std::fmt::Display;
use swarm_facts::Timestamp;

/// `a, b, c`.
pub fn joined(items: impl IntoIterator<Item: Display>) -> String {
    items
        .into_iter()
        .map(|item| item.to_string())
        .collect::<Vec<_>>()
        .join(", ")
}

/// ` because CAUSE`, to follow what does not work. A cause with a "because" of its own follows a colon instead.
pub fn because(cause: &str) -> String {
    if cause.contains("because ") {
        format!(": {cause}")
    } else {
        format!(" because {cause}")
    }
}

/// `1 line`, `2 lines`.
pub fn counted<N: Display + PartialEq + From<u8>>(number: N, noun: &str) -> String {
    let plural = if number == N::from(1) { "" } else { "s" };
    format!("{number} {noun}{plural}")
}

/// `once`, `twice`, `3 times`.
pub fn times(number: impl Display) -> String {
    match number.to_string().as_str() {
        "1" => "once".to_owned(),
        "2" => "twice".to_owned(),
        many => format!("{many} times"),
    }
}

/// `2026-03-05 21:12 UTC`.
pub fn format_minute(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// `2026-03-05 21:12:07 UTC`.
pub fn format_second(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// The innermost error of nested gRPC errors, each of which reads `rpc error: code = Unknown desc = TEXT`.
pub fn innermost_error(error: &str) -> &str {
    let inner = error.rsplit("desc = ").next().unwrap_or(error);
    inner.trim_matches(['"', '\\', ' '])
}

/// A size with its unit.
pub fn format_bytes(bytes: u64) -> String {
    const ONE_MIB: u64 = 1 << 20;
    const TEN_GIB: u64 = 10 << 30;

    match bytes {
        ..ONE_MIB => format!("{} KiB", bytes >> 10),
        ONE_MIB..TEN_GIB => mebibytes(bytes),
        _ => format!("{} GiB", bytes >> 30),
    }
}

/// A size in whole MiB, for messages that compare several sizes.
pub fn mebibytes(bytes: u64) -> String {
    format!("{} MiB", bytes >> 20)
}

/// `a, b and c`.
pub fn join_names<T: ToString>(names: &[T]) -> String {
    let names: Vec<String> = names.iter().map(T::to_string).collect();
    match names.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, rest)) => format!("{} and {last}", rest.join(", ")),
        None => String::new(),
    }
}

/// ` and 2 more`, to follow the items that are named. Empty if none are left.
pub fn and_more(left: usize) -> String {
    if left == 0 {
        String::new()
    } else {
        format!(" and {left} more")
    }
}

/// `1.2 ms`.
pub(crate) fn format_millis(micros: u64) -> String {
    format!("{}.{} ms", micros / 1000, micros % 1000 / 100)
}
