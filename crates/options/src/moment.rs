//! Times as people type them.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use std::path::Path;
use std::str::FromStr;
use swarm_facts::{SignedDuration, Timestamp};

const FORMS: &str = "a time is expected, such as 2h, 03:00, 'yesterday 22:00', '2026-04-02 03:00 UTC' or 2026-04-02T03:00:00+02:00";

/// A time that may depend on the present and on the zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A duration before now, such as `2h`.
    Ago(SignedDuration),
    /// A point in time.
    Exact(Timestamp),
    /// A time of day.
    Clock {
        /// On which day.
        day: Day,
        /// At which time.
        time: Time,
        /// Whether it is UTC, not local time.
        utc: bool,
    },
}

/// The day of a [`Moment`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Day {
    /// No day was given, so it is the last one on which that time has passed.
    Last,
    /// This many days before today.
    Before(i64),
    /// A month and a day without a year, as syslog writes them.
    OfYear(i8, i8),
    /// A full date.
    On(Date),
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().to_lowercase();
        if text == "now" {
            return Ok(Self::Ago(SignedDuration::ZERO));
        }
        if let Some(at) = parse_timestamp(&text) {
            return Ok(Self::Exact(at));
        }

        // systemctl starts with the weekday, and nginx writes dates with slashes.
        let text = strip_weekday(&text).replace('/', "-");
        if let Some(duration) = parse_time_ago(&text) {
            return Ok(Self::Ago(duration));
        }

        let (text, utc) = match text.strip_suffix("utc").or(text.strip_suffix('z')) {
            Some(rest) => (rest.trim_end(), true),
            None => (text.as_str(), false),
        };
        let (day, time) = parse_day_and_time(text).ok_or(FORMS)?;
        Ok(Self::Clock { day, time, utc })
    }
}

fn strip_weekday(text: &str) -> &str {
    const WEEKDAYS: [&str; 7] = ["mon ", "tue ", "wed ", "thu ", "fri ", "sat ", "sun "];
    WEEKDAYS
        .iter()
        .find_map(|day| text.strip_prefix(day))
        .unwrap_or(text)
}

/// Parses `2h`, `-2h` or `2 hours ago`.
fn parse_time_ago(text: &str) -> Option<SignedDuration> {
    // jiff would take 03:00:00 for three hours.
    if text.contains(':') {
        return None;
    }

    let span: jiff::Span = text
        .trim_start_matches('-')
        .trim_end_matches(" ago")
        .parse()
        .ok()?;
    let duration = span
        .to_duration(jiff::SpanRelativeTo::days_are_24_hours())
        .ok()?;
    Some(duration.abs())
}

fn parse_day_and_time(text: &str) -> Option<(Day, Time)> {
    // syslog writes `Apr  2 03:00:00`.
    if let Ok(syslog) = jiff::fmt::strtime::parse("%b %e %H:%M:%S", text)
        && let (Some(month), Some(day), Ok(time)) = (syslog.month(), syslog.day(), syslog.to_time())
    {
        return Some((Day::OfYear(month, day), time));
    }

    // A day without a time means midnight.
    let (first_word, time) = text.split_once(' ').unwrap_or((text, "0:00"));
    let day = match first_word {
        "today" => Day::Before(0),
        "yesterday" => Day::Before(1),
        date if date.len() == "2026-04-02".len() && date.contains('-') => {
            Day::On(date.parse().ok()?)
        }
        _ => return parse_iso_or_time_alone(text),
    };
    Some((day, parse_time_of_day(time)?))
}

fn parse_iso_or_time_alone(text: &str) -> Option<(Day, Time)> {
    // The date has two dashes. A third `-` or `+` would begin an offset, which `DateTime` would silently ignore.
    if let Ok(local) = text.parse::<DateTime>()
        && text.matches(['-', '+']).count() == 2
    {
        return Some((Day::On(local.date()), local.time()));
    }
    Some((Day::Last, parse_time_of_day(text)?))
}

