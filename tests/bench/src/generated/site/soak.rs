//! Many runs on healthy sites: busy ones, where no alarm is allowed, and idle ones, where no line may be logged.

use super::application::Application;
use super::circumstances::{Circumstances, Entrance, MEMBERS, Oddity, WORKER};
use super::deployed::Site;
use super::layout::Layout;
use super::outside::PAGES;
use super::setup::Setup;
use crate::report::{Report, line};
use crate::run::Bench;
use anyhow::Result;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const RUNS_PER_DEPLOYMENT: usize = 8;
const BETWEEN_RUNS: Duration = Duration::from_secs(3);

/// What visitors and a scanner request. One offer in ten fails.
const VISITED: [&str; 6] = [
    "/api/products",
    "/api/cart",
    "/api/offers",
    "/api/offers",
    "/wp-admin/error.php",
    "/api/7/.env",
];

/// Runs the doctor on both nodes between deployments; the layouts share the time. Returns the number of warnings and errors that it
/// had while curl worked.
pub fn soak(
    bench: &Bench,
    layouts: &[Layout],
    kept_lab: Option<&str>,
    time: Duration,
    print: impl Fn(&str),
) -> Result<usize> {
    let site = Site::up(layouts, Application::Shop, kept_lab, bench)?;
    let share = time / u32::try_from(layouts.len())?;
    let mut alarms = 0;
    for layout in layouts {
        alarms += soak_layout(&site, *layout, share, &print)?;
    }
    Ok(alarms)
}

fn soak_layout(site: &Site, layout: Layout, time: Duration, print: impl Fn(&str)) -> Result<usize> {
    let mut setup = Setup::new(Circumstances {
        entrance: Entrance::RedirectToHttps,
        oddities: vec![
            Oddity::FinishedMigration,
            Oddity::CronService,
            Oddity::StoppedApplication,
        ],
        replicas: 2,
        api_node: None,
        cache_node: WORKER,
        ..Circumstances::plain(layout)
    });
    site.start(&setup)?;
    site.outside()
        .set_traffic(&VISITED.map(|path| setup.circumstances.url(path)))?;
    let (began, mut runs, mut alarms) = (Instant::now(), 0, 0);
    while began.elapsed() < time {
        if runs % RUNS_PER_DEPLOYMENT == 0 {
            let part = ["api", "cache", "api", "front"][runs / RUNS_PER_DEPLOYMENT % 4];
            let earlier = setup.clone();
            setup.services[part]["environment"]["RELEASE"] = json!(runs.to_string());
            site.change(&earlier, &setup, true)?;
            site.wait_for_swarm()?;
            site.wait_until_working(&setup)?;
        }
        let node = MEMBERS[runs % 2];
        let report = Report::of(site.lab().node(node), &[])?;
        if site
            .outside()
            .failure(&setup.circumstances, PAGES[0])?
            .is_none()
        {
            for finding in report
                .findings()
                .filter(|finding| finding["severity"] != "info")
            {
                print(&format!(
                    "{}, run {runs} on {node}: {}",
                    layout.name(),
                    line(finding)
                ));
                alarms += 1;
            }
        }
        runs += 1;
        std::thread::sleep(BETWEEN_RUNS);
    }
    print(&format!(
        "{}: {alarms} alarms in {runs} runs",
        layout.name()
    ));
    Ok(alarms)
}

/// Runs the doctor with `requests = false` beside an idle site of each layout, whose API logs every request. Returns the number of
/// lines that its containers logged meanwhile.
pub fn count_log_lines(
    bench: &Bench,
    layouts: &[Layout],
    kept_lab: Option<&str>,
    runs: usize,
    print: impl Fn(&str),
) -> Result<usize> {
    const CONFIG: &str = "/tmp/no-requests.toml";
    const LOGS: &str = r#"sleep 2; for name in $(docker ps --format '{{.Names}}'); do
        docker logs --timestamps $name 2>&1 | sed "s/^/${name%%.*} /"
    done"#;
    let site = Site::up(layouts, Application::Shop, kept_lab, bench)?;
    let mut total = 0;
    for layout in layouts {
        site.start(&Setup::new(Circumstances::plain(*layout)))?;
        site.manager()
            .shell("echo 'requests = false' >$1", &[CONFIG])?;
        let before = site.manager().shell(LOGS, &[])?;
        for _ in 0..runs {
            Report::of(
                site.manager(),
                &["run", "--config", CONFIG].map(String::from),
            )?;
        }
        let after = site.manager().shell(LOGS, &[])?;
        let known: BTreeSet<&str> = before.lines().collect();
        let added: Vec<&str> = after.lines().filter(|line| !known.contains(line)).collect();
        added.iter().for_each(|line| print(line));
        print(&format!(
            "{}: {runs} runs added {} lines to the {} in the logs",
            layout.name(),
            added.len(),
            known.len()
        ));
        total += added.len();
    }
    Ok(total)
}
