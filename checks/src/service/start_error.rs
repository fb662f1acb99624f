//! The remedy for a known error of a task, with the values of its service.

use swarm_catalogue::claim::{Logged, Mounted, ValueOrigin};
use swarm_catalogue::quote::{field, quote_word};
use swarm_catalogue::{ErrorMatch, Kind, has_placeholder};
use swarm_facts::service::{Mount, Service};
use swarm_model::KnownRemedy as _;
use swarm_model::remedy::shell_quote;
use swarm_model::service_change::update_command;
use swarm_model::service_value::split_unprinted;
use swarm_model::tasks::mounted_files::make_executable;
use swarm_model::{Step, Target, port_option};

/// What to do about an error on this node. A command that names a network or a published port is repeated for each.
pub(super) fn start_step(error: &ErrorMatch, service: &Service, node: Target) -> Step {
    let error = with_values(error.clone(), service);
    let commands = error.row.commands.iter().flat_map(|command| {
        let with = |name: &str, value: String| error.clone().with(name, value).command(command);
        if has_placeholder(command, "each_network") {
            service
                .networks
                .iter()
                .map(|id| with("each_network", id.to_string()))
                .collect()
        } else if has_placeholder(command, "each_bind") {
            let access = |mount: &Mount| if mount.read_only { ",readonly" } else { "" };
            let option = |mount: &Mount| {
                format!(
                    "type=bind,{},{}{}",
                    field("source", &mount.source),
                    field("target", &mount.target),
                    access(mount)
                )
            };
            service
                .mounts
                .iter()
                .filter(|mount| mount.kind == "bind")
                .map(|mount| with("each_bind", option(mount)))
                .collect()
        } else if has_placeholder(command, "each_port") {
            service
                .ports
                .iter()
                .map(|port| with("each_port", port_option::removed(port)))
                .collect()
        } else if let Some(option) = split_unprinted(service)
            && has_placeholder(command, "command_line")
        {
            vec![update_command(option, &service.name).into()]
        } else if let Some(mount) = mount_of(&error, service)
            && error.is(Kind::NoCopy)
        {
            vec![
                update_command(
                    format!("--mount-add {}", shell_quote(&without_copy(mount))),
                    &service.name,
                )
                .into(),
            ]
        } else if let Some(file) = mounted_program(&error, service)
            && error.is(Kind::NotExecutable)
        {
            make_executable(&file, service)
                .into_iter()
                .map(Into::into)
                .collect()
        } else {
            vec![error.command(command)]
        }
    });
    Step::manual(error.target(node), error.row.effect, error.remedy(), None)
        .running(commands)
        .using(error.logged())
}

/// The mount that an error names.
pub(super) fn mount_of<'a>(error: &ErrorMatch, service: &'a Service) -> Option<&'a Mount> {
    let source = error.value("volume").or(error.value("path"))?;
    service.mounts.iter().find(|mount| mount.source == source)
}

/// The value of `--mount-add`, which is a line of CSV.
fn without_copy(
    Mount {
        source,
        target,
        driver,
        options,
        read_only,
        ..
    }: &Mount,
) -> String {
    let driver = (!driver.is_empty()).then(|| format!("volume-driver={driver}"));
    let options = options
        .iter()
        .map(|(name, value)| field("volume-opt", &format!("{name}={value}")));
    let fields = driver
        .into_iter()
        .chain(options)
        .chain(read_only.then(|| "readonly".to_owned()));
    let fields: String = fields.map(|it| format!(",{it}")).collect();
    format!(
        "type=volume,source={source},{},volume-nocopy=true{fields}",
        field("target", target)
    )
}

/// The program that an error names. Only a file in a bind mount is on the node; the same path outside it is another file.
fn mounted_program<'a>(error: &ErrorMatch, service: &'a Service) -> Option<Mounted<'a>> {
    let path = Logged::new(error.value("program")?, ValueOrigin::EngineMessage)?;
    Mounted::find(path, service).filter(|file| file.mount.kind == "bind")
}

/// Adds the placeholders that the specification fills.
fn with_values(error: ErrorMatch, service: &Service) -> ErrorMatch {
    let source = error
        .value("volume")
        .or(error.value("path"))
        .unwrap_or_default();
    let mount = mount_of(&error, service);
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
    // The client splits the value of both options into words.
    let line = words.iter().enumerate().map(|(at, word)| {
        if at == 0 {
            word.clone()
        } else {
            quote_word(word)
        }
    });
    let error = if words.is_empty() {
        error
    } else {
        error
            .with("command_option", option)
            .with("command_line", line.collect::<Vec<_>>().join(" "))
    };
    error
        .with("service", &service.name)
        .with("image", &service.image)
        .with("mounted_at", mount.map_or("TARGET", |mount| &mount.target))
        .with("config", config)
        .with("program_on_node", program)
}
