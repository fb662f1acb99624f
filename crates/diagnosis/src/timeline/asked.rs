//! The period that the user asks about.

use super::Window;
use jiff::tz::TimeZone;
use swarm_facts::{SignedDuration, Timestamp};
use swarm_options::Moment;
use swarm_terminal::error::ExpectedError;

/// The length of a period whose start is not given.
pub const DAY: SignedDuration = SignedDuration::from_hours(24);

/// The period between two moments. Without a start, it is one day long.
pub fn window(
    from: Option<Moment>,
    until: Option<Moment>,
    now: Timestamp,
    zone: &TimeZone,
) -> Result<Window, ExpectedError> {
    let out_of_range = || ExpectedError::usage("--since or --until is outside the range of dates");
    let since = from
        .map(|moment| moment.resolve(now, zone, None).ok_or_else(out_of_range))
        .transpose()?;
    let until = match until {
        Some(moment) => moment
            .resolve(now, zone, since)
            .ok_or_else(out_of_range)?
            .min(now),
        None => now,
    };
    let since = since
        .or(until.checked_sub(DAY).ok())
        .ok_or_else(out_of_range)?;

    if since >= until {
        let shown = |at: Timestamp| zone.to_datetime(at).strftime("%Y-%m-%d %H:%M:%S");
        return Err(ExpectedError::usage(format!(
            "--since ({}) is not before the end ({})",
            shown(since),
            shown(until)
        )));
    }
    Ok(Window { since, until })
}
