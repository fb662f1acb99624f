//! Turns a NiFi node's new identity into steps, depending on where the node gets its settings from.
//!
//! The [`Identity`] is the hostname and the interfaces that the node should use. Each part of it becomes a change of the service, an
//! edit of nifi.properties, or an instruction for the user. If there is any such instruction, the whole change is manual.

use super::identity::Identity;
use crate::apps::app_member::Member;
use crate::apps::host_scope::scope_of_literal;
use crate::remedy::shell_quote;
use crate::{Change, CheckContext, Effect, FileEdit, Properties, ServiceChange, Step, Target};
use swarm_facts::NodeName;
use swarm_facts::app::{HostSetting, Origin, nifi_property, nifi_variable};
use swarm_facts::container::Container;
use swarm_facts::service::{ConfigFile, Service};

/// Where nifi.properties comes from, and so where a lasting change has to be made.
enum PropertiesSource<'a> {
    /// A file of this node.
    File {
        node: NodeName,
        path: String,
        /// Whether its folder is mounted. A script that we do not know may then call the official one, which rewrites the hosts.
        may_be_rewritten: bool,
    },
    /// A config of the swarm.
    Config(&'a ConfigFile),
    /// The start script writes the hosts from variables.
    Variables,
    Unknown,
}

/// An identity, sorted by the way in which each part is changed.
#[derive(Default)]
struct Changes {
    service_changes: Vec<ServiceChange>,
    file_changes: Properties,
    /// What only a person can do, as imperatives.
    by_hand: Vec<String>,
}

/// The steps in order. Only the last one replaces the task.
pub(super) fn apply_identity(
    identity: &Identity<'_>,
    member: &Member<'_>,
    ctx: &CheckContext<'_>,
) -> Vec<Step> {
    let path = properties_path(member);
    let source = source_of(path, member, ctx);

    let mut changes = Changes::default();
    if identity.is_new_hostname {
        changes
            .service_changes
            .push(ServiceChange::Hostname(identity.hostname.clone()));
    }
    for host in &identity.hosts {
        changes.add_host(host, &identity.hostname, &source, member);
    }
    if let Some(variable) = identity.new_variable {
        changes.set_variable(variable, &identity.hostname);
    }
    changes.add_interfaces(&identity.interfaces, path, &source, member);
    if identity.needs_certificate {
        changes.by_hand.push(format!(
            "first give it a certificate that lists {}",
            identity.hostname
        ));
    }

    let mut steps = changes.into_steps(&source, member);
    if identity.opens_port {
        steps[0] = steps[0].clone().with_effect(Effect::GrantsAccess);
    }
    steps
}

impl Changes {
    fn add_host(
        &mut self,
        host: &HostSetting,
        hostname: &str,
        source: &PropertiesSource<'_>,
        member: &Member<'_>,
    ) {
        let setting = &host.setting;
        let name = &setting.name;
        // Swarm expands a template only in the specification of a service.
        let is_template = hostname.contains("{{");
        let can_edit_file = matches!(
            source,
            PropertiesSource::File { .. } | PropertiesSource::Config(_)
        ) && !is_template;

        if setting.origin == Origin::Environment {
            self.set_variable(name, hostname);
            // NiFi itself reads only the file, which had the same value as the variable, so change the file too.
            if can_edit_file && let Some(property) = nifi_property(name) {
                self.set_property(property, hostname);
            }
        } else if let PropertiesSource::Variables = source
            && let Some(variable) = nifi_variable(name)
        {
            // Without the variable, the start script fills in the container's hostname. A setting that got its value that way follows
            // the new hostname by itself, unless the new value is a literal such as 0.0.0.0.
            let follows_hostname =
                member.hostname() == Some(&setting.value) && scope_of_literal(hostname).is_none();
            if !follows_hostname {
                self.set_variable(variable, hostname);
            }
        } else if can_edit_file {
            self.set_property(name, hostname);
            if let PropertiesSource::File {
                may_be_rewritten: true,
                ..
            } = source
                && let Some(variable) = nifi_variable(name)
            {
                self.set_variable(variable, hostname);
            }
        } else if is_template {
            let instruction = format!(
                "first set {name} to {hostname} in a config with template_driver: golang, because swarm fills in no other file"
            );
            self.by_hand.push(instruction);
        } else {
            self.by_hand
                .push(format!("set {name} in nifi.properties to {hostname}"));
        }
    }

    fn set_variable(&mut self, name: &str, value: &str) {
        self.service_changes.push(ServiceChange::Environment {
            name: name.to_owned(),
            value: value.to_owned(),
        });
    }

