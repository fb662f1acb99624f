use swarm_facts::engine::DaemonJson;
use swarm_facts::{GapReason, Host};
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// `daemon.json` is not valid JSON.
    ///
    /// ## Why it matters
    /// dockerd exits at startup with "unable to configure the Docker daemon with file". An engine that was running when
    /// the file was damaged keeps running, and fails at its next start.
    ///
    /// ## How to fix it
    /// Correct the file at the line and column shown; `dockerd --validate` (23.0 and later) parses it without starting
    /// the engine.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when dockerd is started with `--config-file` and another file, and its arguments could not
    /// be read.
    ///
    /// Source: moby `daemon/config/config.go`.
    "engine/daemon-json-malformed": Error, "daemon.json is not valid JSON";
    healthy "daemon.json is valid JSON";
    needs DaemonJson, EngineProcess;
    explains ConfigSyntax, SwarmOptions;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let daemon_json = match host.daemon_json.get() {
        Ok(daemon_json) => daemon_json,
        // The path is a directory, a device or a symlink loop, so dockerd cannot read it either.
        Err(gap) if matches!(gap.why, GapReason::Malformed { .. }) => {
            let summary = format!("dockerd cannot read {}: {}", gap.source.origin, gap.why);
            out.report(host, summary, Evidence::gap(&gap))
                .remedy(remedy!("engine/replace-daemon-json", host));
            return Ok(());
        }
        Err(gap) => return Err(gap),
    };
    let Some(file) = &daemon_json.value else {
        return Ok(());
    };
    let Err(fault) = &file.parsed else {
        return Ok(());
    };

    // A dockerd that started after the file was last written has accepted it. Engines before 23.0 ignore text after the object.
    if host.engine.get().is_ok_and(|engine| engine.accepted(file)) {
        return Ok(());
    }

    let place = match fault.column {
        0 => format!("line {}", fault.line),
        column => format!("line {}, column {column}", fault.line),
    };
    let summary = format!("{} is not valid JSON at {place}: {}", file.path, fault.what);
    let line = file.text.line(fault.line).unwrap_or_default();

    let mut steps = vec![repair(host, file, &place)];
    if host
        .engine
        .get()
        .is_ok_and(|engine| engine.running().is_none())
    {
        steps.push(Step::start_engine(&host.name));
    }
    out.report(host, summary, Evidence::line(daemon_json, fault.line, line))
        .remedy(remedy!("engine/correct-json-syntax", host).then(steps));
    Ok(())
}

/// Repairs the file automatically if only one repair is possible. Otherwise asks the user to edit it.
fn repair(host: &Host, file: &DaemonJson, place: &str) -> Step {
    match swarm_facts::repair_json(&file.text.0) {
        Some((_, repairs)) => Step::new(
            host.name.clone(),
            Change::RepairJson {
                file: file.path.clone(),
                repairs,
            },
        ),
        None => step!("engine/correct-json-by-hand", host, path = file.path, place),
    }
}
