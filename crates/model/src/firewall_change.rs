//! Changes to firewall rules, as commands of firewalld, ufw, iptables or nft.

use crate::remedy::shell_quote;

/// One change of firewall rules. Each is one program with its arguments, run without a shell.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum FirewallChange {
    /// Open a port to everyone in firewalld. No built-in remedy does that.
    FirewalldPort {
        /// `None` is the default zone.
        zone: Option<String>,
        /// The port, such as `7946/udp`.
        port: String,
        /// Permanent configuration (`--permanent`) instead of runtime.
        permanent: bool,
    },
    /// Remove a rejecting or dropping rich rule from firewalld.
    FirewalldRichRule {
        /// `None` is the default zone.
        zone: Option<String>,
        rule: String,
        /// Permanent configuration (`--permanent`) instead of runtime.
        permanent: bool,
    },
    /// Add a rich rule to firewalld that accepts packets from a source.
    FirewalldAccept {
        /// `None` is the default zone.
        zone: Option<String>,
        rule: String,
        /// Permanent configuration (`--permanent`) instead of runtime.
        permanent: bool,
    },
    /// Allow packets from or to an address in ufw.
    UfwAllowFrom {
        /// The arguments that select the packets, beginning with `from` or `out`.
        packets: Vec<String>,
        /// Insert it before all other rules.
        first: bool,
    },
    /// Add an interface to a zone of firewalld.
    FirewalldInterface {
        zone: String,
        interface: String,
        /// Permanent configuration (`--permanent`) instead of runtime.
        permanent: bool,
    },
    /// Allow forwarding from an interface in ufw (`ufw route allow in on`).
    UfwRoute { interface: String },
    /// Allow forwarding to a port in ufw.
    UfwRoutePort {
        /// The port, such as `80/tcp`.
        port: String,
    },
    /// Allow a port in ufw.
    UfwAllow {
        /// The port, such as `7946/udp`.
        port: String,
        /// Outgoing instead of incoming.
        out: bool,
        /// Insert it before all other rules.
        first: bool,
    },
    /// Delete a rule of ufw that denies a port.
    UfwDelete {
        /// Its action, such as `deny`.
        verb: String,
        /// The port, such as `7946/udp`.
        port: String,
        /// Outgoing instead of incoming.
        out: bool,
    },
    /// Delete a rule of iptables.
    IptablesDelete {
        /// Such as `iptables` or `ip6tables-nft`.
        program: String,
        table: String,
        chain: String,
        /// The rule as arguments of the command.
        rule: Vec<String>,
        /// Its position in the chain, from 1.
        number: usize,
    },
    /// Insert a rule of iptables at the start of a chain.
    IptablesInsert {
        /// Such as `iptables` or `ip6tables-nft`.
        program: String,
        table: String,
        chain: String,
        /// The rule as arguments of the command.
        rule: Vec<String>,
    },
    /// Write one of dockerd's own rules into the nat table again.
    EngineNat {
        /// Such as `iptables` or `iptables-legacy`.
        program: String,
        chain: String,
        /// The rule as arguments of the command.
        rule: Vec<String>,
        /// Insert it before all other rules.
        first: bool,
    },
    /// Delete a rule of nft.
    NftDelete {
        /// Family, table and chain.
        chain: [String; 3],
        handle: u64,
    },
    /// Insert a rule of nft.
    NftInsert {
        /// Family, table and chain.
        chain: [String; 3],
        /// Insert it before the rule with this handle; `None` is the start of the chain.
        before: Option<u64>,
        /// The rule as arguments of the command.
        rule: Vec<String>,
    },
}

/// What a change of the firewall is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirewallPurpose {
    /// It accepts the swarm's own traffic.
    SwarmPort,
    /// It is a rule that dockerd has written, and lost.
    EngineNat,
    /// It accepts forwarded packets.
    ContainerTraffic,
    /// It opens a port to everyone.
    Clients,
    /// It deletes a rule that somebody has written.
    Removal,
}

impl FirewallChange {
    #[doc(hidden)]
    pub fn purpose(&self) -> FirewallPurpose {
        // Only the rules for containers name an interface, or stand in a chain of forwarded packets.
        let names_interface = |rule: &[String]| {
            let mut words = rule.iter().map(String::as_str);
            words.any(|word| matches!(word, "-i" | "-o" | "iifname" | "oifname"))
        };
        match self {
            Self::EngineNat { .. } => FirewallPurpose::EngineNat,
            Self::FirewalldRichRule { .. }
            | Self::UfwDelete { .. }
            | Self::IptablesDelete { .. }
            | Self::NftDelete { .. } => FirewallPurpose::Removal,
            Self::FirewalldPort { .. }
            | Self::UfwRoutePort { .. }
            | Self::UfwAllow { out: false, .. } => FirewallPurpose::Clients,
            Self::FirewalldInterface { .. } | Self::UfwRoute { .. } => {
                FirewallPurpose::ContainerTraffic
            }
            Self::IptablesInsert { chain, .. }
                if matches!(chain.as_str(), "FORWARD" | "DOCKER-USER") =>
            {
                FirewallPurpose::ContainerTraffic
            }
            Self::IptablesInsert { rule, .. } | Self::NftInsert { rule, .. }
                if names_interface(rule) =>
            {
                FirewallPurpose::ContainerTraffic
            }
            Self::FirewalldAccept { .. }
            | Self::UfwAllowFrom { .. }
            | Self::UfwAllow { out: true, .. }
            | Self::IptablesInsert { .. }
            | Self::NftInsert { .. } => FirewallPurpose::SwarmPort,
        }
    }

    /// The program and its arguments.
    pub fn argv(&self) -> Vec<String> {
        self.arguments(Direction::Apply)
    }

