//! Parses the timestamps of log lines, and infers a missing year or time zone.
//!
//! There are three steps. [`split`] cheaply cuts the stamp off a line. [`Stamp::parse`] reads it, if the line is relevant.
//! [`Calendar`] then fills in what the stamp lacks, from the lines after it.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use std::ops::Range;

/// A time with the precision that the log has.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Stamp {
    /// A point in time.
    Exact(Timestamp),
    /// The zone is missing, or is an abbreviation.
    Local(DateTime),
    /// The year is missing too; it is given as [`LEAP_YEAR`].
    Yearless(DateTime),
}

/// A year that has a 29 February.
const LEAP_YEAR: i16 = 2000;

const MONTHS: &[u8] = b"JanFebMarAprMayJunJulAugSepOctNovDec";
const WEEKDAYS: &[u8] = b"MonTueWedThuFriSatSun";

/// Splits a line after its leading stamp and the space that follows.
///
/// Only the shape of the stamp is checked, not its numbers: irrelevant lines must be cheap.
pub(super) fn split(line: &str) -> Option<(&str, &str)> {
    split_english(line).or_else(|| split_localised(line))
}

/// The most bytes that the name of a month may have. This leaves room for names such as `févr.` and `11月`.
const LONGEST_MONTH: usize = 12;

/// The stamp of `journalctl` in another language: `Mai 27 11:35:00`, `11月 19 14:08:37`. The month stays unknown: lines of the engine have
/// their own time.
fn split_localised(line: &str) -> Option<(&str, &str)> {
    // Japanese pads the months before October: ` 1月`.
    let unpadded = line
        .strip_prefix(' ')
        .filter(|rest| rest.starts_with(|first: char| first.is_ascii_digit()));
    let line = unpadded.unwrap_or(line);
    let bytes = line.as_bytes();

    let month_end = bytes
        .iter()
        .take(LONGEST_MONTH + 1)
        .position(|b| *b == b' ')?;
    let is_month_name = bytes
        .get(..month_end)?
        .iter()
        .any(|b| b.is_ascii_alphabetic() || !b.is_ascii());

    let day_start = skip_spaces(bytes, month_end);
    let day_end = word_end(bytes, day_start);
    let is_day = (1..=2).contains(&(day_end - day_start))
        && bytes
            .get(day_start..day_end)?
            .iter()
            .all(u8::is_ascii_digit);
    let time = skip_spaces(bytes, day_end);
    if !is_month_name || !is_day || !starts_with_time(bytes.get(time..)?) {
        return None;
    }
    let end = word_end(bytes, time);
    Some((line.get(..end)?, line.get(end + 1..).unwrap_or("")))
}

fn split_english(line: &str) -> Option<(&str, &str)> {
    // Every Unix time since 1973 has at least this many digits before its dot.
    const MIN_UNIX_TIME_DIGITS: usize = 9;

    let bytes = line.as_bytes();
    let end = match bytes.first()? {
        // `2026-08-02T10:11:12+02:00`
        b'0'..=b'9' if bytes.get(4) == Some(&b'-') => {
            if !starts_with_date_and_time(bytes) {
                return None;
            }
            word_end(bytes, "2026-08-02T10:11:12".len())
        }
        // `1785658272.123456`
        b'0'..=b'9' => {
            let dot = bytes.iter().position(|b| !b.is_ascii_digit())?;
            let end = word_end(bytes, dot);
            let fraction = bytes.get(dot + 1..end)?;
            let is_unix_time = dot >= MIN_UNIX_TIME_DIGITS
                && bytes[dot] == b'.'
                && fraction.iter().all(u8::is_ascii_digit);
            if !is_unix_time {
                return None;
            }
            end
        }
        // `Aug  2 10:11:12`
        b'A'..=b'Z' if starts_with_name(MONTHS, bytes) => {
            let day = skip_spaces(bytes, "Aug".len());
            let time = skip_spaces(bytes, word_end(bytes, day));
            if !starts_with_time(bytes.get(time..)?) {
                return None;
            }
            word_end(bytes, time)
        }
        // `Sun 2026-08-02 10:11:12 CEST`
        b'A'..=b'Z' if starts_with_name(WEEKDAYS, bytes) => {
            if !starts_with_date_and_time(bytes.get("Sun ".len()..)?) {
                return None;
            }
            let zone = word_end(bytes, "Sun 2026-08-02 10:11:12".len()) + 1;
            word_end(bytes, zone)
        }
        _ => return None,
    };
    Some((line.get(..end)?, line.get(end + 1..).unwrap_or("")))
}

