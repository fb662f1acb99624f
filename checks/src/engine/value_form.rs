//! What dockerd requires of a value in daemon.json, beyond the type of the option.

use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The form of a value and of the values inside it.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Shape {
    Scalar(Form),
    /// The shape of each item.
    List([Box<Shape>; 1]),
    /// The shapes of the known fields, and under `*` that of all others. Go matches their names without case.
    Fields(BTreeMap<String, Shape>),
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Form {
    Switch,
    Number,
    /// A number that is not negative.
    Count,
    Port,
    Text,
    Address,
    Subnet,
    Ipv6Subnet,
    Domain,
    /// Where the API listens.
    Listener,
    Mirror,
    Size,
    ExecOption,
    Assignment,
    /// A firewall mark, with or without a mask.
    Mark,
    AbsolutePath,
    /// No value fits, because the field does not exist.
    Absent,
}

/// A value that dockerd refuses.
pub(super) struct Misfit<'a> {
    /// The way to it from the option, as the end of a JSON pointer.
    pub(super) pointer: String,
    pub(super) value: &'a Value,
    pub(super) wanted: &'static str,
    /// The value that was meant, if only its quotes are wrong.
    pub(super) corrected: Option<Value>,
}

impl Shape {
    /// The first value that does not fit. `null` fits everywhere.
    pub(super) fn find_misfit<'a>(&self, value: &'a Value) -> Option<Misfit<'a>> {
        let here = |wanted, corrected| {
            Some(Misfit {
                pointer: String::new(),
                value,
                wanted,
                corrected,
            })
        };
        let inside = |key: &str, shape: &Self, value: &'a Value| {
            let misfit = shape.find_misfit(value)?;
            Some(Misfit {
                pointer: json_pointer(key) + &misfit.pointer,
                ..misfit
            })
        };
        match (self, value) {
            (_, Value::Null) => None,
            (Self::Scalar(form), _) if form.fits(value) => None,
            (Self::Scalar(form), _) => here(form.wanted(), form.without_quotes(value)),
            (Self::List([shape]), Value::Array(items)) => {
                let mut items = items.iter().enumerate();
                items.find_map(|(index, item)| inside(&index.to_string(), shape, item))
            }
            (Self::List(_), _) => here("a list", None),
            (Self::Fields(shapes), Value::Object(fields)) => {
                fields.iter().find_map(|(key, field)| {
                    let shape = shapes.get(&key.to_ascii_lowercase()).or(shapes.get("*"))?;
                    inside(key, shape, field)
                })
            }
            (Self::Fields(_), _) => here("an object", None),
        }
    }
}

impl Form {
    fn fits(self, value: &Value) -> bool {
        match (self, value.as_str()) {
            (Self::Switch, _) => value.is_boolean(),
            (Self::Number, _) => value.is_i64(),
            (Self::Count, _) => value.is_u64(),
            (Self::Port, _) => value.as_u64().is_some_and(|port| port <= u16::MAX.into()),
            (Self::Absent, _) | (_, None) => false,
            (Self::Mirror, Some(text)) => is_mirror(text),
            // Redaction has hidden a part of it.
            (_, Some(text)) if text.contains("***") => true,
            (Self::Text, Some(_)) => true,
            (Self::Address, Some(text)) => text.is_empty() || is_address(text),
            (Self::Subnet, Some(text)) => text.is_empty() || subnet_address(text).is_some(),
            (Self::Ipv6Subnet, Some(text)) => {
                text.is_empty() || subnet_address(text).is_some_and(|addr| addr.is_ipv6())
            }
            (Self::Domain, Some(text)) => is_domain(text.trim()),
            (Self::Listener, Some(text)) => is_listener(text.trim()),
            (Self::Size, Some(text)) => is_size(text),
            (Self::ExecOption, Some(text)) => text.split_once('=').is_some_and(|(name, value)| {
                name.trim().eq_ignore_ascii_case("native.cgroupdriver") && !value.trim().is_empty()
            }),
            (Self::Assignment, Some(text)) => text.contains('='),
            (Self::Mark, Some(text)) => text.is_empty() || text.splitn(2, '/').all(is_mark),
            (Self::AbsolutePath, Some(text)) => text.is_empty() || text.starts_with('/'),
        }
    }

