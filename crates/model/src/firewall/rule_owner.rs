//! Which tool owns a rule, and so with which command it is changed.

use crate::remedy::shell_quote;
use swarm_facts::Host;
use swarm_facts::firewall::{Family, Location, Rule, Ruleset, Table, conditions};
use swarm_facts::host::Firewalld;

/// The tool that a rule belongs to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RuleOwner {
    Firewalld {
        /// The zone, if the name of the chain contains it.
        zone: Option<String>,
        /// Panic mode (`--panic-on`): all packets are dropped.
        panic: bool,
    },
    Ufw,
    /// tailscaled, which writes its rules again whenever it starts.
    Tailscale,
    /// A program that bans addresses for a time. A rule that is deleted behind its back comes back with the next ban.
    Ban(BanProgram),
    Iptables {
        /// Whether the program is `ip6tables`.
        v6: bool,
        /// The legacy backend.
        legacy: bool,
    },
    /// nft, or a program that uses nftables directly.
    Nft,
}

/// A program that bans addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BanProgram {
    /// fail2ban, with a chain per jail.
    Fail2ban,
    /// The firewall bouncer of CrowdSec.
    CrowdSec,
}

impl BanProgram {
    /// The program by the names that it gives to its chains and tables.
    fn find(location: &Location<'_>) -> Option<Self> {
        let table = location.table.name.as_str();
        let chain = location.chain.name.as_str();
        let starts = |words: &[&str]| words.iter().any(|word| chain.starts_with(word));
        if table == "f2b-table" || starts(&["f2b-", "fail2ban-"]) {
            return Some(Self::Fail2ban);
        }
        (table.starts_with("crowdsec") || starts(&["CROWDSEC", "crowdsec"]))
            .then_some(Self::CrowdSec)
    }
}

impl RuleOwner {
    /// The tool that has to change the rule or policy at this location of a host.
    pub fn on(host: &Host, location: &Location<'_>) -> Self {
        let owner = Self::of(location);
        // firewalld can write its rules through iptables too, so only an iptables rule needs a closer look.
        if !matches!(owner, Self::Iptables { .. }) {
            return owner;
        }

        let firewalld_owner = match host.firewalld.peek() {
            Some(firewalld) => Self::claimed_by(firewalld, location),
            None => Self::looks_like_firewalld(location),
        };
        firewalld_owner.unwrap_or(owner)
    }

    /// A running firewalld owns the chains that it has named after its zones, and the last rule, which rejects the rest.
    fn claimed_by(firewalld: &Firewalld, location: &Location<'_>) -> Option<Self> {
        // For example, `IN_public` and `IN_public_allow` are both named after the zone `public`.
        let is_named_after =
            |chain: &str, zone: &str| format!("{chain}_").contains(&format!("_{zone}_"));
        let zone = location.path.iter().find_map(|chain| {
            let named = firewalld
                .zones
                .iter()
                .filter(|zone| is_named_after(chain, zone));
            // If the zones `dmz` and `dmz_web` both match, the longer name is the right one.
            named.max_by_key(|zone| zone.len())
        });

        let has_zone_chains = location.table.chains.iter().any(|chain| {
            firewalld
                .zones
                .iter()
                .any(|zone| is_named_after(&chain.name, zone))
        });
        let is_final_catch_all = location.rule.is_some_and(|(number, rule)| {
            let (matches, _) = conditions(location.table, rule);
            let is_in_base_chain = location.path.len() == 1;
            is_in_base_chain && number == location.chain.rules.len() && matches.is_empty()
        });

        (zone.is_some() || (has_zone_chains && is_final_catch_all)).then(|| Self::Firewalld {
            zone: zone.cloned(),
            panic: false,
        })
    }

    /// Guesses from the chain names, because bundles of older versions did not record firewalld's zones.
    fn looks_like_firewalld(location: &Location<'_>) -> Option<Self> {
        let is_dispatcher = |chain: &&str| ["INPUT_ZONES", "INPUT_dispatch"].contains(chain);
        location
            .path
            .iter()
            .any(is_dispatcher)
            .then(|| Self::Firewalld {
                zone: find_zone(&location.path, "IN_"),
                panic: false,
            })
    }

    /// The owner as far as the rule itself shows it. That decides its syntax.
    pub fn of(location: &Location<'_>) -> Self {
        let table = location.table;
        if let Some(program) = BanProgram::find(location) {
            return Self::Ban(program);
        }
        if !table.legacy && table.name.starts_with("firewalld") {
            // The zones are in the table `firewalld`. Panic mode adds a second table with a longer name.
            let is_panic_table = table.name != "firewalld";
            return Self::Firewalld {
                zone: find_zone(&location.path, "filter_IN_"),
                panic: is_panic_table,
            };
        }

        // iptables-nft keeps its rules in nftables, under its usual names: a table such as `filter` and a chain such as `INPUT`.
        let is_ip = matches!(table.family, Family::Ip | Family::Ip6);
        let has_iptables_name =
            ["filter", "nat", "mangle", "raw", "security"].contains(&table.name.as_str());
        let has_builtin_chain = location
            .path
            .first()
            .is_some_and(|chain| chain.bytes().all(|byte| byte.is_ascii_uppercase()));
        let is_iptables = table.legacy || (is_ip && has_iptables_name && has_builtin_chain);
        if !is_iptables {
            return Self::Nft;
        }

        // A rule that was added beside ufw's chains does not belong to ufw, but the policy after them does.
        let chain = &location.chain.name;
        let is_ufw_rule = chain.starts_with("ufw-") || chain.starts_with("ufw6-");
        let is_ufw_policy =
            location.rule.is_none() && location.path.iter().any(|chain| chain.starts_with("ufw"));
        if is_ufw_rule || is_ufw_policy {
            return Self::Ufw;
        }
        if ["ts-input", "ts-forward"].contains(&location.chain.name.as_str()) {
            return Self::Tailscale;
        }
        Self::Iptables {
            v6: table.family == Family::Ip6,
            legacy: table.legacy,
        }
    }

