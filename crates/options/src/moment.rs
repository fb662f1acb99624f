//! Times as people type them.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use std::str::FromStr;
use swarm_facts::{SignedDuration, Timestamp};

const FORMS: &str = "a time is expected, such as 2h, 03:00, 'yesterday 22:00', '2026-04-02 03:00 UTC' or 2026-04-02T03:00:00+02:00";

/// A time that may depend on the present and on the zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// So long ago.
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
    /// The last one on which that time has passed.
    Last,
    /// So many days before today.
    Before(i64),
    /// The last one with this month and day, as syslog writes it.
    OfYear(i8, i8),
    /// This one.
    On(Date),
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().to_lowercase();
        if text == "now" {
            return Ok(Self::Ago(SignedDuration::ZERO));
        }
        if let Some(at) = exact(&text) {
            return Ok(Self::Exact(at));
        }
        // systemctl starts with the weekday, and nginx writes dates with slashes.
        let weekdays = ["mon ", "tue ", "wed ", "thu ", "fri ", "sat ", "sun "];
        let text = weekdays
            .iter()
            .find_map(|day| text.strip_prefix(day))
            .unwrap_or(&text)
            .replace('/', "-");
        let span = text
            .trim_start_matches('-')
            .trim_end_matches(" ago")
            .parse::<jiff::Span>();
        if let Ok(ago) =
            span.and_then(|span| span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()))
        {
            // To the parser of spans, 03:00:00 is three hours.
            if !text.contains(':') {
                return Ok(Self::Ago(ago.abs()));
            }
        }
        let local = text
            .strip_suffix("utc")
            .or(text.strip_suffix('z'))
            .map(str::trim_end);
        let (text, utc) = (local.unwrap_or(&text), local.is_some());
        if let Ok(logged) = jiff::fmt::strtime::parse("%b %e %H:%M:%S", text)
            && let (Some(month), Some(day), Ok(time)) =
                (logged.month(), logged.day(), logged.to_time())
        {
            return Ok(Self::Clock {
                day: Day::OfYear(month, day),
                time,
                utc,
            });
        }
        let (day, time) = match text.split_once(' ').unwrap_or((text, "0:00")) {
            ("today", time) => (Day::Before(0), clock(time)),
            ("yesterday", time) => (Day::Before(1), clock(time)),
            (date, time) if date.len() == 10 && date.contains('-') => {
                (Day::On(date.parse().map_err(|_| FORMS)?), clock(time))
            }
            _ => match text.parse::<DateTime>() {
                Ok(at) if text.matches(['-', '+']).count() == 2 => {
                    (Day::On(at.date()), Some(at.time()))
                }
                _ => (Day::Last, clock(text)),
            },
        };
        Ok(Self::Clock {
            day,
            time: time.ok_or(FORMS)?,
            utc,
        })
    }
}

/// RFC 3339, `@SECONDS`, or a time as Go prints it.
fn exact(text: &str) -> Option<Timestamp> {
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
fn clock(text: &str) -> Option<Time> {
    if let Ok(time) = Time::strptime("%I:%M %p", text) {
        return Some(time);
    }
    match text
        .trim()
        .split(':')
        .map(|part| part.parse().ok())
        .collect::<Option<Vec<i8>>>()?[..]
    {
        [hour, minute] => Time::new(hour, minute, 0, 0).ok(),
        [hour, minute, second] => Time::new(hour, minute, second, 0).ok(),
        _ => None,
    }
}

impl Moment {
    /// The point in time. A time without a day is the first one after `since` where that is given, else the last one.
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
        let on = |date: Date| zone.to_timestamp(date.to_datetime(time)).ok();
        let near = |at: Timestamp, days: i64| {
            on(zone
                .to_datetime(at)
                .date()
                .checked_add(jiff::Span::new().days(days))
                .ok()?)
        };
        match (day, since) {
            (Day::On(date), _) => on(date),
            (Day::OfYear(month, day), _) => {
                let year = zone.to_datetime(now).year();
                let dates = [year, year - 1]
                    .into_iter()
                    .filter_map(|year| Date::new(year, month, day).ok());
                dates
                    .filter(|date| *date <= zone.to_datetime(now).date())
                    .find_map(on)
            }
            (Day::Before(days), _) => near(now, -days),
            (Day::Last, Some(since)) => {
                let next_day = if zone.to_datetime(since).date() < zone.to_datetime(now).date() {
                    near(since, 1)
                } else {
                    None
                };
                // An end that would be tomorrow stays before the start, and is refused: the two were probably swapped.
                near(since, 0)
                    .filter(|at| *at > since || next_day.is_none())
                    .or(next_day)
            }
            (Day::Last, None) => near(now, 0)
                .filter(|at| *at <= now)
                .or_else(|| near(now, -1)),
        }
    }
}

/// The zone of this host: that of `TZ`, else of `/etc/localtime`, else UTC.
pub fn local_zone() -> TimeZone {
    let file = |path: &std::path::Path| {
        TimeZone::tzif("local", &swarm_os::input::ZONE.bytes(path).ok()?).ok()
    };
    let named = std::env::var("TZ").ok().and_then(|name| {
        let name = name.trim_start_matches(':');
        file(&std::path::Path::new("/usr/share/zoneinfo").join(name))
            .or_else(|| TimeZone::posix(name).ok())
    });
    named
        .or_else(|| file("/etc/localtime".as_ref()))
        .unwrap_or(TimeZone::UTC)
}
