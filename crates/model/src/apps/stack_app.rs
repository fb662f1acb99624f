//! The clustered applications of a stack, and how they will be configured.

use crate::Evidence;
use swarm_facts::Sourced;
use swarm_facts::app::{Config, Origin, Program, Setting, Settings, setting_names, version};
use swarm_facts::stack::{
    Compose, IN_FOLDERS, MountedFile, SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET, Stack, StackService,
};

/// Variables that the entrypoint of an image turns into options, unless the command begins with the program itself.
const ENTRYPOINT_VARIABLES: &[&str] = &["CONSUL_BIND_INTERFACE"];

/// A line of a stack file.
pub fn line(stack: &Sourced<Stack>, number: u32) -> Evidence {
    let text = stack
        .text
        .line(number)
        .unwrap_or_default()
        .trim_end()
        .to_owned();
    let text = [SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET]
        .iter()
        .fold(text, |text, name| {
            text.replace(&format!("${{{name}}}"), "$***")
        });
    let (source, line) = stack.locate(number).unwrap_or((&stack.source, number));
    Evidence::Line {
        source: source.clone(),
        line,
        at: None,
        text,
    }
}

/// The files of a stack, as the place of an edit.
pub fn files(stack: &Stack) -> String {
    stack
        .parts
        .iter()
        .map(|part| part.source.origin.as_str())
        .collect::<Vec<_>>()
        .join(" or ")
}

/// A service that runs a known program.
pub struct Member<'a> {
    pub stack: &'a Sourced<Stack>,
    pub service: &'a StackService,
    pub program: &'static Program,
    pub settings: Settings,
    /// What follows from its settings.
    pub config: Config,
    /// Whether it has more than one task, as far as the file shows it.
    pub several: bool,
}

impl Member<'_> {
    /// The name of its service.
    pub fn name(&self) -> &str {
        &self.service.name.value
    }

    /// The line of a setting, in the stack file or in a mounted file.
    pub fn evidence(&self, setting: &Setting) -> Evidence {
        if let Origin::File { path, line } = &setting.origin {
            let file = mounted(self.stack, self.service).find(|file| file.path == *path);
            if let Some(file) = file {
                return Evidence::line(file, *line, file.text.line(*line).unwrap_or_default());
            }
        }
        let variable = self.service.env.get(&setting.name);
        line(
            self.stack,
            variable.map_or(self.service.name.line, |variable| variable.line),
        )
    }

    /// The file to edit for a setting.
    pub fn file_of(&self, setting: &Setting) -> String {
        match &setting.origin {
            Origin::File { path, .. } => path.clone(),
            _ => files(self.stack),
        }
    }

    /// A config with the name of its configuration file, which exists and is too large to be read.
    pub fn oversized_config(&self) -> Option<String> {
        let sizes = &self.stack.surroundings.peek()?.sizes;
        let is_own = |path: &str| {
            self.program
                .files
                .iter()
                .any(|file| file.rsplit('/').next() == path.rsplit('/').next())
        };
        let is_oversized = |path: &String| {
            sizes
                .get(path)
                .is_some_and(|size| *size > swarm_facts::stack::MAX_FILE_BYTES)
        };
        mounted_paths(self.stack, self.service)
            .into_iter()
            .find(|path| is_own(path) && is_oversized(path))
    }

    /// A file of the node that it mounts as its configuration, and that was not read.
    pub fn unread_file(&self) -> Option<String> {
        let is_own = |target: &str| {
            self.program
                .files
                .iter()
                .any(|file| file.rsplit('/').next() == target.rsplit('/').next())
        };
        let mounts = self.service.mounts.iter().map(|mount| &mount.value);
        let mut paths = mounts
            .filter(|it| it.bind && is_own(&it.target))
            .map(|it| self.stack.path(&it.source));
        paths.find(|path| self.stack.files.iter().all(|file| file.path != *path))
    }
}

/// The cluster members that the stack creates.
pub fn members<'a>(stack: &'a Sourced<Stack>, compose: &'a Compose) -> Vec<Member<'a>> {
    let mut members: Vec<_> = compose
        .services
        .iter()
        .filter_map(|service| member(stack, service))
        .collect();
    let places: Vec<_> = members
        .iter()
        .map(|member| (member.program.name, constraints(member.service)))
        .collect();
    for (at, member) in members.iter_mut().enumerate() {
        // One service for each member, each on the node with its own label, may well be global.
        let own = constraints(member.service);
        let elsewhere = |(other, (program, place)): (usize, &(&str, Vec<String>))| {
            other != at && *program == member.program.name && *place != own
        };
        let labelled = own
            .iter()
            .any(|constraint| constraint.starts_with("node.labels."));
        let one_node = labelled && places.iter().enumerate().any(elsewhere);
        member.several = member.service.has_several_tasks() && !(member.service.global && one_node);
    }
    members
}

fn constraints(service: &StackService) -> Vec<String> {
    service
        .constraints
        .iter()
        .map(|constraint| constraint.value.replace(' ', ""))
        .collect()
}

fn member<'a>(stack: &'a Sourced<Stack>, service: &'a StackService) -> Option<Member<'a>> {
    let image = service
        .image
        .as_ref()
        .map_or("", |image| image.value.as_str());
    let targets = service
        .mounts
        .iter()
        .map(|mount| mount.value.target.as_str());
    let env = || {
        service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.value.as_str()))
    };
    let names = setting_names(env(), &service.command);
    let program = Program::recognised(image, names.iter().map(String::as_str), targets)?;
    let is_direct = service
        .command
        .first()
        .is_some_and(|word| word.rsplit('/').next() == Some(program.name));
    let unused: &[&str] = if is_direct { ENTRYPOINT_VARIABLES } else { &[] };
    let wanted = |name: &str| program.wants(name) && !unused.contains(&name);
    let mut settings = Settings::from_env_and_args(env(), &service.command, &wanted);
    for file in mounted(stack, service) {
        settings.add_file(&file.path, &file.text.0, &wanted);
    }
    let config = program.config(&settings, version(image), &service.name.value);
    Some(Member {
        stack,
        service,
        program,
        settings,
        config,
        several: service.has_several_tasks(),
    })
}

/// The files that a service mounts and that could be read.
pub fn mounted<'a>(
    stack: &'a Stack,
    service: &'a StackService,
) -> impl Iterator<Item = &'a Sourced<MountedFile>> {
    let paths = mounted_paths(stack, service);
    let folder = |path: &'a str| {
        path.rsplit_once('/')
            .filter(|(_, name)| IN_FOLDERS.contains(name))
            .map(|(folder, _)| folder)
    };
    let is_mounted = move |path: &'a str| {
        paths
            .iter()
            .any(|own| own == path || Some(own.as_str()) == folder(path))
    };
    stack
        .files
        .iter()
        .filter(move |file| is_mounted(&file.path))
}

/// The files and folders that a service mounts, or uses as secrets and configs.
fn mounted_paths(stack: &Stack, service: &StackService) -> Vec<String> {
    let binds = service.mounts.iter().filter(|mount| mount.value.bind);
    let mut paths: Vec<String> = binds.map(|mount| stack.path(&mount.value.source)).collect();
    for (kind, name) in &service.uses {
        let resources = stack.parsed.iter().flat_map(|compose| &compose.resources);
        let file = resources
            .filter(|it| it.kind == *kind && it.key.value == name.value)
            .find_map(|resource| resource.file.as_ref());
        paths.extend(file.map(|file| stack.path(&file.value)));
    }
    paths
}
