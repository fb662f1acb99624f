use std::collections::BTreeMap;
use swarm_facts::Host;
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step, Subject};

check! {
    /// `vm.max_map_count` is too low for Elasticsearch or OpenSearch on this node.
    ///
    /// ## Why it matters
    /// Elasticsearch and OpenSearch check the setting when they start as a cluster member and exit with "max virtual memory areas
    /// vm.max_map_count [65530] is too low, increase to at least [262144]". The task restarts in a loop, on this node only.
    /// Containers use the setting of the host.
    ///
    /// ## How to fix it
    /// Set `vm.max_map_count` to 262144 on each node that may run the service.
    ///
    /// ## When it is wrong
    /// You may have raised the value after the line was logged. The finding stays until the task restarts.
    ///
    /// Source: Elasticsearch docs "Virtual memory" and "Bootstrap checks"; OpenSearch docs "Important settings".
    "host/max-map-count-low": Error, "vm.max_map_count is too low for a search engine on this node";
    healthy "vm.max_map_count suffices for the services on this node";
    needs Sysctls, Apps;
    it predicts;
    for each Host: run
}

const KEY: &str = "vm.max_map_count";
const REQUIRED: u64 = 262_144;

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sysctls = host.sysctls.get()?;
    let Some(value) = sysctls
        .value(KEY)
        .and_then(|value| value.trim().parse::<u64>().ok())
    else {
        return Ok(());
    };
    if value >= REQUIRED {
        return Ok(());
    }

    let apps = host.apps.get()?;
    // A single-node setup or an old version runs with a low value, so the application must have complained.
    let mut complaints = BTreeMap::new();
    for app in &apps.apps {
        if let Some(line) = app
            .log
            .iter()
            .rfind(|line| line.contains(KEY) && line.contains("too low"))
        {
            complaints.insert(app.service_name.as_str(), (app.name.as_str(), line));
        }
    }
    if complaints.is_empty() {
        return Ok(());
    }

    let names = joined(complaints.keys());
    let summary = headline!(
        "{KEY} is {value} on {}, but {names} needs {REQUIRED}",
        host.name
    );
    let evidence = Evidence::value(sysctls, format!("{KEY} = {value}"));
    let finding = out.report(host, summary, evidence);
    for (container, line) in complaints.values() {
        finding.with(Evidence::value(apps, format!("log of {container}: {line}")));
    }
    finding.also_affects_all(
        complaints
            .keys()
            .map(|service| Subject::Service((*service).to_owned())),
    );
    finding.remedy(
        remedy!(
            "host/raise-max-map-count",
            host,
            key = KEY,
            required = REQUIRED
        )
        .then([Step::set_sysctl(host, KEY, REQUIRED)]),
    );
    Ok(())
}
