//! Remedies that give each task of a clustered application a unique name, and write that name into its settings.
//!
//! A [`Member`] is one instance of such an application, for example a Kafka broker. [`use_own_hostname`] first handles the special
//! cases: an `extra_hosts` entry, NiFi, ZooKeeper, and programs that accept only IP addresses. Otherwise it picks a name, and
//! `Renaming` collects the changes to variables, arguments and files.

mod hostname;
mod zookeeper;

pub use hostname::{certified_name, choose_hostname, unique_name};
pub(crate) use hostname::{has_single_task, known_name, name_like_sibling};
pub use zookeeper::{own_server_number, set_server_number};

use self::zookeeper::bind_zookeeper_wildcard;
use super::app_address::{edit_mounted, restart_tasks_step};
use super::host_entry::remove_entry;
use crate::apps::app_member::Member;
use crate::remedy::shell_quote;
use crate::service_edit::{edit_command, edit_config};
use crate::{CheckContext, Effect, Remedy, ServiceChange, Step, Target};
use swarm_facts::app::{Addressing, HostSetting, Origin, SERVICE_NAME, Setting};
use swarm_facts::service::Service;

/// Gives each task a unique hostname and puts it into these settings.
pub fn use_own_hostname(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Remedy {
    if let Some(remedy) = remove_overriding_host_entry(member, host_settings, ctx) {
        return remedy;
    }
    if member.is_nifi() {
        return super::nifi::working_identity(member, host_settings, ctx);
    }
    if let Some(remedy) = bind_zookeeper_wildcard(member, host_settings, ctx)
        .or_else(|| use_ip_address(member, host_settings, ctx))
    {
        return remedy;
    }

    let name = known_name(member)
        .or_else(|| name_like_sibling(member.spec?, ctx))
        .unwrap_or_else(|| choose_hostname(member));
    let has_name = member.hostname() == Some(&name);

    let mut renaming = Renaming::new(member, &name);
    if !has_name {
        renaming
            .service_changes
            .push(ServiceChange::Hostname(name.clone()));
    }
    for host_setting in host_settings {
        renaming.add_setting(host_setting, ctx);
    }
    renaming.add_arguments(host_settings);
    renaming.add_notes(host_settings);

    let service = member.service;
    let program = member.program.title;
    let remedy = if has_name {
        remedy!(
            "shared/configure-own-name",
            Target::AnyManager,
            service,
            program,
            name
        )
    } else {
        remedy!("shared/unique-hostnames", Target::AnyManager, service)
    };
    remedy.then(renaming.into_steps(ctx))
}

/// An entry of `extra_hosts` takes precedence over the task's own address, so it has to be removed before any other change.
fn remove_overriding_host_entry(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    let (addr, name) = member
        .spec?
        .hosts
        .iter()
        .filter_map(|entry| entry.split_once(' '))
        .filter(|(_, name)| host_settings.iter().any(|setting| setting.host == *name))
        .find_map(|(addr, name)| Some((addr.parse().ok()?, name)))?;

    // Without the entry, a name that is not the member's own would not resolve at all. NiFi's remedy replaces such a name.
    let is_own_name = member.hostname() == Some(name) || member.goes_by(name);
    if member.is_nifi() && !is_own_name {
        return None;
    }
    Some(remove_entry(member.service, name, addr, ctx))
}

/// The changes that put a hostname into a member's settings, sorted by how they are made.
struct Renaming<'a> {
    member: &'a Member<'a>,
    name: &'a str,
    service_changes: Vec<ServiceChange>,
    /// The option of `docker service update` that rewrites the command line.
    command_option: Option<ServiceChange>,
    file_edits: Vec<Step>,
    /// Instructions for which there is no command.
    manual_instructions: Vec<String>,
}

impl<'a> Renaming<'a> {
    fn new(member: &'a Member<'a>, name: &'a str) -> Self {
        Self {
            member,
            name,
            service_changes: Vec::new(),
            command_option: None,
            file_edits: Vec::new(),
            manual_instructions: Vec::new(),
        }
    }

    fn is_template(&self) -> bool {
        self.name.contains("{{")
    }

    fn add_setting(&mut self, host_setting: &HostSetting, ctx: &CheckContext<'_>) {
        let setting = &host_setting.setting;
        let value = with_host(host_setting, self.name);
        let contains_host =
            setting.value.contains(&host_setting.host) || setting.value.contains(SERVICE_NAME);

        match &setting.origin {
            // Without the host in the value, it is unknown which part to replace, so the last arm leaves that to the user.
            Origin::Environment if contains_host => self.set_variable(&setting.name, value),
            Origin::Nested { variable } => {
                self.replace_in_variable(variable, &setting.value, &value)
            }
            Origin::File { path, line } => {
                let edit = edit_mounted(self.member, setting, &value, ctx)
                    .or_else(|| write_name_into_config(self.member, host_setting, self.name));
                match edit {
                    Some(step) => self.file_edits.push(step),
                    None => self.manual_instructions.push(format!(
                        "in {path}, line {line}, set {}={value}",
                        setting.name
                    )),
                }
            }
            // `add_arguments` rewrites all arguments at once.
            Origin::Argument if !self.is_template() => {}
            _ => self
                .manual_instructions
                .push(format!("set {} to {value}", setting.name)),
        }
    }