    /// Whether firewalld has rules here.
    pub fn runs_firewalld(ruleset: &Ruleset) -> bool {
        ruleset
            .tables
            .iter()
            .any(|table| !table.legacy && table.name.starts_with("firewalld"))
    }

    /// The iptables program that changes these rules. The `-legacy` suffix is needed only if both backends have rules.
    pub fn program(&self, ruleset: &Ruleset) -> &'static str {
        let has_nft_tables = ruleset.tables.iter().any(|table| !table.legacy);
        match self {
            Self::Iptables {
                v6: false,
                legacy: true,
            } if has_nft_tables => "iptables-legacy",
            Self::Iptables {
                v6: true,
                legacy: true,
            } if has_nft_tables => "ip6tables-legacy",
            Self::Iptables { v6: true, .. } => "ip6tables",
            _ => "iptables",
        }
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::Firewalld { .. } => "firewalld",
            Self::Ufw => "ufw",
            Self::Tailscale => "tailscaled",
            Self::Ban(BanProgram::Fail2ban) => "fail2ban",
            Self::Ban(BanProgram::CrowdSec) => "CrowdSec",
            Self::Iptables {
                v6: false,
                legacy: false,
            } => "iptables",
            Self::Iptables {
                v6: true,
                legacy: false,
            } => "ip6tables",
            Self::Iptables {
                v6: false,
                legacy: true,
            } => "iptables-legacy",
            Self::Iptables {
                v6: true,
                legacy: true,
            } => "ip6tables-legacy",
            Self::Nft => "nftables",
        }
    }
}

/// The rule or policy at a location, in the syntax of its tool.
pub fn render_rule(location: &Location<'_>) -> String {
    let table = location.table;
    let chain = location.chain;
    let uses_iptables_syntax = match RuleOwner::of(location) {
        RuleOwner::Nft | RuleOwner::Firewalld { .. } => false,
        // A ban program that uses nftables directly has its own table, such as `f2b-table`.
        RuleOwner::Ban(_) => table.legacy || table.name == "filter",
        _ => true,
    };
    match location.rule {
        None if uses_iptables_syntax => format!("-P {} DROP", chain.name),
        None => format!(
            "{} {} {}: policy drop",
            table.family, table.name, chain.name
        ),
        Some((number, rule)) => match rule.as_iptables(table) {
            Some(written) if uses_iptables_syntax => {
                format!("-A {} {written} (rule {number})", chain.name)
            }
            _ => {
                let written = rule.as_nft(table);
                format!(
                    "{} {} {}: {written} # handle {}",
                    table.family, table.name, chain.name, rule.handle
                )
            }
        },
    }
}

/// The command that deletes the rule at a location, or makes its policy accept.
pub fn removal_command(location: &Location<'_>, ruleset: &Ruleset) -> String {
    let table = shell_quote(&location.table.name);
    let chain = shell_quote(&location.chain.name);
    let owner = RuleOwner::of(location);
    let family = location.table.family;
    let is_iptables = matches!(owner, RuleOwner::Iptables { .. });
    match (is_iptables, location.rule) {
        (true, Some((number, _))) => {
            format!("{} -t {table} -D {chain} {number}", owner.program(ruleset))
        }
        (true, None) => format!("{} -t {table} -P {chain} ACCEPT", owner.program(ruleset)),
        (false, Some((_, rule))) => {
            format!(
                "nft delete rule {family} {table} {chain} handle {}",
                rule.handle
            )
        }
        (false, None) => format!("nft chain {family} {table} {chain} '{{ policy accept; }}'"),
    }
}

/// Finds the first chain on the path that is named after a zone, such as `filter_IN_public`, and returns that zone.
fn find_zone(path: &[&str], prefix: &str) -> Option<String> {
    let mut zones = path.iter().filter_map(|chain| chain.strip_prefix(prefix));
    // The chains of firewalld's policies have the same prefix.
    let zone = zones.find(|zone| !zone.starts_with("policy_"))?;
    // Since firewalld 2, the input of a zone goes through a chain such as `filter_IN_public_to_HOST`.
    Some(zone.strip_suffix("_to_HOST").unwrap_or(zone).to_owned())
}

/// Whether a rule drops or rejects the packets that it matches.
pub fn drops_or_rejects(table: &Table, rule: &Rule) -> bool {
    let (_, actions) = conditions(table, rule);
    actions
        .iter()
        .any(|action| action == "drop" || action.starts_with("reject"))
}
