use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The log driver is json-file without `max-size`.
    ///
    /// ## Why it matters
    /// The log of a container grows until the disk is full; then the engine, the tasks and, on a manager, raft fail.
    ///
    /// ## How to fix it
    /// Set `log-opts` in daemon.json, or switch to the log driver `local`. Then restart the engine and re-create the tasks,
    /// because the setting applies only to new containers.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if every service sets its own log options.
    ///
    /// Source: Docker docs "JSON File logging driver"; moby `daemon/logger/jsonfilelog`.
    "posture/logs-unbounded": Info, "container logs grow without a limit";
    healthy "container logs are limited";
    needs DaemonJson, Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }

    let file = host.daemon_json.get()?;
    let key = |name| file.value.as_ref().and_then(|file| file.key(name));
    let has_size_limit = key("log-opts").is_some_and(|options| options.get("max-size").is_some());
    let driver = key("log-driver").and_then(|driver| driver.as_str());
    if has_size_limit || driver.is_some_and(|driver| driver != "json-file") {
        return Ok(());
    }

    let summary = headline!("container logs on {} have no size limit", host.name);
    let evidence = Evidence::absent(file, "log-opts with max-size");
    out.report(host, summary, evidence)
        .remedy(remedy!("posture/limit-logs", host));
    Ok(())
}
