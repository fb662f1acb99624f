//! A unique name for each task of a clustered application, and the settings that it goes into.

use super::app_address::{edit_mounted, restart};
use super::host_entry::remove_entry;
use crate::apps::app_member::Member;
use crate::remedy::shell_quote;
use crate::service_edit::{edit_command, edit_config};
use crate::{CheckContext, Effect, Remedy, ServiceChange, Step, Target};
use swarm_facts::app::{Addressing, HostSetting, Origin, SERVICE_NAME, Setting};
use swarm_facts::service::Service;

/// Gives each task a unique hostname and puts it into these settings.
pub fn own_name(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Remedy {
    // An entry of extra_hosts comes before the address of the task.
    let entries = member
        .spec
        .iter()
        .flat_map(|spec| &spec.hosts)
        .filter_map(|entry| entry.split_once(' '));
    let mut pinned = entries.filter(|(_, name)| host_settings.iter().any(|it| it.host == *name));
    if let Some((addr, name)) = pinned.find_map(|(addr, name)| Some((addr.parse().ok()?, name))) {
        // Without the entry, any other name would not resolve at all.
        let is_own_name = member.hostname() == Some(name) || member.goes_by(name);
        if is_own_name || !member.is_nifi() {
            return remove_entry(member.service, name, addr, ctx);
        }
    }
    if member.is_nifi() {
        return super::nifi::working_identity(member, host_settings, ctx);
    }
    if let Some(remedy) =
        own_entry(member, host_settings, ctx).or_else(|| own_address(member, host_settings, ctx))
    {
        return remedy;
    }
    let name = known_name(member)
        .or_else(|| name_like_sibling(member.spec?, ctx))
        .unwrap_or_else(|| name(member));
    let mut changes = Vec::new();
    if member.hostname() != Some(&name) {
        changes.push(ServiceChange::Hostname(name.clone()));
    }
    let (mut manual, mut arguments) = (Vec::new(), Vec::new());
    let mut steps = Vec::new();
    for host_setting in host_settings {
        let (setting, value) = (&host_setting.setting, with_host(host_setting, &name));
        match &setting.origin {
            Origin::Environment
                if setting.value.contains(&host_setting.host)
                    || setting.value.contains(SERVICE_NAME) =>
            {
                changes.push(ServiceChange::Environment {
                    name: setting.name.clone(),
                    value,
                });
            }
            Origin::Nested { variable } => {
                let whole = member.spec.and_then(|spec| spec.env.get(variable));
                match whole.filter(|whole| whole.matches(&setting.value).count() == 1) {
                    Some(whole) => changes.push(ServiceChange::Environment {
                        name: variable.clone(),
                        value: whole.replace(&setting.value, &value),
                    }),
                    None => manual.push(format!(
                        "in {variable} replace {} with {value}",
                        setting.value
                    )),
                }
            }
            Origin::File { path, line } => match edit_mounted(member, setting, &value, ctx)
                .or_else(|| in_config(member, host_setting, &name))
            {
                Some(step) => steps.push(step),
                None => manual.push(format!(
                    "in {path}, line {line}, set {}={value}",
                    setting.name
                )),
            },
            Origin::Argument if !name.contains("{{") => arguments.push((setting, value)),
            _ => manual.push(format!("set {} to {value}", setting.name)),
        }
    }
    let option = with_arguments(member, &arguments);
    if option.is_none() {
        manual.extend(
            arguments
                .iter()
                .map(|(setting, value)| format!("set {} to {value}", setting.name)),
        );
    }
    if member.config.is_sentinel && !manual.is_empty() {
        manual.push("every Sentinel needs the line sentinel resolve-hostnames yes".into());
    }
    if name.contains("{{") && steps.is_empty() {
        let mut notes: Vec<_> = host_settings
            .iter()
            .filter_map(|it| template_note(&it.setting.origin))
            .collect();
        notes.dedup();
        manual.extend(notes.into_iter().map(str::to_owned));
    }
    let mut text = format!(
        "set the hostname {name}, and configure it in {}",
        member.program.title
    );
    for what in &manual {
        text.push_str("; ");
        text.push_str(what);
    }
    let node = Target::manager(ctx.manager());
    let step = match (changes.is_empty(), manual.is_empty()) {
        _ if option.is_some() => {
            let options: Vec<String> = changes
                .iter()
                .map(ServiceChange::flag)
                .chain(option)
                .collect();
            Step::update_by_hand(
                member.service,
                format!("{text}, and update the stack file too"),
                options.join(" "),
            )
        }
        (true, true) if !steps.is_empty() => restart(member.service),
        (true, _) => Step::manual(node, Effect::RestartsTasks, text, None),
        (false, true) => Step::update(member.service, text, changes),
        // Half of it would leave the application between two names. A manager may know the other half.
        (false, false) if member.spec.is_none() => {
            Step::manual(Target::AnyManager, Effect::RestartsTasks, text, None)
        }
        (false, false) => Step::update(member.service, text, changes).by_hand(),
    };
    steps.push(step);
    let (service, program) = (member.service, member.program.title);
    if member.hostname() == Some(&name) {
        return remedy!(
            "shared/configure-own-name",
            Target::AnyManager,
            service,
            program,
            name
        )
        .then(steps);
    }
    remedy!("shared/unique-hostnames", Target::AnyManager, service).then(steps)
}

/// The step that writes the name into a line of a config of the swarm.
fn in_config(member: &Member<'_>, host_setting: &HostSetting, name: &str) -> Option<Step> {
    let (Origin::File { path, line }, old) = (&host_setting.setting.origin, &host_setting.host)
    else {
        return None;
    };
    let config = member
        .spec?
        .configs
        .iter()
        .find(|config| config.path == *path)?;
    let is_plain = !old.is_empty()
        && shell_quote(old) == *old
        && host_setting.setting.value.contains(old.as_str());
    let mut script = format!("{line}s|{}|{name}|", old.replace('.', "[.]"));
    if member.config.is_sentinel {
        script += "; 1i sentinel resolve-hostnames yes";
    }
    let template = if name.contains("{{.") {
        ", with template_driver: golang"
    } else {
        ""
    };
    is_plain.then(|| {
        step!(
            "shared/name-in-config",
            Target::AnyManager,
            name,
            line,
            config = config.name,
            template
        )
        .running(edit_config(member.service, config, &script))
    })
}

/// The option of `docker service update` that gives these arguments new values. `None` where the place of a value is not certain.
fn with_arguments(member: &Member<'_>, new: &[(&Setting, String)]) -> Option<String> {
    let service = member.spec?;
    if new.is_empty() {
        return None;
    }
    let edit = |(setting, value): &(&Setting, String)| {
        let words: Vec<&String> = service.command.iter().chain(&service.args).collect();
        let name = setting.name.trim_start_matches('-');
        // The name makes the value unique, where both are in one word.
        let with_name = ['=', ' ']
            .map(|between| [&setting.value, value].map(|it| format!("{name}{between}{it}")));
        let named = with_name
            .into_iter()
            .find(|[old, _]| words.iter().any(|word| word.contains(old.as_str())));
        let [old, new] = named.unwrap_or_else(|| [setting.value.clone(), value.clone()]);
        (old, new)
    };
    edit_command(service, &new.iter().map(edit).collect::<Vec<_>>())
}

/// The remedy for settings in which the program accepts no hostname.
fn own_address(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    let is_bound = |host: &&HostSetting| member.bound().any(|(_, bound)| bound == *host);
    let (service, program) = (member.service, member.program.title);
    let manual = |text| {
        Step::manual(
            Target::manager(ctx.manager()),
            Effect::RestartsTasks,
            text,
            member
                .spec
                .map(|_| format!("docker service inspect --pretty {}", shell_quote(service))),
        )
    };
    let (title, step) = match member.config.addressing {
        Addressing::Addresses { option, of_eth0 } => {
            let old: Vec<_> = host_settings
                .iter()
                .map(|host| host.setting.to_string())
                .collect();
            let text = format!(
                "remove {}, and set {option}: {program} accepts no hostname there",
                old.join(" and ")
            );
            let step =
                with_own_interface(member, host_settings, of_eth0).unwrap_or_else(|| manual(text));
            (format!("Let {service} find its own address"), step)
        }
        Addressing::AdvertisedNames if host_settings.iter().all(is_bound) => {
            let new = || {
                host_settings
                    .iter()
                    .map(|host| (host.setting.name.clone(), with_wildcard(host)))
            };
            let set: Vec<_> = new()
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            let text = format!(
                "set {}: {program} listens only at IP addresses",
                set.join(" and ")
            );
            let step = if host_settings
                .iter()
                .all(|host| host.setting.origin == Origin::Environment)
            {
                Step::update(
                    service,
                    text,
                    new()
                        .map(|(name, value)| ServiceChange::Environment { name, value })
                        .collect::<Vec<_>>(),
                )
            } else {
                let new: Vec<_> = host_settings
                    .iter()
                    .map(|host| (&host.setting, with_wildcard(host)))
                    .collect();
                let in_arguments = new
                    .iter()
                    .all(|(setting, _)| setting.origin == Origin::Argument);
                let option = if in_arguments {
                    with_arguments(member, &new)
                } else {
                    None
                };
                match option {
                    Some(option) => Step::update_by_hand(service, text, option),
                    None => manual(text),
                }
            };
            (format!("Let {service} listen on all addresses"), step)
        }
        Addressing::Names | Addressing::AdvertisedNames => return None,
    };
    Some(remedy!("shared/with-task-restart", Target::AnyManager, title).then([step]))
}

/// Puts the address of eth0 into one setting. That is the overlay of a task with one network and no port in the routing mesh.
fn with_own_interface(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    of_eth0: &str,
) -> Option<Step> {
    let spec = member
        .spec
        .filter(|spec| spec.networks.len() == 1 && spec.ports.iter().all(|port| !port.ingress))?;
    let own = host_settings
        .first()
        .filter(|own| host_settings.iter().all(|it| it.setting == own.setting))?;
    // In a script the value would need quotes.
    let mut words = spec.command.iter().chain(&spec.args);
    let is_in_script = words.any(|word| word.contains(' ') && word.contains(&own.setting.value));
    if own.setting.origin != Origin::Argument || is_in_script {
        return in_config(member, own, of_eth0);
    }
    let option = with_arguments(member, &[(&own.setting, with_host(own, of_eth0))])?;
    let text = format!(
        "set {} to the address of its overlay, and update the stack file too",
        own.setting.name
    );
    Some(Step::update_by_hand(member.service, text, option))
}

/// A list of URLs with 0.0.0.0 in place of the host, and without other URLs of the same port: their bind would fail.
pub fn with_wildcard(host_setting: &HostSetting) -> String {
    const ALL: &str = "0.0.0.0";
    let list = with_host(host_setting, ALL);
    let is_all = |url: &&str| url.contains(ALL);
    let ports: Vec<_> = list
        .split(',')
        .filter(is_all)
        .map(|url| url.rsplit(':').next())
        .collect();
    let kept = list
        .split(',')
        .filter(|url| is_all(url) || !ports.contains(&url.rsplit(':').next()));
    kept.collect::<Vec<_>>().join(",")
}

/// What a template needs outside the hostname and the environment, where swarm replaces it by itself.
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

/// A ZooKeeper server that cannot bind its own entry listens on all addresses instead; its peers keep the name.
fn own_entry(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    let own = host_settings.first()?;
    if member.program.name != "zookeeper" {
        return None;
    }
    let (name, entry) = (&own.setting.name, &own.setting.value);
    let wild = replace_host(entry, &own.host, "0.0.0.0");
    let list = member
        .written(name)
        .filter(|list| list.contains(entry.as_str()));
    let step = match (&own.setting.origin, list) {
        (Origin::Environment, Some(list)) => {
            let entries: Vec<String> = list
                .split(' ')
                .map(|other| {
                    if other == entry {
                        wild.clone()
                    } else {
                        other.to_owned()
                    }
                })
                .collect();
            let value = if list.contains(' ') {
                entries.join(" ")
            } else {
                list.replacen(entry, &wild, 1)
            };
            let text =
                format!("replace its own entry {entry} with {wild}, and keep the other entries");
            Step::update(
                member.service,
                text,
                vec![ServiceChange::Environment {
                    name: name.clone(),
                    value,
                }],
            )
        }
        // A file may be that of all servers.
        _ if member.is_behind_vip(&own.host) && !member.has_twins() && !member.is_published() => {
            let text = format!(
                "let {} resolve to its task (endpoint_mode: dnsrr), and update the stack file too",
                own.host
            );
            Step::update_by_hand(member.service, text, "--endpoint-mode dnsrr".to_owned())
        }
        _ => step!(
            "shared/replace-own-entry",
            Target::manager(ctx.manager()),
            name,
            entry,
            wild
        ),
    };
    Some(
        remedy!(
            "shared/listen-for-peers",
            Target::AnyManager,
            service = member.service
        )
        .then([step]),
    )
}

/// A hostname that is not the name of a service, so that it resolves to the task everywhere. Java takes no `_` in one.
pub fn name(member: &Member<'_>) -> String {
    if let Some(known) = known_name(member) {
        return known;
    }
    let base = member.service.rsplit('_').next().unwrap_or_default();
    match member.spec.map(|spec| spec.replicas) {
        Some(None) => unique_name(base, true, true),
        Some(Some(replicas)) => unique_name(base, replicas > 1, false),
        None => unique_name(base, member.has_twins(), false),
    }
}

/// Peers and certificates know the present or the earlier hostname, and not one that is made up.
pub(super) fn known_name(member: &Member<'_>) -> Option<String> {
    if member
        .spec
        .map_or(member.has_twins(), |spec| spec.replicas != Some(1))
    {
        return None;
    }
    let earlier = member
        .spec
        .and_then(|spec| spec.previous_hostname.as_deref());
    let mut known = member
        .hostname()
        .into_iter()
        .chain(certified_name(member))
        .chain(earlier);
    known
        .find(|name| !name.contains("{{") && is_own(name, member))
        .map(str::to_owned)
}

/// The hostname that a service lacks, going by its siblings: `node1.example` for nifi1, where nifi2 has `node2.example`.
pub(crate) fn name_like_sibling(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    let stem = service
        .name
        .trim_end_matches(|char: char| char.is_ascii_digit());
    let number = &service.name[stem.len()..];
    if number.is_empty() || service.hostname.is_some() || service.replicas != Some(1) {
        return None;
    }
    let all = ctx.snapshot.services.peek()?;
    let mut names = all.iter().filter_map(|sibling| {
        let (its_number, hostname) = (sibling.name.strip_prefix(stem)?, sibling.hostname.as_ref()?);
        let is_numbered =
            its_number.parse::<u32>().is_ok() && hostname.matches(its_number).count() == 1;
        is_numbered.then(|| hostname.replace(its_number, number))
    });
    names.find(|name| !service.is_called(name) && !all.iter().any(|other| other.has_hostname(name)))
}

/// The name in the certificate of a single task that is meant for it: its earlier hostname, or one like that of its service.
/// One certificate often lists all nodes of a cluster.
pub fn certified_name<'a>(member: &Member<'a>) -> Option<&'a str> {
    let spec = member.spec.filter(|spec| spec.replicas == Some(1))?;
    let short = member.service.rsplit('_').next()?.replace('-', "");
    let listed = member
        .app?
        .http_probes
        .iter()
        .flat_map(|probe| &probe.certified_instead);
    let mut usable = listed
        .map(String::as_str)
        .filter(|name| is_own(name, member));
    let earlier = usable
        .clone()
        .find(|name| spec.previous_hostname.as_deref() == Some(name));
    earlier.or_else(|| usable.find(|name| name.replace('-', "") == short))
}

