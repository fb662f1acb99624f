//! `timeline`: prints the outages, elections and updates of a period.

use super::{block_on_interruptibly, print};
use crate::cli::{self, Layout, Scope};
use crate::report;
use jiff::tz::{Offset, TimeZone};
use std::path::Path;
use swarm_diagnosis::judge::ExaminedHost;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::timeline::{self, DAY, Timeline, TimelineGap, window};
use swarm_examine::{Inquiry, Record};
use swarm_facts::{SignedDuration, Timestamp};
use swarm_terminal::Terminal;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// How much more of the log is read, for the beginning of an episode that reaches into the window.
const LOG_LEAD_TIME: SignedDuration = SignedDuration::from_hours(1);

pub(super) fn execute(options: &cli::Timeline) -> Result<ExitCode, ExpectedError> {
    block_on_interruptibly(examine_and_print(options))
}

async fn examine_and_print(options: &cli::Timeline) -> Result<ExitCode, ExpectedError> {
    let Record {
        members, missing, ..
    } = collect_members(options).await?;
    let snapshots: Vec<_> = members.iter().map(|member| &member.snapshot).collect();
    let now = timeline::end_of(&snapshots)
        .ok_or_else(|| ExpectedError::usage("no node could be examined"))?;
    let zone = recorded_zone(options, &members).unwrap_or_else(cli::local_zone);

    let mut timeline = Timeline::of(&snapshots, window(options.from, options.until, now, &zone)?);
    for node in &missing {
        timeline.holes.push(TimelineGap {
            node: None,
            at: None,
            what: format!("not examined: {node}"),
        });
    }

    let terminal = Terminal::stdout(options.output.color);
    print(|out| match options.output.format {
        Layout::Json => report::timeline_json(&timeline, out),
        Layout::Table => report::timeline(&timeline, &zone, options.verbose, terminal, out),
    })?;

    if members.iter().any(has_no_log) || !missing.is_empty() {
        Ok(ExitCode::Unknown)
    } else {
        Ok(ExitCode::Healthy)
    }
}

/// Times in a bundle or below `--root` are shown in the zone of their own host.
fn recorded_zone(options: &cli::Timeline, members: &[ExaminedHost]) -> Option<TimeZone> {
    let manifest = &members.first()?.manifest;
    let is_live = options.bundle.is_empty() && manifest.root.is_none();
    if is_live {
        return None;
    }
    Offset::from_seconds(manifest.utc_offset_seconds)
        .ok()
        .map(TimeZone::fixed)
}

fn has_no_log(member: &ExaminedHost) -> bool {
    member
        .snapshot
        .hosts
        .iter()
        .any(|host| host.log.get().is_err())
}

async fn collect_members(options: &cli::Timeline) -> Result<Record, ExpectedError> {
    let now = Timestamp::now();
    // A copy below `--root` has its own "now", which is not known yet. A time such as 03:00 may then fall on another day, so two
    // more days of the log are read.
    let margin = if options.source.root == Path::new("/") {
        LOG_LEAD_TIME
    } else {
        DAY * 2
    };
    let mut source = options.source.clone();
    if options.bundle.is_empty() {
        let start = window(options.from, options.until, now, &cli::local_zone())?.since;
        source.since = (now.duration_since(start) + margin).unsigned_abs();
    }

    let inquiry = Inquiry {
        save: options.save.as_deref(),
        shows_progress: options.output.format == Layout::Table,
        ..Inquiry::of(Scope {
            source,
            fleet: options.fleet.clone(),
            bundle: options.bundle.clone(),
        })
    };
    inquiry.record(&Policy::default()).await
}
