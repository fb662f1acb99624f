//! A program that listens at an address which no container has: the VIP of its service, or the address of a node.

use super::Reason;
use regex::Regex;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::LazyLock;
use swarm_facts::app::Program;
use swarm_facts::only;
use swarm_facts::service::Service;
use swarm_model::remedy::shell_line;
use swarm_model::{Change, CheckContext, Remedy, ServiceChange, Target};

/// Parts of the names of variables that say where to listen.
const LISTEN_WORDS: [&str; 2] = ["BIND", "LISTEN"];
/// Those that may say so.
const HOST_WORDS: [&str; 2] = ["ADDR", "HOST"];
/// Those that say where others reach the program.
const OUTSIDE_WORDS: [&str; 4] = ["ADVERTISE", "PUBLIC", "EXTERNAL", "ANNOUNCE"];
const ALL_ADDRESSES: &str = "0.0.0.0";

/// A host after an option that says where to listen, and a host with a port. The words of the command are joined by NUL.
#[expect(clippy::expect_used, reason = "a test reads the patterns")]
static HOSTS_IN_COMMAND: LazyLock<[Regex; 2]> = LazyLock::new(|| {
    [
        r#"(?i)(?:^|[\s\x00])(?:-[bhl]|--?[\w.-]*(?:bind|listen|host|addr)[\w.-]*)[\s\x00=]+['"]?(?:\w+://)?(?<host>[\w.-]+)(?::\d+)?(?:$|[\s\x00'";/])"#,
        r#"(?:^|[\s\x00'"=]|://)(?<host>[\w.-]+)['"]?(?::|,\s*)\d{2,5}\b"#,
    ]
    .map(|pattern| Regex::new(pattern).expect("the pattern is valid"))
});

pub(super) fn explain_failed_bind(service: &Service, ctx: &CheckContext<'_>) -> Option<Reason> {
    let is_foreign = |host: &str| meaning_of(host, service, ctx).is_some();
    let is_for_listening = |name: &str| has_word(name, &LISTEN_WORDS);
    let has_listen_variable = service
        .env
        .iter()
        .any(|(name, value)| is_for_listening(name) && value.parse::<u16>().is_err());
    let may_be_for_listening = |name: &str| !has_listen_variable && has_word(name, &HOST_WORDS);
    let setting = find_variable(service, is_for_listening, &is_foreign)
        .or_else(|| find_in_command(service, &is_foreign))
        .or_else(|| find_variable(service, may_be_for_listening, &is_foreign))?;
    let meaning = meaning_of(&setting.host, service, ctx)?;
    Some(Reason {
        clause: format!("{} {meaning}", setting.shown),
        remedy: setting.remedy(service),
    })
}

/// Swarm publishes the name of a service only after a task has started, so a lookup at startup fails.
pub(super) fn explain_failed_lookup(service: &Service) -> Option<Reason> {
    // A failed lookup does not show that the program was about to listen, so the variable's name must show it.
    let is_own = |host: &str| is_own_name(host, service);
    let is_for_listening = |name: &str| name == "HOST" || has_word(name, &LISTEN_WORDS);
    let setting = find_variable(service, is_for_listening, &is_own)?;
    Some(Reason {
        clause: format!(
            "{} tells it to listen on the name of its own service",
            setting.shown
        ),
        remedy: setting.remedy(service),
    })
}

/// What a host is that the service's tasks cannot bind, as the end of a sentence.
fn meaning_of(host: &str, service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    if is_own_name(host, service) {
        return Some("resolves to the VIP of the service".to_owned());
    }
    let addr: IpAddr = host.parse().ok()?;
    if service.vips.iter().any(|(_, vip)| *vip == addr) {
        return Some("is the VIP of the service".to_owned());
    }
    let node = ctx.node_hidden_from(service, addr)?;
    Some(format!("is the address of the node {node}"))
}

/// Without a VIP, the name of a service resolves to its tasks. So does a name that is also their hostname.
fn is_own_name(host: &str, service: &Service) -> bool {
    !service.vips.is_empty() && service.is_called(host) && !service.has_hostname(host)
}

/// A setting that names a host, with the change to all addresses.
struct Setting {
    host: String,
    /// The setting as the subject of a sentence.
    shown: String,
    /// What to do, as an imperative.
    instruction: String,
    /// `None` if the setting cannot be written back, because it has a secret.
    change: Option<ServiceChange>,
}

