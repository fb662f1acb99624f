//! Builds the remedy step for a known start error, and fills its placeholders from the service.

use swarm_catalogue::claim::{Logged, Mounted, ValueOrigin};
use swarm_catalogue::quote::{csv_field, quote_word};
use swarm_catalogue::{Command, ErrorClass, ErrorMatch, has_placeholder};
use swarm_facts::service::{Mount, Service};
use swarm_model::KnownRemedy as _;
use swarm_model::UpdateOption;
use swarm_model::service_change::update_command;
use swarm_model::service_value::split_unprinted;
use swarm_model::tasks::mounted_files::make_executable;
use swarm_model::{Change, Step, Target, port_option};

pub(in crate::service) fn start_step(error: &ErrorMatch, service: &Service, node: Target) -> Step {
    let error = fill_placeholders(error.clone(), service);
    let commands = error
        .row
        .commands
        .iter()
        .flat_map(|template| expand_command(template, &error, service));
    Step::manual(error.target(node), error.row.effect, error.remedy(), None)
        .with_commands(commands)
        .using(error.logged())
}

/// A template that names a network, a bind mount or a published port gives one command for each.
fn expand_command(template: &Command, error: &ErrorMatch, service: &Service) -> Vec<Change> {
    let fill = |name: &str, value: String| error.clone().with(name, value).command(template).into();
    if has_placeholder(template, "each_network") {
        return service
            .networks
            .iter()
            .map(|id| fill("each_network", id.to_string()))
            .collect();
    }
    if has_placeholder(template, "each_bind") {
        let binds = service.mounts.iter().filter(|mount| mount.kind == "bind");
        return binds
            .map(|mount| fill("each_bind", bind_mount_option(mount)))
            .collect();
    }
    if has_placeholder(template, "each_port") {
        return service
            .ports
            .iter()
            .map(|port| fill("each_port", port_option::publish_rm_value(port)))
            .collect();
    }

    // In the next three cases, a command built from the spec replaces the one from the catalogue.

    // The command line is one word and has a secret. This option splits it without printing the secret.
    if let Some(option) = split_unprinted(service)
        && has_placeholder(template, "command_line")
    {
        return vec![update_command([option], &service.name)];
    }
    // The engine could not copy the image's files into the volume, so mount it with `volume-nocopy`.
    if let Some(mount) = mount_of(error, service)
        && error.is(ErrorClass::NoCopy)
    {
        let option = UpdateOption::MountAdd.with(nocopy_volume_option(mount));
        return vec![update_command([option], &service.name)];
    }
    if let Some(file) = mounted_program(error, service)
        && error.is(ErrorClass::NotExecutable)
    {
        return make_executable(&file, service)
            .into_iter()
            .map(Into::into)
            .collect();
    }
    vec![error.command(template).into()]
}

fn bind_mount_option(mount: &Mount) -> String {
    let access = if mount.read_only { ",readonly" } else { "" };
    format!(
        "type=bind,{},{}{}",
        csv_field("source", &mount.source),
        csv_field("target", &mount.target),
        access
    )
}

/// The mount that an error names.
pub(in crate::service) fn mount_of<'a>(
    error: &ErrorMatch,
    service: &'a Service,
) -> Option<&'a Mount> {
    let source = error.value("volume").or(error.value("path"))?;
    service.mounts.iter().find(|mount| mount.source == source)
}

/// The value of `--mount-add`, which is a line of CSV.
fn nocopy_volume_option(mount: &Mount) -> String {
    let Mount {
        source,
        target,
        driver,
        ..
    } = mount;
    let mut fields = vec![format!(
        "type=volume,source={source},{},volume-nocopy=true",
        csv_field("target", target)
    )];

    if !driver.is_empty() {
        fields.push(format!("volume-driver={driver}"));
    }
    for (name, value) in &mount.options {
        fields.push(csv_field("volume-opt", &format!("{name}={value}")));
    }
    if mount.read_only {
        fields.push("readonly".to_owned());
    }
    fields.join(",")
}

/// The program that an error names, if it is in a bind mount. Only then is it a file that the user can change on the node.
fn mounted_program<'a>(error: &ErrorMatch, service: &'a Service) -> Option<Mounted<'a>> {
    let path = Logged::new(error.value("program")?, ValueOrigin::EngineMessage)?;
    Mounted::find(path, service).filter(|file| file.mount.kind == "bind")
}

/// Offers every value that a template may use. `FILE` and `TARGET` stand for unknown values, which the user has to replace.
fn fill_placeholders(mut error: ErrorMatch, service: &Service) -> ErrorMatch {
    let source = error
        .value("volume")
        .or(error.value("path"))
        .unwrap_or_default();
    let mount = mount_of(&error, service);
    // The name for a config that replaces the mounted file: `web-nginx.conf` for `/etc/nginx.conf` in `web`.
    let config = format!(
        "{}-{}",
        service.name,
        source.rsplit('/').next().unwrap_or_default()
    );
    let program = mounted_program(&error, service)
        .map_or_else(|| "FILE".to_owned(), |file| file.under(&file.mount.source));

    let (option, words) = if service.command.is_empty() {
        ("--args", &service.args)
    } else {
        ("--entrypoint", &service.command)
    };
    if let [first, arguments @ ..] = &words[..] {
        // The docker client splits the value of both options into words, so the arguments need quotes.
        let mut line = vec![first.clone()];
        line.extend(arguments.iter().map(|word| quote_word(word)));
        error = error
            .with("command_option", option)
            .with("command_line", line.join(" "));
    }

    error
        .with("service", &service.name)
        .with("image", &service.image)
        .with("mounted_at", mount.map_or("TARGET", |mount| &mount.target))
        .with("config", config)
        .with("program_on_node", program)
}
