//! One random change to the site. Nothing here knows whether it breaks anything.

use super::super::parts::Random;
use super::stack::{Layout, SERVICES, Stack};
use serde_json::{Value, json};

/// A change, and what a right answer says about it.
pub(super) struct Change {
    pub(super) kind: &'static str,
    pub(super) service: &'static str,
    pub(super) said: String,
    /// An answer names the setting if it has one of these.
    pub(super) words: Vec<String>,
    /// Commands that make and undo it on the node of the service. Without them it is a change of the stack.
    pub(super) commands: Option<(String, String)>,
}

impl Change {
    fn new(kind: &'static str, service: &'static str, said: String, words: &[&str]) -> Self {
        Self {
            kind,
            service,
            said,
            words: words.iter().map(|word| (*word).to_owned()).collect(),
            commands: None,
        }
    }
}

/// Chooses a change, and makes it in the stack if it belongs there.
pub(super) fn choose(stack: &mut Stack, layout: Layout, random: &mut Random) -> Change {
    let api = &mut stack.services["api"];
    match *random.pick(&[0, 0, 1, 1, 2, 3, 4, 5, 6, 7, 7, 7]) {
        0 => entry("variable", &mut api["environment"], random),
        1 if layout.traefik => entry("label", &mut api["deploy"]["labels"], random),
        1 => config_line("front", stack, random),
        2 => config_line(random.pick::<&str>(&["api", "cache"]), stack, random),
        3 => {
            let secret = *random.pick(&["site-2.crt", "site-3.crt", "site-4.crt"]);
            stack.services["front"]["secrets"][0]["source"] = json!(secret);
            Change::new("certificate", "front", secret.to_owned(), &["certificate"])
        }
        4 => limit(api, random),
        5 => mount(api, random),
        6 => on_node(&PROCESSES, random),
        _ => on_node(&PATHS, random),
    }
}

/// The text with another number, or with a typing error in a word.
fn mistyped(text: &str, random: &mut Random) -> String {
    let words: Vec<&str> =
        text.split(|char: char| !char.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let word = *random.pick(&words);
    let wrong = match word.parse::<u64>() {
        Ok(number) => random.pick(&[number + 1, number + 80, (number / 100).max(1)]).to_string(),
        Err(_) => random.pick(&[format!("{word}s"), word[..word.len() - 1].to_owned()]).clone(),
    };
    text.replacen(word, &wrong, 1)
}

/// Removes a variable or a label, or mistypes its name or its value.
fn entry(kind: &'static str, entries: &mut Value, random: &mut Random) -> Change {
    let names: Vec<String> =
        entries.as_object().into_iter().flatten().map(|(name, _)| name.clone()).collect();
    let name = random.pick(&names);
    let value = entries.as_object_mut().and_then(|entries| entries.remove(name)).unwrap_or_default();
    let value = value.as_str().unwrap_or_default();
    let (new_name, new_value) = match random.pick(&[0, 1, 2, 2]) {
        0 => return Change::new(kind, "api", format!("{name} is removed"), &[name]),
        1 => (mistyped(name, random), value.to_owned()),
        _ => (name.clone(), mistyped(value, random)),
    };
    entries[&new_name] = json!(new_value);
    Change::new(kind, "api", format!("{name}={value} becomes {new_name}={new_value}"), &[name, &new_name])
}

/// Removes a line with one setting, or mistypes its value.
fn config_line(service: &'static str, stack: &mut Stack, random: &mut Random) -> Change {
    let (_, text) = stack.configs.entry(service).or_default();
    let lines = text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.contains('}'));
    let settings: Vec<_> = lines
        .filter_map(|(line, number)| Some((line.split_once(' ')?, number)))
        .filter(|((_, value), _)| *value != "{")
        .collect();
    let ((key, value), number) = *random.pick(&settings);
    let old = format!("{key} {value}");
    let is_removed = *random.pick(&[true, false, false]) && !value.ends_with('{');
    let new = if is_removed { String::new() } else { format!("{key} {}", mistyped(value, random)) };
    let words = [key.trim_matches(['"', ':']), &format!("line {number}")];
    let change = Change::new("config", service, format!("`{old}` becomes `{new}`"), &words);
    *text = text.replacen(&old, &new, 1);
    change
}

fn limit(service: &mut Value, random: &mut Random) -> Change {
    let limits = &mut service["deploy"]["resources"];
    *limits = json!({"limits": {}});
    let (place, value, words): (_, _, &[&str]) = match random.pick(&[0, 1, 2, 3, 4]) {
        0 => (&mut limits["limits"]["cpus"], json!("0.01"), &["CPU"]),
        1 => (&mut limits["limits"]["memory"], json!(random.pick(&["48M", "64M"])), &["memory"]),
        2 => (&mut limits["limits"]["pids"], json!(random.pick(&[1, 2])), &["pids", "processes"]),
        3 => (&mut service["ulimits"]["nofile"], json!(random.pick(&[7, 9])), &["nofile", "open files"]),
        _ => {
            let mut mounts = service["volumes"].as_array().cloned().unwrap_or_default();
            mounts.push(json!({"type": "tmpfs", "target": "/dev/shm", "tmpfs": {"size": 65536}}));
            (&mut service["volumes"], json!(mounts), &["/dev/shm"])
        }
    };
    let change = Change::new("limit", "api", format!("{} {value}", words[0]), words);
    *place = value;
    change
}

