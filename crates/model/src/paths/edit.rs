//! Changes an address in a file of a container, wherever the file comes from: a mount, a config, or the image.

use super::{ClientService, Platform};
use crate::remedy::shell_quote;
use crate::service_change::update_command;
use crate::service_edit::{create_config, edit_config, mounted, next_name};
use crate::{CheckContext, Effect, LineEdit, Repair, ServiceChange, Step, Target};
use swarm_facts::connection::FileLine;
use swarm_facts::connection::routes::RouteTable;
use swarm_facts::service::ConfigFile;

/// The steps that write `new` in place of the address, and start the container with it.
pub fn edit(
    owner: &ClientService<'_>,
    at: &FileLine,
    new: &str,
    ctx: &CheckContext<'_>,
) -> Vec<Step> {
    let FileLine {
        path,
        source,
        line,
        written,
    } = at;
    let edit = LineEdit {
        line: *line,
        old: written.clone(),
        new: new.to_owned(),
    };
    let script = edit.sed_script();
    if let Some(source) = source {
        let write = step!(
            "paths/edit-mounted-file",
            owner.node(),
            new,
            line,
            source,
            script
        );
        // A platform would overwrite the file.
        let is_own = Platform::with_proxy(owner.name).is_none() && !Platform::generates(source);
        let write = write.offering(is_own.then(|| Repair::EditFile {
            path: source.clone(),
            edit,
        }));
        if owner.routing().is_some_and(RouteTable::watches_folder) {
            return vec![write];
        }
        return vec![
            write,
            restart(owner, "restart it with the changed file".into()),
        ];
    }
    if let Some(config) = owner
        .service
        .and_then(|service| service.configs.iter().find(|config| config.path == *path))
    {
        let write = step!(
            "paths/edit-config",
            Target::AnyManager,
            new,
            line,
            path,
            config = config.name
        );
        let repair = Repair::ReplaceConfig {
            service: owner.name.to_owned(),
            config: config.name.clone(),
            copy: next_name(&config.name),
            edit,
        };
        return vec![
            write
                .running(edit_config(owner.name, config, &script))
                .offering([repair]),
        ];
    }
    let on_manager = owner
        .container
        .filter(|(_, node)| owner.service.is_some() && ctx.manager().as_ref() == Some(node));
    let Some((container, node)) = on_manager else {
        return vec![step!(
            "paths/edit-and-deploy",
            Target::AnyManager,
            new,
            line,
            path
        )];
    };
    let name = format!(
        "{}-{}",
        owner.name,
        path.rsplit('/').next().unwrap_or_default()
    );
    let read = format!(
        "docker cp {} - | tar xO",
        shell_quote(&format!("{}:{path}", container.name))
    );
    let file = ConfigFile {
        path: path.clone(),
        mode: 0o555,
        ..ConfigFile::default()
    };
    let update = update_command(
        format!("--config-add {}", mounted(&name, &file)),
        owner.name,
    );
    vec![
        step!("paths/cover-file-of-image", node, new, line, path)
            .running([create_config(&read, &script, &name), update]),
    ]
}

/// The step that replaces the container.
pub(super) fn restart(owner: &ClientService<'_>, text: String) -> Step {
    let name = shell_quote(owner.name);
    if owner.is_plain() {
        Step::manual(
            owner.node(),
            Effect::RestartsTasks,
            text,
            [format!("docker restart {name}")],
        )
    } else {
        Step::update(owner.name, text, [ServiceChange::Force])
    }
}