/// RFC 3339, `@SECONDS`, or a time as Go prints it: `2026-04-02 03:00:00 +0200 CEST`.
fn parse_timestamp(text: &str) -> Option<Timestamp> {
    if let Some(seconds) = text.strip_prefix('@') {
        return Timestamp::from_second(seconds.parse().ok()?).ok();
    }

    match text.split(' ').collect::<Vec<_>>()[..] {
        [date, time, offset, ..] if offset.starts_with(['+', '-']) => {
            format!("{date}T{time}{offset}").parse().ok()
        }
        _ => text.parse().ok(),
    }
}

/// `3:00`, `03:00:15` or `3:00pm`.
fn parse_time_of_day(text: &str) -> Option<Time> {
    if let Ok(time) = Time::strptime("%I:%M %p", text) {
        return Some(time);
    }

    let numbers: Option<Vec<i8>> = text
        .trim()
        .split(':')
        .map(|part| part.parse().ok())
        .collect();
    match numbers?[..] {
        [hour, minute] => Time::new(hour, minute, 0, 0).ok(),
        [hour, minute, second] => Time::new(hour, minute, second, 0).ok(),
        _ => None,
    }
}

impl Moment {
    /// Resolves the moment to a point in time. A time without a day is the first one after `since`, or else the last one before `now`.
    pub fn resolve(
        self,
        now: Timestamp,
        zone: &TimeZone,
        since: Option<Timestamp>,
    ) -> Option<Timestamp> {
        let (day, time, zone) = match self {
            Self::Ago(ago) => return now.checked_sub(ago).ok(),
            Self::Exact(at) => return Some(at),
            Self::Clock { day, time, utc } => (day, time, if utc { &TimeZone::UTC } else { zone }),
        };

        let today = zone.to_datetime(now).date();
        let time_on = |date: Date| zone.to_timestamp(date.to_datetime(time)).ok();
        match (day, since) {
            (Day::On(date), _) => time_on(date),
            (Day::OfYear(month, day), _) => time_on(last_date_with(month, day, today)?),
            (Day::Before(days), _) => {
                time_on(today.checked_sub(jiff::Span::new().days(days)).ok()?)
            }
            (Day::Last, None) => match time_on(today) {
                Some(passed) if passed <= now => Some(passed),
                _ => time_on(today.yesterday().ok()?),
            },
            (Day::Last, Some(since)) => {
                let first_day = zone.to_datetime(since).date();
                let on_first_day = time_on(first_day);

                let is_after_start = on_first_day > Some(since);
                // An end is never moved into the future. It stays before the start, and the caller refuses it,
                // because the two times were probably swapped.
                let next_day_is_future = first_day >= today;
                if is_after_start || next_day_is_future {
                    return on_first_day;
                }
                time_on(first_day.tomorrow().ok()?)
            }
        }
    }
}

/// The latest date with this month and day, in this year or the last, that is not after today.
fn last_date_with(month: i8, day: i8, today: Date) -> Option<Date> {
    [today.year(), today.year() - 1]
        .into_iter()
        .filter_map(|year| Date::new(year, month, day).ok())
        .find(|date| *date <= today)
}

/// The time zone of this host: that of `TZ`, else of `/etc/localtime`, else UTC.
pub fn local_zone() -> TimeZone {
    zone_from_variable()
        .or_else(|| read_zone_file(Path::new("/etc/localtime")))
        .unwrap_or(TimeZone::UTC)
}

fn zone_from_variable() -> Option<TimeZone> {
    let value = std::env::var("TZ").ok()?;
    // `TZ` names a file, as in `:Europe/Berlin`, or is a POSIX rule such as `CET-1CEST,M3.5.0,M10.5.0/3`.
    let name = value.trim_start_matches(':');
    read_zone_file(&Path::new("/usr/share/zoneinfo").join(name))
        .or_else(|| TimeZone::posix(name).ok())
}

fn read_zone_file(path: &Path) -> Option<TimeZone> {
    let content = swarm_os::input::ZONE.bytes(path).ok()?;
    TimeZone::tzif("local", &content).ok()
}