impl Stamp {
    /// Parses the stamp from [`split`].
    pub(super) fn parse(text: &str) -> Option<Self> {
        let bytes = text.as_bytes();
        match bytes.first()? {
            // `2026-08-02T10:11:12+02:00`
            b'0'..=b'9' if bytes.get(4) == Some(&b'-') => parse_date_and_time(text),
            // `1785658272.123456`
            b'0'..=b'9' => {
                let (seconds, fraction) = text.split_once('.')?;
                let (nanos, _) = parse_fraction(fraction);
                Timestamp::new(seconds.parse().ok()?, nanos)
                    .ok()
                    .map(Self::Exact)
            }
            // `Aug  2 10:11:12`
            _ if starts_with_name(MONTHS, bytes) => {
                let month = 1 + MONTHS.chunks(3).position(|m| bytes.starts_with(m))?;
                let mut words = text.split(' ').skip(1).filter(|w| !w.is_empty());
                let day = words.next()?.parse().ok()?;
                let (time, _) = parse_time(words.next()?)?;
                let date = Date::new(LEAP_YEAR, i8::try_from(month).ok()?, day).ok()?;
                Some(Self::Yearless(date.to_datetime(time)))
            }
            // `Sun 2026-08-02 10:11:12 CEST`
            _ => parse_date_and_time(text.get("Sun ".len()..)?),
        }
    }
}

/// The time of an engine's line, which is RFC 3339.
pub(super) fn rfc3339(text: &str) -> Option<Timestamp> {
    match parse_date_and_time(text)? {
        Stamp::Exact(at) => Some(at),
        _ => None,
    }
}

/// `2026-08-02T10:11:12.123456+02:00`, with or without its fraction and its zone.
fn parse_date_and_time(text: &str) -> Option<Stamp> {
    let year = text.get(0..4)?.parse().ok()?;
    let month = text.get(5..7)?.parse().ok()?;
    let day = text.get(8..10)?.parse().ok()?;
    let (time, zone) = parse_time(text.get(11..)?)?;

    let civil = Date::new(year, month, day).ok()?.to_datetime(time);
    match parse_offset(zone.trim_start()) {
        Some(offset) => offset.to_timestamp(civil).ok().map(Stamp::Exact),
        None => Some(Stamp::Local(civil)),
    }
}

/// `10:11:12.123456`, and what follows it.
fn parse_time(text: &str) -> Option<(Time, &str)> {
    let number = |range: Range<usize>| text.get(range)?.parse::<i8>().ok();
    let (nanos, rest) = match text.get(8..)?.strip_prefix(['.', ',']) {
        Some(fraction) => parse_fraction(fraction),
        None => (0, text.get(8..)?),
    };
    // jiff cannot represent a leap second, so it counts as the second before.
    let second = number(6..8)?.min(59);
    let time = Time::new(number(0..2)?, number(3..5)?, second, nanos).ok()?;
    Some((time, rest))
}

/// The digits of a fraction as nanoseconds, and what follows them.
fn parse_fraction(text: &str) -> (i32, &str) {
    let length = text.bytes().take_while(u8::is_ascii_digit).count();
    let (digits, rest) = text.split_at(length);

    let mut nanos = 0;
    for place in 0..9 {
        let digit = digits.as_bytes().get(place).map_or(0, |digit| digit - b'0');
        nanos = nanos * 10 + i32::from(digit);
    }
    (nanos, rest)
}