    fn set_variable(&mut self, name: &str, value: String) {
        let name = name.to_owned();
        self.service_changes
            .push(ServiceChange::Environment { name, value });
    }

    fn replace_in_variable(&mut self, variable: &str, old: &str, value: &str) {
        match self.member.spec.and_then(|spec| spec.env.get(variable)) {
            Some(whole) if whole.matches(old).count() == 1 => {
                self.set_variable(variable, whole.replace(old, value))
            }
            _ => self
                .manual_instructions
                .push(format!("in {variable} replace {old} with {value}")),
        }
    }

    fn add_arguments(&mut self, host_settings: &[&HostSetting]) {
        // Swarm expands no template in arguments.
        if self.is_template() {
            return;
        }

        let arguments: Vec<_> = host_settings
            .iter()
            .filter(|host| host.setting.origin == Origin::Argument)
            .map(|host| (&host.setting, with_host(host, self.name)))
            .collect();
        self.command_option = rewrite_arguments(self.member, &arguments);
        if self.command_option.is_none() {
            for (setting, value) in arguments {
                self.manual_instructions
                    .push(format!("set {} to {value}", setting.name));
            }
        }
    }

    fn add_notes(&mut self, host_settings: &[&HostSetting]) {
        // Redis Sentinel accepts hostnames only with this line. An edited config gets it from `write_name_into_config`.
        if self.member.config.is_sentinel && !self.manual_instructions.is_empty() {
            self.manual_instructions
                .push("every Sentinel needs the line sentinel resolve-hostnames yes".into());
        }
        // The step that edits a config already says what a template needs.
        if self.is_template() && self.file_edits.is_empty() {
            let mut notes: Vec<_> = host_settings
                .iter()
                .filter_map(|host| template_note(&host.setting.origin))
                .collect();
            notes.dedup();
            self.manual_instructions
                .extend(notes.into_iter().map(str::to_owned));
        }
    }

    fn into_steps(self, ctx: &CheckContext<'_>) -> Vec<Step> {
        let update = self.update_step(ctx);
        let mut steps = self.file_edits;
        steps.push(update);
        steps
    }

    /// The last step, which replaces the tasks.
    fn update_step(&self, ctx: &CheckContext<'_>) -> Step {
        let service = self.member.service;
        let manager = Target::manager(ctx.manager());
        let mut text = format!(
            "set the hostname {}, and configure it in {}",
            self.name, self.member.program.title
        );
        for instruction in &self.manual_instructions {
            text.push_str("; ");
            text.push_str(instruction);
        }

        // A rewritten command line is an option that `--fix` cannot apply, so all changes go into one manual command.
        if let Some(option) = &self.command_option {
            let mut options = self.service_changes.clone();
            options.push(option.clone());
            return Step::update_by_hand(
                service,
                format!("{text}, and update the stack file too"),
                options,
            );
        }

        let changes = self.service_changes.clone();
        if changes.is_empty() {
            let edits_are_enough =
                self.manual_instructions.is_empty() && !self.file_edits.is_empty();
            return if edits_are_enough {
                restart_tasks_step(service)
            } else {
                Step::manual(manager, Effect::RestartsTasks, text, None)
            };
        }
        if self.manual_instructions.is_empty() {
            return Step::update(service, text, changes);
        }

        // Without the manual instructions, the update would leave some settings with the old name. So it is not automatic.
        match self.member.spec {
            Some(_) => Step::update(service, text, changes).needs_consent(),
            // The specification is unknown, so give no command. A run on a manager may find commands for all of the changes.
            None => Step::manual(Target::AnyManager, Effect::RestartsTasks, text, None),
        }
    }
}

