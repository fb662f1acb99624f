//! The remedy for an application that advertises the wrong address.

use crate::apps::app_member::Member;
use crate::remedy::shell_quote;
use crate::{CheckContext, Effect, LineEdit, Remedy, Repair, ServiceChange, Step, Target};
use swarm_facts::app::{Origin, Setting};

/// The remedy: `fix` is the setting with its value, and `verb` what the application does with the address. In the `variables` that
/// set it, `NAME` is the service.
pub fn configure(service: &str, verb: &str, fix: &str, variables: &[(&str, &str)]) -> Remedy {
    let set = |(name, value): &(&str, &str)| ServiceChange::Environment {
        name: (*name).to_owned(),
        value: value.replace("NAME", service),
    };
    let step = match variables {
        [] => step!(
            "shared/configure-app-address",
            Target::AnyManager,
            service,
            fix
        ),
        _ => Step::update(
            service,
            format!("set {fix}"),
            Vec::from_iter(variables.iter().map(set)),
        ),
    };
    remedy!("shared/set-app-address", Target::AnyManager, service, verb).then([step])
}

/// The step that gives a line a host as its value, where the file of properties is mounted from the node.
pub fn edit_mounted(
    member: &Member<'_>,
    setting: &Setting,
    host: &str,
    ctx: &CheckContext<'_>,
) -> Option<Step> {
    let Origin::File { path, line } = &setting.origin else {
        return None;
    };
    let mount = member
        .spec?
        .mounts
        .iter()
        .find(|mount| mount.kind == "bind" && mount.target == *path)?;
    let is_plain = host
        .chars()
        .all(|char| char.is_ascii_alphanumeric() || "-.".contains(char));
    let command = format!(
        "sed -i.bak '{line}s/=.*/={host}/' {}",
        shell_quote(&mount.source)
    );
    let text = format!(
        "in {}, line {line}, set {}={host}",
        mount.source, setting.name
    );
    let node = member.host(ctx)?.name.clone();
    let [old, new] =
        [setting.value.as_str(), host].map(|value| format!("{}={value}", setting.name));
    let repair = Repair::EditFile {
        path: mount.source.clone(),
        edit: LineEdit {
            line: *line,
            old,
            new,
        },
    };
    (is_plain && path.ends_with(".properties"))
        .then(|| Step::manual(node, Effect::Configures, text, [command]).offering([repair]))
}

/// The step after which the tasks have read their files again.
pub fn restart(service: &str) -> Step {
    Step::update(service, "restart its tasks", [ServiceChange::Force])
}