/// Parses `Z`, `+02:00` or `+0200`. Of the abbreviations, only UTC and GMT are unambiguous.
fn parse_offset(zone: &str) -> Option<Offset> {
    if matches!(zone, "Z" | "UTC" | "GMT") {
        return Some(Offset::UTC);
    }
    let sign = match zone.as_bytes().first()? {
        b'+' => 1,
        b'-' => -1,
        _ => return None,
    };
    let hours: i32 = zone.get(1..3)?.parse().ok()?;
    let minutes: i32 = zone
        .get(3..)?
        .trim_start_matches(':')
        .get(..2)?
        .parse()
        .ok()?;
    Offset::from_seconds(sign * (hours * 3600 + minutes * 60)).ok()
}

fn starts_with_time(bytes: &[u8]) -> bool {
    starts_with_pattern(bytes, b"00:00:00")
}

fn starts_with_date_and_time(bytes: &[u8]) -> bool {
    starts_with_pattern(bytes, b"0000-00-00 00:00:00")
}

/// In the pattern, `0` matches any digit, and a space also matches `T`.
fn starts_with_pattern(bytes: &[u8], pattern: &[u8]) -> bool {
    let Some(start) = bytes.get(..pattern.len()) else {
        return false;
    };
    start
        .iter()
        .zip(pattern)
        .all(|(byte, wanted)| match wanted {
            b'0' => byte.is_ascii_digit(),
            b' ' => matches!(byte, b' ' | b'T'),
            _ => byte == wanted,
        })
}

/// Whether the bytes begin with one of the three-letter `names` and a space.
fn starts_with_name(names: &[u8], bytes: &[u8]) -> bool {
    bytes.get(3) == Some(&b' ')
        && bytes
            .first_chunk::<3>()
            .is_some_and(|name| names.as_chunks().0.contains(name))
}

fn word_end(bytes: &[u8], from: usize) -> usize {
    bytes
        .iter()
        .skip(from)
        .position(|b| *b == b' ')
        .map_or(bytes.len(), |at| from + at)
}

fn skip_spaces(bytes: &[u8], from: usize) -> usize {
    bytes
        .iter()
        .skip(from)
        .position(|b| *b != b' ')
        .map_or(bytes.len(), |at| from + at)
}

/// Infers the year and zone of timestamps. It must get a file's lines from the last to the first.
///
/// Each line gets the latest year that does not put it after the following line, or after the file's modification time.
/// An engine line has both the log's timestamp and its own complete one, so it corrects year and zone for the lines before it.
pub(super) struct Calendar {
    /// The time of the line that follows.
    next: Timestamp,
    /// The zone of the log's clock.
    offset: Offset,
}

/// How far a line may be later than the one that follows: clocks get set back, logs are not in strict order.
const MAX_DISORDER: SignedDuration = SignedDuration::from_hours(7 * 24);

impl Calendar {
    pub(super) fn new(written: Timestamp, offset_seconds: i32) -> Self {
        Self {
            next: written,
            offset: Offset::from_seconds(offset_seconds).unwrap_or(Offset::UTC),
        }
    }

    /// The time of a line, from the stamp in its syslog header (`outer`) and the time that the engine wrote itself (`inner`).
    pub(super) fn resolve(
        &mut self,
        outer: Option<Stamp>,
        inner: Option<Timestamp>,
    ) -> Option<Timestamp> {
        let at = match (inner, outer) {
            (Some(inner), outer) => {
                if let Some(offset) = outer.and_then(|outer| zone_between(outer, inner)) {
                    self.offset = offset;
                }
                inner
            }
            (None, Some(Stamp::Exact(at))) => at,
            (None, Some(Stamp::Local(civil))) => self.offset.to_timestamp(civil).ok()?,
            (None, Some(Stamp::Yearless(civil))) => self.in_latest_possible_year(civil)?,
            (None, None) => return None,
        };
        self.next = at;
        Some(at)
    }