    fn wanted(self) -> &'static str {
        match self {
            Self::Switch => "true or false without quotes",
            Self::Number => "a whole number without quotes",
            Self::Count => "a whole number from 0 on",
            Self::Port => "a port number",
            Self::Text => "a string",
            Self::Address => "an IP address",
            Self::Subnet => "a subnet such as 172.30.0.0/16",
            Self::Ipv6Subnet => "an IPv6 subnet such as fd00:1::/64",
            Self::Domain => "a domain",
            Self::Listener => {
                "an address such as unix:///var/run/docker.sock or tcp://127.0.0.1:2375"
            }
            Self::Mirror => {
                "a URL that begins with https:// or http://, without a password or a query"
            }
            Self::Size => "a size in quotes, such as \"64M\"",
            Self::ExecOption => "native.cgroupdriver=systemd or native.cgroupdriver=cgroupfs",
            Self::Assignment => "of the form NAME=VALUE",
            Self::Mark => "a firewall mark such as 0x1 or 0x1/0x3",
            Self::AbsolutePath => "an absolute path",
            Self::Absent => "left out",
        }
    }

    fn without_quotes(self, value: &Value) -> Option<Value> {
        let unquoted: Value = serde_json::from_str(value.as_str()?).ok()?;
        (!unquoted.is_string() && self.fits(&unquoted)).then_some(unquoted)
    }
}

/// An IPv6 address may name its interface, as in `fe80::1%eth0`.
fn is_address(text: &str) -> bool {
    let (address, _zone) = text.split_once('%').unwrap_or((text, ""));
    address.parse::<IpAddr>().is_ok()
}

fn subnet_address(text: &str) -> Option<IpAddr> {
    let (addr, prefix) = text.split_once('/')?;
    let addr: IpAddr = addr.parse().ok()?;
    let bits = if addr.is_ipv4() { 32 } else { 128 };
    (prefix.parse::<u8>().ok()? <= bits).then_some(addr)
}

/// A lone dot turns the search off.
fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
        !label.is_empty()
            && label.chars().all(is_letter)
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let mut labels = text.strip_suffix('.').unwrap_or(text).split('.');
    text == "." || (labels.all(is_label) && text.contains(char::is_alphabetic))
}

fn is_listener(text: &str) -> bool {
    let address = match text.split_once("://") {
        Some(("unix" | "fd" | "npipe", _)) => return true,
        Some(("tcp", address)) => address,
        Some(_) => return false,
        None => text,
    };
    let port = address.rsplit_once(':').map(|(_, port)| port);
    let is_port = |port: &str| {
        port.is_empty() || port.ends_with(']') || port.parse::<u32>().is_ok_and(|port| port > 0)
    };
    !address.contains(['/', ' ']) && port.is_none_or(is_port)
}

fn is_mark(text: &str) -> bool {
    match text.strip_prefix("0x").or(text.strip_prefix("0X")) {
        Some(digits) => u32::from_str_radix(digits, 16).is_ok(),
        None => text.parse::<u32>().is_ok(),
    }
}

fn is_mirror(text: &str) -> bool {
    let rest = text
        .strip_prefix("https://")
        .or(text.strip_prefix("http://"));
    rest.is_some_and(|rest| !rest.contains(['@', '?', '#', ' ']))
}

/// A number and a unit, as in `64M`, `1.5 GiB` or `1024`.
fn is_size(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = &text[number.len()..];
    let prefix = unit
        .strip_suffix("ib")
        .or(unit.strip_suffix('b'))
        .unwrap_or(unit);
    number
        .trim_end()
        .parse::<f64>()
        .is_ok_and(|number| number >= 0.0)
        && ["", "k", "m", "g", "t", "p"].contains(&prefix)
}

/// The JSON pointer to a key, with `~` and `/` escaped as RFC 6901 requires.
pub(super) fn json_pointer(key: &str) -> String {
    format!("/{}", key.replace('~', "~0").replace('/', "~1"))
}
