//! Changes an address in a file of a container, wherever the file comes from: a mount, a config, or the image.

use super::{Platform, RunningWorkload};
use crate::remedy::shell_quote;
use crate::service_change::update_command;
use crate::service_edit::{add_config, create_config, next_name};
use crate::{Change, CheckContext, Effect, FileEdit, LineEdit, ServiceChange, Step, Target};
use swarm_facts::connection::FileLine;
use swarm_facts::connection::routes::RouteTable;
use swarm_facts::service::ConfigFile;

const READABLE_AND_EXECUTABLE: u32 = 0o555;

/// The steps that write `new` in place of the address at `location`, and start the container with the changed file.
pub fn edit_address_steps(
    workload: &RunningWorkload<'_>,
    location: &FileLine,
    new: &str,
    ctx: &CheckContext<'_>,
) -> Vec<Step> {
    if let Some(path_on_node) = &location.source {
        return edit_mounted_file(workload, location, path_on_node, new);
    }

    let config = workload.service.and_then(|service| {
        service
            .configs
            .iter()
            .find(|config| config.path == location.path)
    });
    match config {
        Some(config) => vec![replace_config(workload, location, config, new)],
        None => vec![cover_file_of_image(workload, location, new, ctx)],
    }
}

fn line_edit(location: &FileLine, new: &str) -> LineEdit {
    LineEdit {
        line: location.line,
        old: location.written.clone(),
        new: new.to_owned(),
    }
}

fn edit_mounted_file(
    workload: &RunningWorkload<'_>,
    location: &FileLine,
    source: &str,
    new: &str,
) -> Vec<Step> {
    let write = step!(
        "paths/edit-mounted-file",
        workload.node(),
        new,
        line = location.line,
        source
    );

    // A platform such as Dokploy would overwrite the change, so its files get no automatic repair.
    let is_hand_written =
        Platform::with_proxy(workload.name).is_none() && !Platform::generates(source);
    let edit = [Change::EditFile {
        path: source.to_owned(),
        edit: FileEdit::Word(line_edit(location, new)),
    }];

    let mut steps = vec![if is_hand_written {
        write.deciding(edit)
    } else {
        write.with_commands(edit)
    }];
    // A proxy that watches its folder loads the change by itself.
    if !workload.routing().is_some_and(RouteTable::watches_folder) {
        steps.push(restart_workload(
            workload,
            "restart it with the changed file".into(),
        ));
    }
    steps
}

/// A swarm config cannot be changed, so the service gets an edited copy.
fn replace_config(
    workload: &RunningWorkload<'_>,
    location: &FileLine,
    config: &ConfigFile,
    new: &str,
) -> Step {
    let FileLine { path, line, .. } = location;
    let change = Change::ReplaceConfig {
        service: workload.name.to_owned(),
        config: config.clone(),
        copy: next_name(&config.name),
        edit: FileEdit::Word(line_edit(location, new)),
        changes: Vec::new(),
    };

    step!(
        "paths/edit-config",
        Target::AnyManager,
        new,
        line,
        path,
        config = config.name
    )
    .deciding([change])
}

/// Mounts an edited copy over a file of the image. The commands need a container on a manager to copy the file from.
fn cover_file_of_image(
    workload: &RunningWorkload<'_>,
    location: &FileLine,
    new: &str,
    ctx: &CheckContext<'_>,
) -> Step {
    let FileLine { path, line, .. } = location;
    // Only a service can mount a config.
    let is_service = workload.service.is_some();
    let container_on_manager = workload
        .container
        .filter(|(_, node)| is_service && ctx.manager().as_ref() == Some(node));
    let Some((container, node)) = container_on_manager else {
        return step!("paths/edit-and-deploy", Target::AnyManager, new, line, path);
    };

    let file_name = path.rsplit('/').next().unwrap_or_default();
    let config_name = format!("{}-{file_name}", workload.name);
    let read = format!(
        "docker cp {} - | tar xO",
        shell_quote(&format!("{}:{path}", container.name))
    );
    let create = create_config(&read, &line_edit(location, new).sed_script(), &config_name);

    let file = ConfigFile {
        path: path.clone(),
        mode: READABLE_AND_EXECUTABLE,
        ..ConfigFile::default()
    };
    let update = update_command([add_config(&config_name, &file)], workload.name);
    step!("paths/cover-file-of-image", node, new, line, path).with_commands([create.into(), update])
}

pub(super) fn restart_workload(workload: &RunningWorkload<'_>, text: String) -> Step {
    let name = shell_quote(workload.name);
    if workload.is_plain() {
        Step::manual(
            workload.node(),
            Effect::RestartsTasks,
            text,
            [format!("docker restart {name}")],
        )
    } else {
        Step::update(workload.name, text, [ServiceChange::Force])
    }
}