    fn in_latest_possible_year(&self, civil: DateTime) -> Option<Timestamp> {
        let latest = self.next.as_second() + MAX_DISORDER.as_secs();
        // Around New Year, `MAX_DISORDER` can put a line into the year after that of the following line.
        let latest_year = self.offset.to_datetime(self.next).year() + 1;
        // A 29 February has to go back to a leap year, which can be eight years before that of the following line.
        (latest_year - 9..=latest_year).rev().find_map(|year| {
            let at = self.offset.to_timestamp(with_year(civil, year)?).ok()?;
            (at.as_second() <= latest).then_some(at)
        })
    }
}

/// Derives the log's time zone from the two timestamps of an engine line.
fn zone_between(outer: Stamp, inner: Timestamp) -> Option<Offset> {
    const QUARTER_HOUR_SECONDS: i64 = 900;
    const MAX_DELAY_SECONDS: i64 = 5;
    const MAX_ZONE_SECONDS: i64 = 14 * 3600;

    let utc = Offset::UTC.to_datetime(inner);
    let civil = match outer {
        // An exact stamp is already converted from its zone, so it does not show the offset.
        Stamp::Exact(_) => return None,
        Stamp::Local(civil) => civil,
        // The turn of the year may lie between the two clocks.
        Stamp::Yearless(civil) => with_year(
            civil,
            match (civil.month(), utc.month()) {
                (12, 1) => utc.year() - 1,
                (1, 12) => utc.year() + 1,
                _ => utc.year(),
            },
        )?,
    };

    // Every time zone is a multiple of a quarter hour, so round to the nearest one.
    let difference = Offset::UTC.to_timestamp(civil).ok()?.as_second() - inner.as_second();
    let rounded = (difference + QUARTER_HOUR_SECONDS / 2).div_euclid(QUARTER_HOUR_SECONDS)
        * QUARTER_HOUR_SECONDS;

    // If the difference is not a plausible zone offset, the line was delayed on its way to the log.
    if (difference - rounded).abs() > MAX_DELAY_SECONDS || rounded.abs() > MAX_ZONE_SECONDS {
        return None;
    }
    Offset::from_seconds(i32::try_from(rounded).ok()?).ok()
}

