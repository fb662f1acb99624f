//! The healthy site with deployments, a scanner and occasional errors.

use super::deployed::{Site, URLS};
use super::stack::{LAYOUTS, Stack};
use crate::report::{Report, line};
use crate::run::Bench;
use anyhow::Result;
use serde_json::json;
use std::time::{Duration, Instant};

/// Runs the doctor on both nodes for this time. Returns the number of runs, and the warnings and errors that it had while curl worked.
pub fn soak(bench: &Bench, time: Duration) -> Result<(usize, Vec<String>)> {
    const RUNS_PER_DEPLOYMENT: usize = 16;
    let site = Site::up(LAYOUTS[0], bench)?;
    let mut stack = Stack::new(site.layout);
    let more =
        ["/api/offers", "/api/offers", "/wp-admin/error-ANY.php", "/api/ANY/.env"].map(|path| json!(path));
    stack.services["client"]["command"]
        .as_array_mut()
        .into_iter()
        .for_each(|command| command.extend(more.clone()));
    site.deploy(&stack, "client", true)?;
    let (began, mut runs, mut alarms) = (Instant::now(), 0, Vec::new());
    while began.elapsed() < time {
        if runs % RUNS_PER_DEPLOYMENT == 0 {
            let service = ["api", "cache", "api", "front"][runs / RUNS_PER_DEPLOYMENT % 4];
            stack.services[service]["environment"]["RELEASE"] = json!(runs.to_string());
            site.deploy(&stack, service, false)?;
            site.works_within(Duration::from_secs(90))?;
        }
        let report = Report::of(&site.lab().nodes()[runs % 2], &[])?;
        let raised = report.findings().filter(|finding| finding["severity"] != "info");
        if site.failure(URLS[0]).is_none() {
            alarms.extend(raised.map(line));
        }
        runs += 1;
        std::thread::sleep(Duration::from_secs(5));
    }
    Ok((runs, alarms))
}
