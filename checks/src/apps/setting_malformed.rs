use swarm_facts::app::{Malformed, NifiPurpose, Origin};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::remedies::app_address::{edit_mounted, restart_tasks_step};
use swarm_model::{
    CheckContext, CheckResult, Condition, Findings, Headline, ServiceChange, Step, Target,
};

check! {
    /// A setting of a clustered application has an invalid value.
    ///
    /// ## Why it matters
    /// `nifi.remote.input.host==nifi1` sets the host to `=nifi1`. No error is shown, and the name never resolves. A space
    /// or a scheme in a host, or letters in a port, cause the same kind of failure.
    ///
    /// ## How to fix it
    /// Write the setting as `name=value`, and restart the task.
    ///
    /// ## When it is wrong
    /// No valid host and no valid port has such a value.
    ///
    /// Source: `java.util.Properties.load`, which takes everything after the first `=`.
    "apps/setting-malformed": Error, "a setting of a clustered application has an invalid value";
    healthy "the settings of the clustered applications have valid values";
    needs Services, Apps;
    explains Settings, Advertise;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &app_members(ctx, out) {
        for malformed in &member.config.malformed {
            let setting = &malformed.setting;
            let key = (member.service, setting.name.clone());
            if reported.contains(&key) {
                continue;
            }
            reported.push(key);

            let name = &setting.name;
            let summary = headline!(
                "{} in {} {} ({setting})",
                member.program.title,
                Headline::with_ids(member.name()),
                malformed.why
            );
            let steps = steps_to_correct(member, malformed, ctx);
            let finding = out.report(member.subject(), summary, member.evidence(setting));
            finding.remedy(remedy!("apps/correct-setting", Target::AnyManager, name).then(steps));
            // NiFi runs with an invalid value, and only the part that reads it fails.
            finding.links.explains = match member.is_nifi().then(|| NifiPurpose::of(name)) {
                None | Some(NifiPurpose::WebServer) => &[Condition::Settings],
                Some(NifiPurpose::Cluster) => &[Condition::Advertise],
                Some(NifiPurpose::Feature) => &[],
            };
        }
    }
    Ok(())
}

fn steps_to_correct(
    member: &Member<'_>,
    malformed: &Malformed,
    ctx: &CheckContext<'_>,
) -> Vec<Step> {
    let setting = &malformed.setting;
    // `meant` is the intended value, if it can be derived. It can be written directly into a file that is mounted from the node.
    if let Some(meant) = &malformed.meant
        && let Some(edit) = edit_mounted(member, setting, meant, ctx)
    {
        return vec![edit, restart_tasks_step(member.service)];
    }

    let step = match (&setting.origin, &malformed.meant) {
        // ZooKeeper's list of servers lacks the client port.
        (Origin::Environment, None) if setting.name == "ZOO_SERVERS" => {
            let servers = member
                .written(&setting.name)
                .unwrap_or_else(|| setting.value.clone());
            set_variable(member, malformed, Some(add_client_ports(&servers)))
        }
        // ZooKeeper's server number is wrong, and the list of servers may show the right one.
        (_, None) if member.program.name == "zookeeper" => {
            set_variable(member, malformed, own_server_number(member))
        }
        (Origin::File { path, line }, _) => {
            let text = format!(
                "in {path}, line {line}, {}, and restart the task",
                malformed.advice
            );
            Step::update_by_hand(member.service, text, [ServiceChange::Force])
        }
        (Origin::Environment, Some(meant)) => set_variable(member, malformed, Some(meant.clone())),
        _ => step!(
            "apps/correct-in-configuration",
            Target::AnyManager,
            advice = malformed.advice,
            service = member.service
        ),
    };
    vec![step]
}

/// Without a `value`, the step only gives advice.
fn set_variable(member: &Member<'_>, malformed: &Malformed, value: Option<String>) -> Step {
    let change = value.map(|value| ServiceChange::Environment {
        name: malformed.setting.name.clone(),
        value,
    });
    Step::update(member.service, &malformed.advice, Vec::from_iter(change))
}

/// Appends the default client port to each entry of `ZOO_SERVERS` that has none. It follows a semicolon, as in
/// `server.1=zoo1:2888:3888;2181`.
fn add_client_ports(servers: &str) -> String {
    let mut entries = Vec::new();
    for entry in servers.split_whitespace() {
        if entry.contains(';') {
            entries.push(entry.to_owned());
        } else {
            entries.push(format!("{entry};2181"));
        }
    }
    entries.join(" ")
}

/// The number of the entry in ZooKeeper's list of servers that has a name of the member, such as 2 for
/// `server.2=zoo2:2888:3888`. An entry with 0.0.0.0 counts too, because only a server's own entry may have it.
fn own_server_number(member: &Member<'_>) -> Option<String> {
    member
        .written("ZOO_SERVERS")?
        .split_whitespace()
        .find_map(|entry| {
            let (number, address) = entry.strip_prefix("server.")?.split_once('=')?;
            let host = address.split(':').next()?;
            (host == "0.0.0.0" || member.hostname() == Some(host) || member.goes_by(host))
                .then(|| number.to_owned())
        })
}
