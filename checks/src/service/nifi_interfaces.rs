//! A published port of NiFi. NiFi advertises the host that it binds, so 0.0.0.0 would take it out of its cluster.

use swarm_facts::app::Origin;
use swarm_facts::container::{Container, Netns};
use swarm_model::apps::app_member::members;
use swarm_model::remedies::app_address::restart;
use swarm_model::service_edit::edit_config;
use swarm_model::{
    CheckContext, Effect, Findings, Meta, Remedy, ServiceChange, Step, Target, shell_quote,
};

/// Makes the web server listen on each interface by name; `None` for another program or port.
pub(super) fn listen_by_interface(
    container: &Container,
    netns: &Netns,
    port: u16,
    check: &Meta,
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    let name = &container.service_name;
    let member = members(ctx, &mut Findings::new(check))
        .into_iter()
        .find(|member| member.service == name)?;
    let setting = &member
        .bound()
        .find(|(endpoint, _)| endpoint.port == Some(port))?
        .1
        .setting;
    let scheme = match setting.name.as_str() {
        "nifi.web.http.host" | "NIFI_WEB_HTTP_HOST" => "nifi.web.http",
        "nifi.web.https.host" | "NIFI_WEB_HTTPS_HOST" => "nifi.web.https",
        _ => return None,
    };
    let path = match &setting.origin {
        Origin::File { path, .. } => path.as_str(),
        // The official image writes its variables into this file.
        _ => member.program.files.first()?,
    };
    let links = netns
        .interfaces
        .iter()
        .filter(|link| link.up && link.name != "lo");
    let lines: Vec<String> = links
        .map(|link| format!("{scheme}.network.interface.{0}={0}", link.name))
        .collect();
    let script = format!("$a {}", lines.join("\\n"));
    let text = format!(
        "leave {} as it is, and add {} to nifi.properties",
        setting.name,
        lines.join(" and ")
    );
    let edit = |file: &str| format!("sed -i {} {}", shell_quote(&script), shell_quote(file));

    let mounted = member
        .spec
        .into_iter()
        .flat_map(|spec| &spec.mounts)
        .filter(|mount| mount.kind == "bind");
    let on_node = mounted
        .filter_map(|mount| {
            Some(format!(
                "{}{}",
                mount.source,
                path.strip_prefix(&mount.target)?
            ))
        })
        .next();
    let config = member
        .spec
        .and_then(|spec| spec.configs.iter().find(|config| config.path == path));
    let steps = match (on_node.zip(member.host(ctx)), config) {
        (Some((file, host)), _) => {
            vec![
                Step::manual(host.name.clone(), Effect::GrantsAccess, text, [edit(&file)]),
                restart(name),
            ]
        }
        (None, Some(config)) => {
            vec![Step::manual(
                Target::AnyManager,
                Effect::GrantsAccess,
                text,
                edit_config(name, config, &script),
            )]
        }
        // The official image has no variable for these lines.
        (None, None) => {
            let start = format!(
                "sh -c {}",
                shell_quote(&format!("{} && exec ../scripts/start.sh", edit(path)))
            );
            let is_official = member.spec.is_some_and(|spec| {
                spec.command.is_empty()
                    && spec.args.is_empty()
                    && spec.image.contains("apache/nifi")
            });
            let change = Vec::from_iter(is_official.then_some(ServiceChange::Entrypoint(start)));
            vec![
                Step::update(
                    name,
                    format!("{text} at each start, and update the stack file too"),
                    change,
                )
                .with_effect(Effect::GrantsAccess),
            ]
        }
    };
    Some(remedy!("service/listen-on-each-interface", Target::AnyManager, name).then(steps))
}