/// A hostname for each task of a service with this short name.
pub fn unique_name(base: &str, several: bool, global: bool) -> String {
    if global {
        format!("{base}-{{{{.Node.Hostname}}}}")
    } else if several {
        format!("{base}-{{{{.Task.Slot}}}}")
    } else {
        format!("{base}-1")
    }
}

/// Makes a server of ZooKeeper the one with this number.
pub fn own_number(member: &Member<'_>, number: &str) -> Remedy {
    let name = member
        .config
        .identity
        .as_ref()
        .map_or("ZOO_MY_ID", |setting| match setting.name.as_str() {
            "myid" => "ZOO_MY_ID",
            name => name,
        });
    remedy!(
        "shared/set-server-number",
        Target::AnyManager,
        service = member.service,
        number
    )
    .then([Step::update(
        member.service,
        "set the number of the server's own entry; a file myid in its data overrides it",
        vec![ServiceChange::Environment {
            name: name.to_owned(),
            value: number.to_owned(),
        }],
    )])
}

/// The number of the entry in ZooKeeper's list that names the server's own hostname.
pub fn number<'m>(member: &'m Member<'_>) -> Option<&'m str> {
    let hostname = member.hostname()?;
    let host_settings = member.bound().chain(member.advertised());
    let mut own =
        host_settings.filter(|(_, host_setting)| host_setting.host.eq_ignore_ascii_case(hostname));
    own.find_map(|(endpoint, _)| endpoint.what.strip_prefix("server."))
}

