//! The remedy for an application that advertises the wrong address.

use crate::apps::app_member::Member;
use crate::{
    Change, CheckContext, Effect, FileEdit, LineEdit, Remedy, ServiceChange, Step, Target,
};
use swarm_facts::app::{Origin, Setting};

/// Corrects the address in an application's settings.
///
/// `verb` completes the title "Configure the address that SERVICE ...", and `fix` is the setting with its new value. If environment
/// `variables` can set it, the remedy is a service update. `NAME` in their values stands for the service.
pub fn configure_app_address(
    service: &str,
    verb: &str,
    fix: &str,
    variables: &[(&str, &str)],
) -> Remedy {
    let step = if variables.is_empty() {
        step!(
            "shared/configure-app-address",
            Target::AnyManager,
            service,
            fix
        )
    } else {
        let changes = variables
            .iter()
            .map(|&(name, value)| ServiceChange::Environment {
                name: name.to_owned(),
                value: value.replace("NAME", service),
            });
        Step::update(service, format!("set {fix}"), Vec::from_iter(changes))
    };
    remedy!("shared/set-app-address", Target::AnyManager, service, verb).then([step])
}

/// The step that sets a property to `host`, if its `.properties` file is mounted from the node.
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
    let node = member.host(ctx)?.name.clone();
    let is_safe_for_sed = host
        .chars()
        .all(|char| char.is_ascii_alphanumeric() || "-.".contains(char));
    if !is_safe_for_sed || !path.ends_with(".properties") {
        return None;
    }

    let text = format!(
        "in {}, line {line}, set {}={host}",
        mount.source, setting.name
    );
    let edit = [Change::EditFile {
        path: mount.source.clone(),
        edit: FileEdit::Setting(LineEdit {
            line: *line,
            old: format!("{}={}", setting.name, setting.value),
            new: format!("{}={host}", setting.name),
        }),
    }];
    let step = Step::manual(node, Effect::Configures, text, None);
    // `--fix` has to know the whole line that it replaces.
    Some(if setting.value.contains("***") {
        step.with_commands(edit)
    } else {
        step.deciding(edit)
    })
}

/// Restarts the tasks, so that they read their files again.
pub fn restart_tasks_step(service: &str) -> Step {
    Step::update(service, "restart its tasks", [ServiceChange::Force])
}