impl Setting {
    fn remedy(self, service: &Service) -> Remedy {
        let name = &service.name;
        let update = self.change.map(|change| Change::UpdateService {
            service: name.clone(),
            changes: vec![change],
        });
        let step = step!(
            "service/replace-listen-address",
            Target::AnyManager,
            instruction = self.instruction
        );
        remedy!("service/listen-without-vip", Target::AnyManager, name)
            .then([step.deciding(update)])
    }
}

type HostTest<'a> = &'a dyn Fn(&str) -> bool;

/// A clustered program also advertises the address that it listens on, so it is left to the checks that know the program.
fn is_clustered_program(service: &Service) -> bool {
    Program::of_service(service, &Default::default()).is_some()
}

fn has_word(name: &str, words: &[&str]) -> bool {
    words.iter().any(|word| name.contains(word))
}

/// The variable that has such a name and such a host. `None` if several could be meant.
fn find_variable(
    service: &Service,
    is_named: impl Fn(&str) -> bool,
    is_wanted: HostTest<'_>,
) -> Option<Setting> {
    if is_clustered_program(service) {
        return None;
    }
    let named = service
        .env
        .iter()
        .filter(|(name, _)| is_named(name) && !has_word(name, &OUTSIDE_WORDS));
    only(named.filter_map(|(name, value)| {
        let start = value.find("://").map_or(0, |at| at + "://".len());
        let (scheme, rest) = value.split_at(start);
        let host = rest
            .split([':', '/'])
            .next()
            .filter(|host| is_wanted(host))?;
        let new = format!("{scheme}{}", rest.replacen(host, ALL_ADDRESSES, 1));
        Some(Setting {
            host: host.to_owned(),
            shown: format!("{name}={value}"),
            instruction: format!("set {name}={new}"),
            change: Some(ServiceChange::variable(name, &new)),
        })
    }))
}

fn find_in_command(service: &Service, is_wanted: HostTest<'_>) -> Option<Setting> {
    if is_clustered_program(service) {
        return None;
    }
    let as_arguments: fn(String) -> ServiceChange = ServiceChange::Arguments;
    let parts = [
        (&service.args, as_arguments),
        (&service.command, ServiceChange::Entrypoint),
    ];
    parts.into_iter().find_map(|(words, change)| {
        let mut text = words.join("\0");
        let place = place_of_host(&text, is_wanted)?;
        let host = text[place.clone()].to_owned();
        text.replace_range(place, ALL_ADDRESSES);
        let line = shell_line(&Vec::from_iter(text.split('\0').map(str::to_owned)));
        let has_secret = service.hidden.withheld.mask(&line).contains("***");
        Some(Setting {
            shown: format!("{host} in its command"),
            instruction: format!("write {ALL_ADDRESSES} in place of {host} in its command"),
            change: (!has_secret).then(|| change(line)),
            host,
        })
    })
}

/// Where a command names the host to listen at. `None` if several places could be meant.
fn place_of_host(command: &str, is_wanted: HostTest<'_>) -> Option<Range<usize>> {
    HOSTS_IN_COMMAND.iter().find_map(|pattern| {
        let found = pattern.captures_iter(command);
        let listening = found.filter(|found| !found[0].to_lowercase().contains("advertise"));
        let hosts = listening.filter_map(|found| found.name("host"));
        Some(only(hosts.filter(|host| is_wanted(host.as_str())))?.range())
    })
}

#[cfg(test)]
mod tests {
    use super::place_of_host;

    #[test]
    fn only_the_place_that_says_where_to_listen_is_found() {
        let marked = |command: &str| {
            let mut text = command.to_owned();
            let place = place_of_host(&command.replace('|', "\0"), &|host| host == "app")?;
            text.replace_range(place, "*");
            Some(text)
        };
        for (command, expected) in [
            (
                "python3|-m|http.server|--bind|app|3000",
                "python3|-m|http.server|--bind|*|3000",
            ),
            ("gunicorn|app:app|-b|app:8000", "gunicorn|app:app|-b|*:8000"),
            (
                "sh|-c|cd app; serve --host=app",
                "sh|-c|cd app; serve --host=*",
            ),
            (
                "run|--advertise-addr|app|--addr|tcp://app:80",
                "run|--advertise-addr|app|--addr|tcp://*:80",
            ),
            (
                "python3|-c|listen(('app', 3000))",
                "python3|-c|listen(('*', 3000))",
            ),
        ] {
            assert_eq!(marked(command).as_deref(), Some(expected));
        }
        for command in [
            "python3|app.py",
            "node|/app",
            "cp|app:80|app:81",
            "run|--name|app",
        ] {
            assert_eq!(marked(command), None, "{command}");
        }
    }
}