/// The step that writes the name into a line of a swarm config.
fn write_name_into_config(
    member: &Member<'_>,
    host_setting: &HostSetting,
    name: &str,
) -> Option<Step> {
    let Origin::File { path, line } = &host_setting.setting.origin else {
        return None;
    };
    let old = &host_setting.host;
    let config = member
        .spec?
        .configs
        .iter()
        .find(|config| config.path == *path)?;
    let is_safe_for_sed = !old.is_empty()
        && shell_quote(old) == *old
        && host_setting.setting.value.contains(old.as_str());
    if !is_safe_for_sed {
        return None;
    }

    let mut script = format!("{line}s|{}|{name}|", old.replace('.', "[.]"));
    // Redis Sentinel accepts hostnames only with this line, which `1i` inserts at the top of the file.
    if member.config.is_sentinel {
        script += "; 1i sentinel resolve-hostnames yes";
    }
    let template = if name.contains("{{.") {
        ", with template_driver: golang"
    } else {
        ""
    };
    let step = step!(
        "shared/name-in-config",
        Target::AnyManager,
        name,
        line,
        config = config.name,
        template
    );
    Some(step.with_commands(edit_config(member.service, config, &script)))
}

/// The option of `docker service update` that gives these arguments new values. `None` if the place of a value is not certain.
fn rewrite_arguments(member: &Member<'_>, new: &[(&Setting, String)]) -> Option<ServiceChange> {
    let service = member.spec?;
    if new.is_empty() {
        return None;
    }

    let replacements: Vec<_> = new
        .iter()
        .map(|(setting, value)| argument_replacement(service, setting, value))
        .collect();
    edit_command(service, &replacements)
}

/// The old and the new text of an argument. If one word has both the option's name and its value, as in `--host=kafka`, both texts
/// include that name, which makes the match unique.
fn argument_replacement(service: &Service, setting: &Setting, value: &str) -> (String, String) {
    let name = setting.name.trim_start_matches('-');
    for separator in ['=', ' '] {
        let old = format!("{name}{separator}{}", setting.value);
        if service
            .command
            .iter()
            .chain(&service.args)
            .any(|word| word.contains(&old))
        {
            return (old, format!("{name}{separator}{value}"));
        }
    }
    (setting.value.clone(), value.to_owned())
}

/// The remedy for settings in which the program accepts no hostname.
fn use_ip_address(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    let service = member.service;
    let program = member.program.title;
    let are_all_bind_addresses = host_settings
        .iter()
        .all(|host| member.bound().any(|(_, bound)| bound == *host));

    let (title, step) = match member.config.addressing {
        Addressing::Addresses {
            option,
            of_eth0: eth0_template,
        } => {
            let old: Vec<_> = host_settings
                .iter()
                .map(|host| host.setting.to_string())
                .collect();
            let text = format!(
                "remove {}, and set {option}: {program} accepts no hostname there",
                old.join(" and ")
            );
            let step = use_eth0_address(member, host_settings, eth0_template)
                .unwrap_or_else(|| manual_step(member, text, ctx));
            (format!("Let {service} find its own address"), step)
        }
        Addressing::AdvertisedNames if are_all_bind_addresses => {
            let step = bind_all_addresses(member, host_settings, ctx);
            (format!("Let {service} listen on all addresses"), step)
        }
        Addressing::Names | Addressing::AdvertisedNames => return None,
    };
    Some(remedy!("shared/with-task-restart", Target::AnyManager, title).then([step]))
}