    /// The command that reverts the change. Returns `None` for nft, which would need the rule's handle.
    pub fn inverse(&self) -> Option<Vec<String>> {
        match self {
            Self::NftDelete { .. } | Self::NftInsert { .. } => None,
            _ => Some(self.arguments(Direction::Revert)),
        }
    }

    /// The command with its arguments quoted for a shell.
    pub fn command(&self) -> String {
        let words: Vec<String> = self.argv().iter().map(|arg| quote_argument(arg)).collect();
        words.join(" ")
    }

    fn arguments(&self, direction: Direction) -> Vec<String> {
        let revert = direction == Direction::Revert;
        let argv = match self {
            Self::FirewalldPort {
                zone,
                port,
                permanent,
            } => {
                let verb = if revert { "remove" } else { "add" };
                Argv::firewall_cmd(zone.as_deref())
                    .arg(format!("--{verb}-port={port}"))
                    .args_if(*permanent, &["--permanent"])
            }
            Self::FirewalldRichRule {
                zone,
                rule,
                permanent,
            } => {
                let verb = if revert { "add" } else { "remove" };
                Argv::firewall_cmd(zone.as_deref())
                    .args_if(*permanent, &["--permanent"])
                    .arg(format!("--{verb}-rich-rule={rule}"))
            }
            Self::FirewalldAccept {
                zone,
                rule,
                permanent,
            } => {
                let verb = if revert { "remove" } else { "add" };
                Argv::firewall_cmd(zone.as_deref())
                    .args_if(*permanent, &["--permanent"])
                    .arg(format!("--{verb}-rich-rule={rule}"))
            }
            Self::FirewalldInterface {
                zone,
                interface,
                permanent,
            } => {
                let verb = if revert { "remove" } else { "change" };
                Argv::new("firewall-cmd")
                    .args_if(*permanent, &["--permanent"])
                    .arg(format!("--zone={zone}"))
                    .arg(format!("--{verb}-interface={interface}"))
            }

            Self::UfwRoute { interface } => Argv::new("ufw")
                .arg("route")
                .args_if(revert, &["delete"])
                .args(&["allow", "in", "on", interface]),
            Self::UfwRoutePort { port } => Argv::new("ufw")
                .arg("route")
                .args_if(revert, &["delete"])
                .args(&["allow", port]),
            Self::UfwAllow { port, out, first } => Argv::new("ufw")
                .args_if(revert, &["delete"])
                .args_if(*first && !revert, &["insert", "1"])
                .arg("allow")
                .args_if(*out, &["out"])
                .arg(port),
            Self::UfwAllowFrom { packets, first } => Argv::new("ufw")
                .args_if(revert, &["delete"])
                .args_if(*first && !revert, &["prepend"])
                .arg("allow")
                .args(packets),
            Self::UfwDelete { verb, port, out } => Argv::new("ufw")
                .arg(if revert { "prepend" } else { "delete" })
                .arg(verb)
                .args_if(*out, &["out"])
                .arg(port),

            Self::IptablesDelete {
                program,
                table,
                chain,
                rule,
                number,
            } => {
                let iptables = Argv::iptables(program, table);
                if revert {
                    iptables.args(&["-I", chain]).arg(number).args(rule)
                } else {
                    iptables.args(&["-D", chain]).args(rule)
                }
            }
            Self::IptablesInsert {
                program,
                table,
                chain,
                rule,
            } => Argv::iptables(program, table)
                .arg(if revert { "-D" } else { "-I" })
                .arg(chain)
                .args(rule),
            Self::EngineNat {
                program,
                chain,
                rule,
                first,
            } => {
                let verb = match (direction, first) {
                    (Direction::Revert, _) => "-D",
                    (Direction::Apply, true) => "-I",
                    (Direction::Apply, false) => "-A",
                };
                Argv::iptables(program, "nat")
                    .arg(verb)
                    .arg(chain)
                    .args(rule)
            }

            Self::NftDelete { chain, handle } => Argv::new("nft")
                .args(&["delete", "rule"])
                .args(chain)
                .arg("handle")
                .arg(handle),
            Self::NftInsert {
                chain,
                before,
                rule,
            } => {
                let mut nft = Argv::new("nft").args(&["insert", "rule"]).args(chain);
                if let Some(handle) = before {
                    nft = nft.arg("handle").arg(handle);
                }
                nft.args(rule)
            }
        };
        argv.0
    }
}

/// Quotes an argument for a shell. In `--option=value`, only the value is quoted.
fn quote_argument(arg: &str) -> String {
    if !arg.starts_with('-') {
        return shell_quote(arg);
    }

    match arg.split_once('=') {
        Some((flag, value)) => format!("{flag}={}", shell_quote(value)),
        // A plain option such as `--permanent` needs no quotes.
        None if arg.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') => arg.to_owned(),
        None => shell_quote(arg),
    }
}

/// Builds a command line.
struct Argv(Vec<String>);

impl Argv {
    fn new(program: &str) -> Self {
        Self(vec![program.to_owned()])
    }

    fn firewall_cmd(zone: Option<&str>) -> Self {
        let argv = Self::new("firewall-cmd");
        match zone {
            Some(zone) => argv.arg(format!("--zone={zone}")),
            None => argv,
        }
    }

    fn iptables(program: &str, table: &str) -> Self {
        Self::new(program).args_if(table != "filter", &["-t", table])
    }

    fn arg(mut self, arg: impl ToString) -> Self {
        self.0.push(arg.to_string());
        self
    }

    fn args(mut self, args: &[impl ToString]) -> Self {
        self.0.extend(args.iter().map(ToString::to_string));
        self
    }

    fn args_if(self, condition: bool, args: &[&str]) -> Self {
        if condition { self.args(args) } else { self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Apply,
    Revert,
}
