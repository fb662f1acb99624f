//! Changes one value of a site, wherever it is. Many such changes break nothing, and only curl knows which.

use super::typos::mistyped;
use super::{Change, Kind};
use crate::generated::parts::Random;
use crate::generated::site::setup::{PARTS, Setup};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
struct Keys {
    service: Vec<Key>,
    engine: Vec<Key>,
}

#[derive(Deserialize)]
struct Key {
    key: String,
    values: Vec<Value>,
    #[serde(default)]
    words: Vec<String>,
}

/// With another value, `docker stack deploy` refuses the file, or only the bench itself gets slower.
const FIXED: [&str; 7] = [
    "mode",
    "endpoint_mode",
    "networks",
    "secrets",
    "stop_grace_period",
    "update_config",
    "restart_policy",
];

/// It waits for the tasks, so that the restart itself does not count as the fault.
const RESTART_ENGINE: &str =
    "/etc/init.d/docker restart < /dev/null > /dev/null 2>&1 || true; sleep 40";

/// Only for layouts with stack files.
pub(super) fn change(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    if setup.layout().is_platform() {
        return None;
    }
    let keys: Keys = toml::from_str(include_str!("any_value.toml")).ok()?;
    let part = *random.pick(&PARTS);
    match random.pick(&Vec::from_iter(0..10)) {
        0..3 => present_value(setup, random),
        3..6 => Some(new_key(
            &mut setup.services[part],
            part,
            random.pick(&keys.service),
            random,
        )),
        6..8 => config_line(setup.configs.get_mut(part)?, part, random),
        8 => Some(engine_option(part, random.pick(&keys.engine), random)),
        _ => Some(on_node(part, random)),
    }
}

/// The path of each text and number below a value.
fn leaves(value: &Value, path: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(entries) => entries
            .iter()
            .map(|(key, child)| (key.clone(), child))
            .collect(),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(at, child)| (at.to_string(), child))
            .collect(),
        Value::String(_) | Value::Number(_) => return vec![path.to_owned()],
        _ => Vec::new(),
    };
    let free = children
        .into_iter()
        .filter(|(key, _)| !FIXED.contains(&key.as_str()));
    free.flat_map(|(key, child)| leaves(child, &format!("{path}/{key}")))
        .collect()
}

/// The words of `new` that `old` lacks.
fn new_words(old: &str, new: &str) -> Vec<String> {
    let words = |text: &str| {
        Vec::from_iter(
            text.split(|char: char| !char.is_alphanumeric() && !"_-.".contains(char))
                .map(str::to_owned),
        )
    };
    words(new)
        .into_iter()
        .filter(|word| word.len() > 2 && !words(old).contains(word))
        .collect()
}

fn present_value(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let of_part = |part| {
        leaves(&setup.services[part], "")
            .into_iter()
            .map(move |path| (part, path))
    };
    let (part, path) = random
        .pick(&Vec::from_iter(PARTS.into_iter().flat_map(of_part)))
        .clone();
    let value = setup.services[part].pointer_mut(&path)?;
    let old = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    let new = Some(mistyped(&old, random)).filter(|new| *new != old)?;
    *value = if value.is_number() {
        json!(
            new.parse::<u16>()
                .ok()
                .filter(|number| !path.ends_with("replicas") || *number < 5)?
        )
    } else {
        json!(new)
    };
    let key = path.rsplit('/').find(|key| key.parse::<usize>().is_err())?;
    let mut change = Change::new(
        Kind::Application,
        part,
        format!("{path}: {old} becomes {new}"),
        &[key],
    );
    // An error that quotes the value has not named the variable yet.
    if !path.starts_with("/environment") {
        change.words.extend(new_words(&old, &new));
    }
    Some(change)
}

fn new_key(service: &mut Value, part: &'static str, key: &Key, random: &mut Random) -> Change {
    let value = random.pick(&key.values);
    *key.key
        .split('/')
        .fold(service, |parent, name| &mut parent[name]) = value.clone();
    key.change(part, format!("{} becomes {value}", key.key))
}

fn config_line(
    (path, text): &mut (&str, String),
    part: &'static str,
    random: &mut Random,
) -> Option<Change> {
    let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
    let at = *random.pick(&Vec::from_iter(0..lines.len()));
    let old = Some(lines[at].clone()).filter(|line| line.contains(char::is_alphanumeric))?;
    let new = if random.one_in(4) {
        String::new()
    } else {
        mistyped(&old, random)
    };
    let said = format!("`{}` becomes `{}`", old.trim(), new.trim());
    let mut change = Change::new(
        Kind::Application,
        part,
        said,
        &[
            &format!("line {}", at + 1),
            &format!("{path}:{}", at + 1),
            old.trim(),
        ],
    );
    change.words.extend(new_words(&old, &new));
    lines[at] = new;
    *text = lines.join("\n") + "\n";
    Some(change)
}

fn engine_option(part: &'static str, key: &Key, random: &mut Random) -> Change {
    let option = json!({&key.key: random.pick(&key.values)});
    let make = format!("echo '{option}' > /etc/docker/daemon.json; {RESTART_ENGINE}");
    // docker0 would keep the address of `bip`.
    let undo = format!(
        "rm /etc/docker/daemon.json; ip addr flush dev docker0; ip addr add 172.17.0.1/16 dev docker0; {RESTART_ENGINE}"
    );
    Change {
        commands: Some((make, undo)),
        ..key.change(part, format!("daemon.json has {option}"))
    }
}

/// A route, an address or a mount.
fn on_node(part: &'static str, random: &mut Random) -> Change {
    let addr = *random.pick(&["192.0.2.1", "192.0.2.2", "192.0.2.3", "172.18.0.3"]);
    let device = random.pick(&["lo", "eth0", "docker0", "docker_gwbridge"]);
    let folder = *random.pick(&[
        "/srv/site/assets",
        "/var/lib/docker/volumes",
        "/var/lib/docker/tmp",
    ]);
    let restart = "docker kill $id; sleep 5";
    let (make, undo, word) = match random.pick(&[0, 1, 2]) {
        0 => (
            format!("ip route add {addr} dev {device}"),
            format!("ip route del {addr}"),
            "route",
        ),
        1 => (
            format!("ip addr add {addr}/32 dev {device}"),
            format!("ip addr del {addr}/32 dev {device}"),
            addr,
        ),
        _ => (
            format!("mount -t tmpfs -o ro none {folder}; {restart}"),
            format!("umount -l {folder}"),
            folder,
        ),
    };
    Change {
        commands: Some((make.clone(), undo)),
        ..Change::new(Kind::Application, part, make, &[word])
    }
}

impl Key {
    fn change(&self, part: &'static str, said: String) -> Change {
        let mut change = Change::new(
            Kind::Application,
            part,
            said,
            &Vec::from_iter(self.key.rsplit('/').next()),
        );
        change.words.extend(self.words.clone());
        change
    }
}