    fn set_property(&mut self, name: &str, value: &str) {
        self.file_changes
            .changed
            .push((name.to_owned(), value.to_owned()));
    }

    fn add_interfaces(
        &mut self,
        interfaces: &[String],
        path: &str,
        source: &PropertiesSource<'_>,
        member: &Member<'_>,
    ) {
        if interfaces.is_empty() {
            return;
        }

        let scheme = if member.config.tls { "https" } else { "http" };
        let prefix = format!("nifi.web.{scheme}.network.interface");
        let line = |name: &String| (format!("{prefix}.{name}"), name.clone());
        let lines = Properties {
            changed: Vec::new(),
            added: interfaces.iter().map(line).collect(),
        };

        match source {
            PropertiesSource::File { .. } | PropertiesSource::Config(_) => {
                self.file_changes.added = lines.added
            }
            // The official image has no variable for these lines.
            PropertiesSource::Variables => {
                let names = interfaces.join(" ");
                let append = format!("for i in {names}; do echo {prefix}.$i=$i; done >> {path}");
                let script = format!("{append} && exec ../scripts/start.sh");
                self.service_changes.push(ServiceChange::Entrypoint(format!(
                    "sh -c {}",
                    shell_quote(&script)
                )));
            }
            PropertiesSource::Unknown => self.by_hand.push(format!(
                "in nifi.properties, {lines} for the interfaces {}",
                interfaces.join(", ")
            )),
        }
    }

    fn into_steps(self, source: &PropertiesSource<'_>, member: &Member<'_>) -> Vec<Step> {
        // Applying only the automatic part would leave some settings with the old name, so one manual part makes everything manual.
        if !self.by_hand.is_empty() {
            return vec![self.into_manual_step(member)];
        }

        let service = member.service;
        let update = if self.service_changes.is_empty() {
            crate::remedies::app_address::restart_tasks_step(service)
        } else {
            let imperatives = Vec::from_iter(self.service_changes.iter().map(describe_change));
            Step::update(
                service,
                imperatives.join("; "),
                self.service_changes.clone(),
            )
        };
        match source {
            _ if self.file_changes.is_empty() => vec![update],
            PropertiesSource::File { node, path, .. } => {
                let text = format!("in {path}, {}", self.file_changes);
                let edit = Step::manual(node.clone(), Effect::Configures, text, None);
                let change = Change::EditFile {
                    path: path.clone(),
                    edit: FileEdit::Properties(self.file_changes),
                };
                vec![edit.deciding([change]), update]
            }
            PropertiesSource::Config(config) => vec![self.into_new_config(config, member)],
            PropertiesSource::Variables | PropertiesSource::Unknown => vec![update],
        }
    }

    fn into_manual_step(self, member: &Member<'_>) -> Step {
        let mut instructions = self.by_hand;
        instructions.extend(self.service_changes.iter().map(describe_change));
        if !self.file_changes.is_empty() {
            instructions.push(format!("in nifi.properties, {}", self.file_changes));
        }

        let changes = self.service_changes.into_iter();
        let changes = changes.filter(|_| member.spec.is_some());
        Step::update_by_hand(member.service, instructions.join("; "), changes)
    }

    /// A config cannot change, so the service gets an edited copy, in the same update as its other changes.
    fn into_new_config(mut self, config: &ConfigFile, member: &Member<'_>) -> Step {
        // The script of the official image ends when it fails to replace the config.
        if member
            .spec
            .is_some_and(|spec| is_official_image(spec) && spec.command.is_empty())
        {
            let entrypoint = ServiceChange::Entrypoint("bin/nifi.sh run".into());
            self.service_changes.push(entrypoint);
        }

        // Other nodes may share the config, and a deploy leaves an earlier copy behind. So the name is new with each update.
        let service = member.service;
        let updated = member.spec.and_then(|spec| spec.updated);
        let copy = format!("{service}.{}", updated.map_or(0, |at| at.as_second()));
        let text = format!(
            "in a copy of the config {} and in its source, {}",
            config.name, self.file_changes
        );

        let change = Change::ReplaceConfig {
            service: service.to_owned(),
            config: config.clone(),
            copy,
            edit: FileEdit::Properties(self.file_changes),
            changes: self.service_changes,
        };
        Step::manual(Target::AnyManager, Effect::RestartsTasks, text, None).deciding([change])
    }
}

fn describe_change(change: &ServiceChange) -> String {
    match change {
        ServiceChange::Hostname(name) => format!("set the hostname {name}"),
        ServiceChange::Environment { name, value } => format!("set {name}={value}"),
        // The only other change is the entrypoint from `add_interfaces`.
        _ => "list its interfaces in nifi.properties at each start".to_owned(),
    }
}

