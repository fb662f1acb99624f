//! Finds the clustered applications in a stack file, such as Kafka or Consul, and works out the configuration that each will get.

use crate::Evidence;
use swarm_facts::Sourced;
use swarm_facts::app::{Config, Origin, Program, Setting, Settings, setting_names, version};
use swarm_facts::stack::{
    Compose, IN_FOLDERS, MAX_FILE_BYTES, MountedFile, SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET,
    Stack, StackService,
};

/// Variables that the entrypoint of an image turns into options, unless the command begins with the program itself.
const ENTRYPOINT_VARIABLES: &[&str] = &["CONSUL_BIND_INTERFACE"];

/// Quotes a line of a stack file as evidence.
pub fn quote_stack_line(stack: &Sourced<Stack>, number: u32) -> Evidence {
    let mut text = stack
        .text
        .line(number)
        .unwrap_or_default()
        .trim_end()
        .to_owned();
    // Where a secret had a single `$`, redaction has left a variable such as `${SINGLE_DOLLAR_HASH}`. Show it as a masked value.
    for placeholder in [SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET] {
        text = text.replace(&format!("${{{placeholder}}}"), "$***");
    }

    // The text may be several files joined together, so find the file that has this line.
    let (source, line) = stack.locate(number).unwrap_or((&stack.source, number));
    Evidence::Line {
        source: source.clone(),
        line,
        at: None,
        text,
    }
}

/// Names the files of a stack, as in "edit a.yml or b.yml".
pub fn stack_file_names(stack: &Stack) -> String {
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
    /// The configuration that results from the settings.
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
            let file =
                readable_mounted_files(self.stack, self.service).find(|file| file.path == *path);
            if let Some(file) = file {
                return Evidence::line(file, *line, file.text.line(*line).unwrap_or_default());
            }
        }

        // A setting that is no variable, such as an argument, is shown by the line with the name of its service.
        let variable = self.service.env.get(&setting.name);
        quote_stack_line(
            self.stack,
            variable.map_or(self.service.name.line, |variable| variable.line),
        )
    }

    /// The file to edit for a setting.
    pub fn file_of(&self, setting: &Setting) -> String {
        match &setting.origin {
            Origin::File { path, .. } => path.clone(),
            _ => stack_file_names(self.stack),
        }
    }

    /// The path of the program's configuration file, if that file is too large to be read.
    pub fn oversized_config(&self) -> Option<String> {
        let sizes = &self.stack.surroundings.peek()?.sizes;
        let compose = self.stack.parsed.as_ref().ok()?;
        compose
            .given_files(self.service)
            .filter(|(source, target)| self.is_config_file(source) || self.is_config_file(target))
            .map(|(source, _)| self.stack.path(source))
            .find(|path| sizes.get(path).is_some_and(|size| *size > MAX_FILE_BYTES))
    }

    /// The path of a bind-mounted configuration file that was not read.
    pub fn unread_file(&self) -> Option<String> {
        self.service
            .mounts
            .iter()
            .map(|mount| &mount.value)
            .filter(|mount| mount.bind && self.is_config_file(&mount.target))
            .map(|mount| self.stack.path(&mount.source))
            .find(|path| self.stack.files.iter().all(|file| file.path != *path))
    }

    fn is_config_file(&self, path: &str) -> bool {
        let file_name = path.rsplit('/').next();
        self.program
            .files
            .iter()
            .any(|file| file.rsplit('/').next() == file_name)
    }
}

/// The cluster members that the stack creates.
pub fn stack_members<'a>(stack: &'a Sourced<Stack>, compose: &'a Compose) -> Vec<Member<'a>> {
    let mut members: Vec<_> = compose
        .services
        .iter()
        .filter_map(|service| recognise_member(stack, service))
        .collect();
    let placements: Vec<_> = members
        .iter()
        .map(|member| (member.program.name, normalized_constraints(member.service)))
        .collect();

    // A cluster may have one global service for each member, each pinned to its node by a different label.
    // Such a service has only one task.
    for member in &mut members {
        let placement = normalized_constraints(member.service);
        let uses_label = placement
            .iter()
            .any(|constraint| constraint.starts_with("node.labels."));
        let has_peer_elsewhere = placements
            .iter()
            .any(|(program, other)| *program == member.program.name && *other != placement);
        if member.service.global && uses_label && has_peer_elsewhere {
            member.several = false;
        }
    }
    members
}

fn normalized_constraints(service: &StackService) -> Vec<String> {
    service
        .constraints
        .iter()
        .map(|constraint| constraint.value.replace(' ', ""))
        .collect()
}

fn recognise_member<'a>(
    stack: &'a Sourced<Stack>,
    service: &'a StackService,
) -> Option<Member<'a>> {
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

    let runs_program_directly = service
        .command
        .first()
        .is_some_and(|word| word.rsplit('/').next() == Some(program.name));
    let ignored_variables: &[&str] = if runs_program_directly {
        ENTRYPOINT_VARIABLES
    } else {
        &[]
    };
    let is_relevant = |name: &str| program.wants(name) && !ignored_variables.contains(&name);
    let mut settings = Settings::from_env_and_args(env(), &service.command, &is_relevant);
    // The start script of NiFi's image overwrites the addresses in a mounted folder with its variables.
    let is_overwritten = |file: &&Sourced<MountedFile>| {
        program.name == "nifi"
            && service.command.is_empty()
            && !mounted_paths(stack, service).contains(&file.path)
    };
    for file in readable_mounted_files(stack, service).filter(|file| !is_overwritten(file)) {
        settings.add_file(&file.path, &file.text.0, &is_relevant);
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
pub fn readable_mounted_files<'a>(
    stack: &'a Stack,
    service: &'a StackService,
) -> impl Iterator<Item = &'a Sourced<MountedFile>> {
    let paths = mounted_paths(stack, service);
    stack
        .files
        .iter()
        .filter(move |file| paths.iter().any(|path| provides_file(path, &file.path)))
}

/// Whether a mount is the file itself, or its folder. A folder counts only for the file names in [`IN_FOLDERS`].
fn provides_file(mounted_path: &str, file_path: &str) -> bool {
    mounted_path == file_path
        || file_path
            .rsplit_once('/')
            .is_some_and(|(folder, name)| folder == mounted_path && IN_FOLDERS.contains(&name))
}

/// The files and folders that a service mounts, or uses as secrets and configs.
fn mounted_paths(stack: &Stack, service: &StackService) -> Vec<String> {
    let binds = service.mounts.iter().filter(|mount| mount.value.bind);
    let mut paths: Vec<String> = binds.map(|mount| stack.path(&mount.value.source)).collect();

    for (kind, name) in &service.uses {
        let resources = stack.parsed.iter().flat_map(|compose| &compose.resources);
        let file = resources
            .filter(|resource| resource.kind == *kind && resource.key.value == name.value)
            .find_map(|resource| resource.file.as_ref());
        paths.extend(file.map(|file| stack.path(&file.value)));
    }
    paths
}