fn with_year(civil: DateTime, year: i16) -> Option<DateTime> {
    civil.with().year(year).build().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exact(text: &str) -> Stamp {
        Stamp::Exact(text.parse().unwrap())
    }

    fn stamp_of(line: &str) -> Option<Stamp> {
        let (stamp, rest) = split(line)?;
        assert_eq!(rest, "host x");
        Stamp::parse(stamp)
    }

    #[test]
    fn reads_every_form_of_stamp() {
        let civil: DateTime = "2000-08-02T10:11:12".parse().unwrap();
        assert_eq!(
            stamp_of("Aug  2 10:11:12 host x"),
            Some(Stamp::Yearless(civil))
        );
        assert_eq!(
            stamp_of("Aug 02 10:11:12 host x"),
            Some(Stamp::Yearless(civil))
        );
        assert_eq!(
            stamp_of("Aug 2 10:11:12 host x"),
            Some(Stamp::Yearless(civil))
        );
        let precise = Stamp::Yearless("2000-08-02T10:11:12.123456".parse().unwrap());
        assert_eq!(stamp_of("Aug 02 10:11:12.123456 host x"), Some(precise));
        let utc = exact("2026-08-02T08:11:12.123456Z");
        for line in [
            "2026-08-02T10:11:12.123456+02:00 host x",
            "2026-08-02T10:11:12.123456+0200 host x",
            "2026-08-02T08:11:12.123456Z host x",
            "Sun 2026-08-02 08:11:12.123456 UTC host x",
            "1785658272.123456 host x",
        ] {
            assert_eq!(stamp_of(line), Some(utc), "{line}");
        }
        let local = Stamp::Local("2026-08-02T10:11:12".parse().unwrap());
        assert_eq!(stamp_of("Sun 2026-08-02 10:11:12 CEST host x"), Some(local));
        assert_eq!(stamp_of("2026-08-02T10:11:12 host x"), Some(local));
        assert_eq!(stamp_of("2026-08-02 10:11:12 host x"), Some(local));
    }

    #[test]
    fn takes_nothing_else_for_a_stamp() {
        for line in [
            "",
            "Aug",
            "Aug ",
            "Aug  2",
            "12 2 10:11:12 h",
            "12345",
            "1785658272 h",
            "2026-08-02",
        ] {
            assert_eq!(split(line), None, "{line}");
        }
        assert_eq!(Stamp::parse("Aug 32 10:11:12"), None);
        assert_eq!(Stamp::parse("2026-13-02T10:11:12Z"), None);
    }

    #[test]
    fn months_in_other_languages_are_stamps_without_a_time() {
        for line in [
            "Mai 27 11:35:00 h x",
            "Okt  2 11:35:00 h x",
            "févr. 02 11:35:00 h x",
            "11月 19 14:08:37 h x",
            " 1月 11 02:59:48 h x",
        ] {
            let (stamp, rest) = split(line).unwrap();
            assert_eq!((Stamp::parse(stamp), rest), (None, "h x"), "{line}");
        }
    }

    #[test]
    fn takes_a_leap_second_for_the_second_before() {
        assert_eq!(
            Stamp::parse("2016-12-31T23:59:60Z"),
            Some(exact("2016-12-31T23:59:59Z"))
        );
    }

    fn settled(written: &str, stamps: &[&str]) -> Vec<String> {
        let mut calendar = Calendar::new(written.parse().unwrap(), 0);
        let settle = |stamp: &&str| {
            calendar
                .resolve(Stamp::parse(stamp), None)
                .unwrap()
                .to_string()
        };
        let mut settled: Vec<_> = stamps.iter().rev().map(settle).collect();
        settled.reverse();
        settled
    }

    #[test]
    fn steps_back_a_year_from_january_to_december() {
        let years = settled(
            "2026-01-02T00:00:00Z",
            &["Dec 30 10:00:00", "Dec 31 23:59:59", "Jan  1 00:00:01"],
        );
        assert_eq!(
            years,
            [
                "2025-12-30T10:00:00Z",
                "2025-12-31T23:59:59Z",
                "2026-01-01T00:00:01Z"
            ]
        );
    }

    #[test]
    fn keeps_the_year_of_lines_out_of_order() {
        let years = settled(
            "2026-01-02T00:00:00Z",
            &["Jan  1 00:00:01", "Dec 31 23:59:59", "Jan  1 00:00:02"],
        );
        assert_eq!(
            years,
            [
                "2026-01-01T00:00:01Z",
                "2025-12-31T23:59:59Z",
                "2026-01-01T00:00:02Z"
            ]
        );
    }

    #[test]
    fn finds_the_leap_year_of_a_29_february() {
        assert_eq!(
            settled("2026-03-01T00:00:00Z", &["Feb 29 10:00:00"]),
            ["2024-02-29T10:00:00Z"]
        );
        assert_eq!(
            settled("1903-03-01T00:00:00Z", &["Feb 29 10:00:00"]),
            ["1896-02-29T10:00:00Z"]
        );
    }

    #[test]
    fn learns_year_and_zone_from_a_line_that_tells_both() {
        let mut calendar = Calendar::new("2026-08-02T00:00:00Z".parse().unwrap(), 0);
        calendar.resolve(
            Stamp::parse("Mar 17 02:27:48"),
            "2017-03-17T06:27:48.6Z".parse().ok(),
        );
        let before = calendar.resolve(Stamp::parse("Mar 17 02:27:47"), None);
        assert_eq!(before.unwrap().to_string(), "2017-03-17T06:27:47Z");
    }

    #[test]
    fn learns_no_zone_from_a_line_that_came_late() {
        let mut calendar = Calendar::new("2026-08-02T00:00:00Z".parse().unwrap(), 7200);
        calendar.resolve(
            Stamp::parse("Aug  1 10:04:00"),
            "2026-08-01T08:00:00Z".parse().ok(),
        );
        assert_eq!(calendar.offset.seconds(), 7200);
    }
}
