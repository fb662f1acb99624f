//! The command `timeline`.

use super::{block_on_interruptibly, print};
use crate::cli::{self, Layout, Source};
use crate::report;
use jiff::tz::{Offset, TimeZone};
use std::path::Path;
use swarm_diagnosis::judge::Member;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::timeline::{self, DAY, Hole, Timeline, window};
use swarm_examine::fleet;
use swarm_examine::request::ExtraFacts;
use swarm_facts::{SignedDuration, Timestamp};
use swarm_terminal::Terminal;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// How much more of the log is read, for the beginning of an episode that reaches into the window.
const LOG_LEAD_TIME: SignedDuration = SignedDuration::from_hours(1);

pub(super) fn timeline(asked: &cli::Timeline) -> Result<ExitCode, ExpectedError> {
    block_on_interruptibly(async {
        let (members, missing) = examined(asked).await?;
        let snapshots: Vec<_> = members.iter().map(|member| &member.snapshot).collect();
        let now = timeline::end_of(&snapshots)
            .ok_or_else(|| ExpectedError::usage("no node could be examined"))?;
        // A bundle and a copy have the present and the zone of their host.
        let recorded = members
            .first()
            .filter(|member| !asked.bundle.is_empty() || member.manifest.root.is_some());
        let offset =
            recorded.and_then(|it| Offset::from_seconds(it.manifest.utc_offset_seconds).ok());
        let zone = offset.map_or_else(cli::local_zone, TimeZone::fixed);
        let mut timeline = Timeline::of(&snapshots, window(asked.from, asked.until, now, &zone)?);
        timeline.holes.extend(missing.iter().map(|it| Hole {
            node: None,
            at: None,
            what: format!("not examined: {it}"),
        }));
        print(|out| match asked.output.format {
            Layout::Json => report::timeline_json(&timeline, out),
            Layout::Table => report::timeline(
                &timeline,
                &zone,
                asked.verbose,
                Terminal::stdout(asked.output.color),
                out,
            ),
        })?;
        let is_blind = members.iter().any(has_no_log) || !missing.is_empty();
        Ok(if is_blind {
            ExitCode::Unknown
        } else {
            ExitCode::Healthy
        })
    })
}

fn has_no_log(member: &Member) -> bool {
    member
        .snapshot
        .hosts
        .iter()
        .any(|host| host.log.get().is_err())
}

async fn examined(
    asked: &cli::Timeline,
) -> Result<(Vec<Member>, Vec<fleet::Missing>), ExpectedError> {
    if !asked.bundle.is_empty() {
        return Ok((swarm_examine::members(&asked.bundle)?, Vec::new()));
    }
    let now = Timestamp::now();
    // The present of a copy is not known yet, and neither is the day of its 03:00.
    let margin = if asked.source.root == Path::new("/") {
        LOG_LEAD_TIME
    } else {
        DAY * 2
    };
    let back = now.duration_since(window(asked.from, asked.until, now, &cli::local_zone())?.since)
        + margin;
    let source = Source {
        since: back.unsigned_abs(),
        ..asked.source.clone()
    };
    let save = asked.save.as_deref();
    if asked.fleet.all_nodes {
        let wanted = fleet::Wanted {
            save,
            progress: asked.output.format == Layout::Table,
            ..fleet::Wanted::default()
        };
        let gathered = fleet::gather(
            &source,
            &asked.fleet,
            ExtraFacts {
                clocks: true,
                ..ExtraFacts::default()
            },
            wanted,
        )
        .await?;
        return Ok((gathered.members, gathered.missing));
    }
    Ok((
        vec![swarm_examine::live(&source, save, &Policy::default(), ExtraFacts::default()).await?],
        Vec::new(),
    ))
}
