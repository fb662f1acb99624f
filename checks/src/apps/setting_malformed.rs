use swarm_facts::app::Origin;
use swarm_model::apps::app_member::{Member, members};
use swarm_model::remedies::app_address::{edit_mounted, restart};
use swarm_model::{CheckContext, CheckResult, Findings, ServiceChange, Step, Target};

check! {
    /// A setting of a clustered application has an invalid value.
    ///
    /// ## Why it matters
    /// `nifi.remote.input.host==nifi1` sets the host to `=nifi1`: no error is shown, and the name never resolves. The same
    /// holds for a blank or a scheme in a host, and for letters in a port.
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
    explains Settings;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &members(ctx, out) {
        for wrong in &member.config.malformed {
            let setting = &wrong.setting;
            let key = (member.service, setting.name.clone());
            if reported.contains(&key) {
                continue;
            }
            reported.push(key);
            let name = &setting.name;
            let summary = format!(
                "{} in {} {} ({setting})",
                member.program.title,
                member.name(),
                wrong.why
            );
            let edit = wrong
                .meant
                .as_ref()
                .and_then(|meant| edit_mounted(member, setting, meant, ctx));
            let step = match (&setting.origin, &wrong.meant) {
                (Origin::Environment, None) if name == "ZOO_SERVERS" => {
                    let whole = member
                        .written(name)
                        .unwrap_or_else(|| setting.value.clone());
                    let with_port = |entry: &str| {
                        if entry.contains(';') {
                            entry.to_owned()
                        } else {
                            format!("{entry};2181")
                        }
                    };
                    let value = whole
                        .split_whitespace()
                        .map(with_port)
                        .collect::<Vec<_>>()
                        .join(" ");
                    let change = ServiceChange::Environment {
                        name: name.clone(),
                        value,
                    };
                    Step::update(member.service, wrong.advice.clone(), vec![change])
                }
                _ if member.program.name == "zookeeper" && wrong.meant.is_none() => {
                    let change = own_entry(member).map(|value| ServiceChange::Environment {
                        name: name.clone(),
                        value,
                    });
                    Step::update(member.service, &wrong.advice, Vec::from_iter(change))
                }
                _ if edit.is_some() => restart(member.service),
                (Origin::File { path, line }, _) => {
                    let text = format!(
                        "in {path}, line {line}, {}, and restart the task",
                        wrong.advice
                    );
                    Step::update_by_hand(member.service, text, ServiceChange::Force.flag())
                }
                (Origin::Environment, Some(meant)) => {
                    let change = ServiceChange::Environment {
                        name: name.clone(),
                        value: meant.clone(),
                    };
                    Step::update(member.service, &wrong.advice, [change])
                }
                _ => step!(
                    "apps/correct-in-configuration",
                    Target::AnyManager,
                    advice = wrong.advice,
                    service = member.service
                ),
            };
            out.report(member.subject(), summary, member.evidence(setting))
                .remedy(
                    remedy!("apps/correct-setting", Target::AnyManager, name)
                        .then(edit.into_iter().chain([step])),
                );
        }
    }
    Ok(())
}

/// The number of the entry in ZooKeeper's list of servers that has a name of the member.
fn own_entry(member: &Member<'_>) -> Option<String> {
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