/// Whether a hostname was set, and is none of the names of the service.
fn is_own(hostname: &str, member: &Member<'_>) -> bool {
    let is_id = member
        .app
        .is_some_and(|app| app.container.as_str().starts_with(hostname));
    let names = member
        .spec
        .iter()
        .flat_map(|spec| spec.aliases())
        .chain([member.service]);
    let short = member.service.rsplit('_').next();
    !hostname.is_empty()
        && !is_id
        && short != Some(hostname)
        && names.into_iter().all(|name| name != hostname)
}

/// The value of the setting with the name in place of the host.
pub fn with_host(host_setting: &HostSetting, name: &str) -> String {
    let (host, value) = (
        host_setting.host.as_str(),
        host_setting.setting.value.as_str(),
    );
    if value.contains(SERVICE_NAME) {
        return value.replace(SERVICE_NAME, name);
    }
    if host.is_empty() || !value.contains(host) {
        name.to_owned()
    } else {
        replace_host(value, host, name)
    }
}

/// A list or an address with another host. A longer name that contains the host stays.
pub fn replace_host(text: &str, host: &str, name: &str) -> String {
    let mut replaced = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(host) {
        replaced.push_str(before);
        let of_name = |char: char| char.is_ascii_alphanumeric() || matches!(char, '-' | '_' | '.');
        let whole = !replaced.ends_with(of_name) && !after.starts_with(of_name);
        replaced.push_str(if whole { name } else { host });
        rest = after;
    }
    replaced.push_str(rest);
    replaced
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
}