fn mount(service: &mut Value, random: &mut Random) -> Change {
    let mount = &mut service["volumes"][*random.pick(&[0, 1])];
    let old = mount.as_str().unwrap_or_default().to_owned();
    let (source, target) = old.split_once(':').unwrap_or_default();
    let ways = [
        format!("{old}:ro"),
        format!("{source}:{}", mistyped(target, random)),
        format!("/srv/site/empty:{target}"),
    ];
    *mount = json!(random.pick(&ways));
    Change::new("mount", "api", format!("{old} becomes {mount}"), &[target])
}

/// A kind, the commands that make and undo it, and the words for its setting. [`TASK`] defines the variables.
type Way = (&'static str, &'static str, &'static str, &'static [&'static str]);

const PROCESSES: [Way; 3] = [
    ("process", "kill -STOP $pid", "kill -CONT $pid", &["stopped"]),
    ("process", "kill -STOP $last", "kill -CONT $all", &["stopped"]),
    ("process", "docker pause $id", "docker unpause $id", &["paused"]),
];

/// Those that name `$outer` or port 443 are on the way of clients, so they are made at the proxy.
const PATHS: [Way; 11] = [
    (
        "route",
        "$task ip route add blackhole ${addr%.*}.0/25",
        "$task ip route del ${addr%.*}.0/25",
        &["route"],
    ),
    ("route", "$task ip rule add pref 9 to ${addr%.*}.0/24 prohibit", "$task ip rule del pref 9", &["rule"]),
    ("route", "ip route add unreachable $outer_addr", "ip route del $outer_addr", &["route"]),
    ("route", "ip rule add pref 9 from $outer_addr blackhole", "ip rule del pref 9", &["rule"]),
    (
        "NAT",
        "iptables -t nat -I PREROUTING -p tcp --dport 443 -j REDIRECT --to 8443",
        "iptables -t nat -D PREROUTING -p tcp --dport 443 -j REDIRECT --to 8443",
        &["PREROUTING"],
    ),
    (
        "NAT",
        "iptables -t nat -I DOCKER -p tcp --dport 443 -j DNAT --to 172.18.0.99",
        "iptables -t nat -D DOCKER -p tcp --dport 443 -j DNAT --to 172.18.0.99",
        &["nat"],
    ),
    (
        "NAT",
        "$task iptables -t nat -I PREROUTING -p tcp -j DNAT --to 198.51.100.9",
        "$task iptables -t nat -F PREROUTING",
        &["PREROUTING"],
    ),
    ("MTU", "$overlay ip link set $port mtu 1000", "$overlay ip link set $port mtu 1450", &["MTU"]),
    ("MTU", "ip link set $outer mtu 600", "ip link set $outer mtu 1500", &["MTU"]),
    (
        "bridge port",
        "$overlay bridge link set dev $port state 0",
        "$overlay bridge link set dev $port state 3",
        &["state"],
    ),
    ("bridge port", "bridge link set dev $outer state 0", "bridge link set dev $outer state 3", &["state"]),
];

/// Finds the processes, namespaces and interfaces of the task of the service `$1`.
pub(super) const TASK: &str = r#"
id=$(docker ps -q -f name=shop_$1 | head -n 1); pid=$(docker inspect -f '{{.State.Pid}}' $id)
all="$pid $(ps -o pid=,etimes= --ppid $pid | awk '$2 > 3 {print $1}' | xargs)"; last=$(echo $all | awk '{print $NF}')
task="nsenter -t $pid -n"
overlay="nsenter --net=$(ls /run/docker/netns/*-$(docker network ls -q -f name=shop_default | cut -c1-9)*)"
address() { $task ip -o -4 addr show to $1 | awk '{sub("/.*", "", $4); print $'$2'}'; }
peer() { $2 ip -o link | sed -n "s/^$($task ip -o link show $(address $1 2) | sed 's/.*@if\([0-9]*\):.*/\1/'): \([^@]*\)@.*/\1/p"; }
subnet=$(docker network inspect -f '{{range .IPAM.Config}}{{.Subnet}}{{end}}' shop_default)
addr=$(address $subnet 4); port=$(peer $subnet "$overlay")
outer_addr=$(address 172.16.0.0/12 4); outer=$(peer 172.16.0.0/12 "")
"#;

fn on_node(ways: &[Way], random: &mut Random) -> Change {
    let (kind, make, undo, words) = *random.pick(ways);
    let service =
        if make.contains("$outer") || make.contains("443") { "front" } else { *random.pick(&SERVICES) };
    Change {
        commands: Some((make.to_owned(), undo.to_owned())),
        ..Change::new(kind, service, make.to_owned(), words)
    }
}