/// The path of nifi.properties in the container.
fn properties_path<'m>(member: &'m Member<'_>) -> &'m str {
    let mut settings = member.app.iter().flat_map(|app| &app.settings.entries);
    let path_that_was_read = settings.find_map(|setting| match &setting.origin {
        Origin::File { path, .. } => Some(path.as_str()),
        _ => None,
    });
    if let Some(path) = path_that_was_read {
        return path;
    }

    let usual_paths = member.program.files;
    let mounted = usual_paths
        .iter()
        .find(|path| member.spec.is_some_and(|spec| mounts_file(spec, path)));
    mounted.unwrap_or(&usual_paths[0])
}

fn mounts_file(spec: &Service, path: &str) -> bool {
    spec.configs.iter().any(|config| config.path == path)
        || spec.mounts.iter().any(|mount| mount.target == path)
}

fn source_of<'a>(path: &str, member: &Member<'a>, ctx: &CheckContext<'_>) -> PropertiesSource<'a> {
    let Some(spec) = member.spec else {
        return source_on_worker(path, member, ctx).unwrap_or(PropertiesSource::Unknown);
    };
    if let Some(config) = spec.configs.iter().find(|config| config.path == path) {
        return PropertiesSource::Config(config);
    }

    let is_mounted_alone = spec.mounts.iter().any(|mount| mount.target == path);
    let has_own_command = !spec.command.is_empty() || !spec.args.is_empty();
    let runs_script = match member.container(ctx) {
        Some(container) if container.command.iter().any(|word| !word.is_empty()) => {
            runs_start_script(container)
        }
        _ => is_official_image(spec) && !has_own_command,
    };
    if runs_script && !is_mounted_alone {
        return PropertiesSource::Variables;
    }

    match (path_on_node(path, spec), member.host(ctx)) {
        (Some(on_node), Some(host)) if !is_shared(&on_node, path, member, ctx) => {
            PropertiesSource::File {
                node: host.name.clone(),
                path: on_node,
                may_be_rewritten: !is_mounted_alone,
            }
        }
        _ => PropertiesSource::Unknown,
    }
}

/// A worker knows the container's mounts and its entrypoint, but not whether other services share a file.
fn source_on_worker<'a>(
    path: &str,
    member: &Member<'_>,
    ctx: &CheckContext<'_>,
) -> Option<PropertiesSource<'a>> {
    let container = member.container(ctx)?;
    let host = member.host(ctx)?;
    let Some(on_node) = container.bound_at(path) else {
        return runs_start_script(container).then_some(PropertiesSource::Variables);
    };
    let mut others = host
        .containers
        .peek()?
        .iter()
        .filter(|other| other.service != container.service);
    let is_shared = others.any(|other| other.bound_at(path) == Some(on_node));
    (!is_shared).then(|| PropertiesSource::File {
        node: host.name.clone(),
        path: on_node.to_owned(),
        may_be_rewritten: false,
    })
}

/// Whether the image is the one that the NiFi project publishes, and not one that may have other settings built in.
pub fn is_official_image(spec: &Service) -> bool {
    let name = spec.image.split('@').next().unwrap_or_default();
    name.ends_with("apache/nifi") || name.contains("apache/nifi:")
}

/// Whether the entrypoint is the script of the official image, or a command that calls it. Derived images keep that script.
fn runs_start_script(container: &Container) -> bool {
    container
        .command
        .iter()
        .any(|word| word.contains("scripts/start.sh"))
}

/// The file of the node that a bind mount shows at this path of the container.
fn path_on_node(path: &str, spec: &Service) -> Option<String> {
    let mut binds = spec.mounts.iter().filter(|mount| mount.kind == "bind");
    binds.find_map(|mount| {
        let rest = path.strip_prefix(mount.target.trim_end_matches('/'))?;
        (rest.is_empty() || rest.starts_with('/'))
            .then(|| format!("{}{rest}", mount.source.trim_end_matches('/')))
    })
}

/// Whether another service on that node reads the same file, and would get this node's name.
fn is_shared(on_node: &str, path: &str, member: &Member<'_>, ctx: &CheckContext<'_>) -> bool {
    let containers = member.host(ctx).and_then(|host| host.containers.peek());
    // If the node's containers are unknown, assume that the other service runs there.
    ctx.known_services().iter().any(|other| {
        other.name != member.service
            && path_on_node(path, other).as_deref() == Some(on_node)
            && containers.is_none_or(|containers| {
                containers
                    .iter()
                    .any(|container| container.service == other.id)
            })
    })
}