fn bind_all_addresses(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Step {
    let new_values: Vec<_> = host_settings
        .iter()
        .map(|host| (&host.setting, with_wildcard(host)))
        .collect();
    let assignments: Vec<_> = new_values
        .iter()
        .map(|(setting, value)| format!("{}={value}", setting.name))
        .collect();
    let program = member.program.title;
    let text = format!(
        "set {}: {program} listens only at IP addresses",
        assignments.join(" and ")
    );

    let are_all_in = |origin| {
        host_settings
            .iter()
            .all(|host| host.setting.origin == origin)
    };
    if are_all_in(Origin::Environment) {
        let changes = new_values
            .into_iter()
            .map(|(setting, value)| ServiceChange::Environment {
                name: setting.name.clone(),
                value,
            });
        Step::update(member.service, text, Vec::from_iter(changes))
    } else if are_all_in(Origin::Argument)
        && let Some(option) = rewrite_arguments(member, &new_values)
    {
        Step::update_by_hand(member.service, text, [option])
    } else {
        manual_step(member, text, ctx)
    }
}

fn manual_step(member: &Member<'_>, text: String, ctx: &CheckContext<'_>) -> Step {
    let inspect = member.spec.map(|_| {
        format!(
            "docker service inspect --pretty {}",
            shell_quote(member.service)
        )
    });
    Step::manual(
        Target::manager(ctx.manager()),
        Effect::RestartsTasks,
        text,
        inspect,
    )
}

/// Puts the address of eth0 into a single setting. eth0 is the overlay if a task has one network and no port in the routing mesh.
fn use_eth0_address(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    eth0_template: &str,
) -> Option<Step> {
    let spec = member.spec?;
    let is_eth0_overlay = spec.networks.len() == 1 && spec.ports.iter().all(|port| !port.ingress);
    let host_setting = host_settings.first()?;
    let is_single_setting = host_settings
        .iter()
        .all(|other| other.setting == host_setting.setting);
    if !is_eth0_overlay || !is_single_setting {
        return None;
    }

    // In a script such as `sh -c '...'` the value would need quotes, so only a plain argument is rewritten here.
    let mut words = spec.command.iter().chain(&spec.args);
    let is_in_script =
        words.any(|word| word.contains(' ') && word.contains(&host_setting.setting.value));
    if host_setting.setting.origin != Origin::Argument || is_in_script {
        return write_name_into_config(member, host_setting, eth0_template);
    }

    let option = rewrite_arguments(
        member,
        &[(
            &host_setting.setting,
            with_host(host_setting, eth0_template),
        )],
    )?;
    let text = format!(
        "set {} to the address of its overlay, and update the stack file too",
        host_setting.setting.name
    );
    Some(Step::update_by_hand(member.service, text, [option]))
}

/// Puts 0.0.0.0 in place of the host in a list of URLs. Drops other URLs with the same port, because binding them would then fail.
pub fn with_wildcard(host_setting: &HostSetting) -> String {
    const WILDCARD: &str = "0.0.0.0";
    let list = with_host(host_setting, WILDCARD);
    let is_wildcard = |url: &&str| url.contains(WILDCARD);
    let wildcard_ports: Vec<_> = list
        .split(',')
        .filter(is_wildcard)
        .map(|url| url.rsplit(':').next())
        .collect();
    let kept = list
        .split(',')
        .filter(|url| is_wildcard(url) || !wildcard_ports.contains(&url.rsplit(':').next()));
    kept.collect::<Vec<_>>().join(",")
}

/// Swarm expands templates only in the hostname and the environment. This note says what other places need.
fn template_note(origin: &Origin) -> Option<&'static str> {
    match origin {
        Origin::File { .. } => {
            Some("swarm replaces the template only in a config with template_driver: golang")
        }
        Origin::Argument => Some(
            "swarm replaces no template in arguments: start the program with sh -c, and write $HOSTNAME there",
        ),
        Origin::Environment | Origin::Nested { .. } | Origin::Unset => None,
    }
}

/// The value of the setting with the name in place of the host.
pub fn with_host(host_setting: &HostSetting, name: &str) -> String {
    let host = host_setting.host.as_str();
    let value = host_setting.setting.value.as_str();
    if value.contains(SERVICE_NAME) {
        return value.replace(SERVICE_NAME, name);
    }
    if host.is_empty() || !value.contains(host) {
        name.to_owned()
    } else {
        replace_host(value, host, name)
    }
}

/// Replaces a host in a list or an address, but not inside a longer name.
pub fn replace_host(text: &str, host: &str, name: &str) -> String {
    // An empty host matches without consuming any text, so the loop would never end.
    if host.is_empty() {
        return text.to_owned();
    }

    let mut replaced = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(host) {
        replaced.push_str(before);
        let is_whole_name = !replaced.ends_with(is_name_char) && !after.starts_with(is_name_char);
        replaced.push_str(if is_whole_name { name } else { host });
        rest = after;
    }
    replaced.push_str(rest);
    replaced
}

fn is_name_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || matches!(char, '-' | '_' | '.')
}

#[cfg(test)]
mod tests {
    use super::{replace_host, with_wildcard};
    use swarm_facts::app::{HostSetting, Setting};

    #[test]
    fn a_wildcard_replaces_all_urls_of_its_port() {
        let value = "http://127.0.0.1:2379,http://etcd:2379,http://127.0.0.1:4001".into();
        let host = HostSetting::host(
            "etcd",
            &Setting {
                value,
                ..Setting::default()
            },
        );
        assert_eq!(
            with_wildcard(&host),
            "http://0.0.0.0:2379,http://127.0.0.1:4001"
        );
    }

    #[test]
    fn a_list_keeps_its_other_entries() {
        let list = "PLAINTEXT://kafka:9092,OUT://kafka-2.example.com:9094";
        assert_eq!(
            replace_host(list, "kafka", "kafka-1"),
            "PLAINTEXT://kafka-1:9092,OUT://kafka-2.example.com:9094"
        );
        assert_eq!(replace_host("kafka", "kafka", "k"), "k");
        assert_eq!(
            replace_host("rabbit@queue", "queue", "queue-1"),
            "rabbit@queue-1"
        );
    }

    #[test]
    fn an_empty_host_replaces_nothing() {
        assert_eq!(replace_host("OUT://:9092", "", "kafka"), "OUT://:9092");
        assert_eq!(replace_host("", "", "kafka"), "");
    }
}
