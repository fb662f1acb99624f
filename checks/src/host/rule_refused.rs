use super::kernel_log::contains;
use super::packages::missing_module_steps;
use std::collections::BTreeMap;
use swarm_catalogue::{ErrorClass, first_sign, has_error};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Program};
use swarm_facts::{Host, SignedDuration};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Step, freshness,
};

check! {
    /// iptables refuses a rule that dockerd adds for a service.
    ///
    /// ## Why it matters
    /// dockerd adds rules for each published port, for each VIP, and for the embedded DNS server of each container. When iptables
    /// refuses one, the task runs and counts as healthy, and the port, the VIP or the names do not work on this node.
    ///
    /// ## How to fix it
    /// Fix the error that iptables reports. If a chain is missing, restart the engine. If an extension is missing, install
    /// the remaining kernel modules, or reboot if the kernel was updated. Then replace the tasks.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the service was removed at the same moment. Lines before the last start of the
    /// engine, and lines older than an hour, do not count.
    ///
    /// Source: moby `libnetwork/service_linux.go`, `libnetwork/resolver_unix.go`; moby#33287, vmware/photon#558.
    "host/rule-refused": Error, "iptables refuses a firewall rule of dockerd";
    healthy "iptables accepts the firewall rules of dockerd";
    needs EngineLog, Firewall, OsRelease;
    shows Rules;
    it measures;
    for each Host: run
}

/// How long a line counts. dockerd does not try again until the service changes.
const MAX_LINE_AGE: SignedDuration = freshness::EVENT;

/// What does not work without the rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    /// A published port, by its number.
    Port(String),
    /// The VIPs of a network, in containers.
    Vip,
    /// The published ports of tasks on this node.
    Redirect,
    /// Names, in containers.
    Names,
}

/// A rule that was refused.
struct Refused {
    effect: Effect,
    reason: ErrorClass,
    iptables_error: String,
    /// The kernel module of the target of the rule.
    module: Option<&'static str>,
}

impl Refused {
    fn find(line: &Line) -> Option<Self> {
        // Only lines that quote a rule with its target (`-j`) count.
        if !contains(line, "-j ") {
            return None;
        }
        let text = line.text();
        // `RuleElsewhere` covers failed deletions, and the rules for IPVS and IPsec, which have their own checks.
        if line.program != Program::Engine || has_error(ErrorClass::RuleElsewhere, &text) {
            return None;
        }

        let purposes = [
            ErrorClass::RuleForNames,
            ErrorClass::RuleForPort,
            ErrorClass::RuleForVip,
            ErrorClass::RuleForTask,
        ];
        let effect = match first_sign(&purposes, &text)? {
            (ErrorClass::RuleForNames, _) => Effect::Names,
            (ErrorClass::RuleForPort, rule) => Effect::Port(rule.value("port")?.to_owned()),
            (ErrorClass::RuleForVip, _) => Effect::Vip,
            // Only `RuleForTask` is left.
            _ => Effect::Redirect,
        };

        let reasons = [
            ErrorClass::NoChain,
            ErrorClass::NoExtension,
            ErrorClass::IptablesLocked,
            ErrorClass::IptablesDenied,
        ];
        let (reason, found) = first_sign(&reasons, &text)?;

        let module = match option_value(&text, "-j")? {
            "DNAT" | "SNAT" => Some("xt_nat"),
            "MARK" => Some("xt_mark"),
            "REDIRECT" => Some("xt_REDIRECT"),
            _ => None,
        };
        Some(Self {
            effect,
            reason,
            iptables_error: found.cause(),
            module,
        })
    }
}

/// The word after an option of the rule, without the punctuation of the log line around it: `MARK` for `-j MARK]:`.
fn option_value<'a>(text: &'a str, option: &str) -> Option<&'a str> {
    let mut words = text
        .split_ascii_whitespace()
        .skip_while(|word| *word != option);
    words
        .nth(1)
        .map(|word| word.trim_end_matches([']', ',', ':']))
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    // `host/ingress-rules-missing` judges the published ports from the present rules. The log counts only in a run without those.
    let rules = host.firewall.if_collected();

    let mut found: BTreeMap<Effect, (Refused, &Line)> = BTreeMap::new();
    for line in since_start(log)
        .iter()
        .filter(|line| line.age(now) <= MAX_LINE_AGE.as_secs())
    {
        let Some(refused) = Refused::find(line) else {
            continue;
        };
        if !matches!(refused.effect, Effect::Port(_)) || rules.clone()?.is_none() {
            found.insert(refused.effect.clone(), (refused, line));
        }
    }
    let Some((first, _)) = found.values().next() else {
        return Ok(());
    };

    let effects: Vec<String> = found.keys().map(describe).collect();
    let summary = headline!(
        "{} because iptables on {} refuses dockerd's rules ({})",
        effects.join(" and "),
        host.name,
        first.iptables_error
    );
    let lines = found.values().map(|(_, line)| Evidence::log(log, line));
    let Some(finding) = out.report_all(host, summary, lines) else {
        return Ok(());
    };
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy(host, first));
    Ok(())
}

fn describe(effect: &Effect) -> String {
    match effect {
        Effect::Port(port) => format!("published port {port} does not answer on this node"),
        Effect::Vip => "service VIPs do not answer in containers on this node".to_owned(),
        Effect::Redirect => "published ports do not reach the tasks of this node".to_owned(),
        Effect::Names => "service names do not resolve in containers on this node".to_owned(),
    }
}

fn remedy(host: &Host, refused: &Refused) -> Remedy {
    let is_rule_in_container = !matches!(refused.effect, Effect::Port(_));
    match (refused.reason, refused.module) {
        // The namespace of a container has no chains of its own that could be missing, so "No chain/target/match"
        // means that the module of the target is missing.
        (ErrorClass::NoExtension | ErrorClass::NoChain, Some(module)) if is_rule_in_container => {
            remedy!("host/load-module-and-restart", host, module)
                .then(missing_module_steps(host, module))
                .then([Step::restart_engine(host)])
        }
        (ErrorClass::NoExtension, _) => remedy!("host/install-iptables-extension", host),
        (ErrorClass::NoChain, _) => remedy!("host/create-chains", host),
        (ErrorClass::IptablesLocked, _) => remedy!("host/release-iptables-lock", host),
        // Only `IptablesDenied` is left.
        _ => remedy!("host/allow-firewall-changes", host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::parse::log::{Reading, read};

    /// Parses a message of the engine, and returns the effect and the reason of the refusal.
    fn refusal_in(message: &str) -> Option<(Effect, ErrorClass)> {
        let written = "2026-11-22T22:00:00Z".parse().unwrap();
        let text = format!("time=\"2026-11-22T21:00:00Z\" level=error msg={message:?}\n");
        let log = read(
            "docker.log",
            &text,
            &Reading {
                written,
                offset_seconds: 0,
                since: None,
            },
        );
        let refused = Refused::find(log.lines.first()?)?;
        Some((refused.effect, refused.reason))
    }

    #[test]
    fn reads_the_lines_of_old_and_new_engines() {
        let port = "Failed to add ingress: setting up rule failed, [-t nat -I DOCKER-INGRESS -p tcp --dport 8080 -j DNAT \
                    --to-destination 172.18.0.2:8080]:  (iptables failed: iptables --wait -t nat -I DOCKER-INGRESS -p tcp --dport \
                    8080 -j DNAT --to-destination 172.18.0.2:8080: iptables: No chain/target/match by that name.\n (exit status 1))";
        assert_eq!(
            refusal_in(port),
            Some((Effect::Port("8080".into()), ErrorClass::NoChain))
        );
        let mark = "set up rule failed, [-t mangle -A OUTPUT -d 10.0.1.2/32 -j MARK --set-mark 259]:  (iptables failed: iptables \
                    --wait -t mangle -A OUTPUT -d 10.0.1.2/32 -j MARK --set-mark 259: iptables v1.8.4 (legacy): unknown option \
                    \"--set-mark\"\n (exit status 2))";
        assert_eq!(
            refusal_in(mark),
            Some((Effect::Vip, ErrorClass::NoExtension))
        );
        let resolver = "Resolver Start failed for container 805e6cdd9e3d, \"setting up DNAT/SNAT rules failed: (iptables failed: \
                        iptables --wait -t nat -I DOCKER_OUTPUT -d 127.0.0.11 -p udp --dport 53 -j DNAT --to-destination \
                        127.0.0.11:37001: iptables: No chain/target/match by that name.\\n (exit status 1))\"";
        assert_eq!(
            refusal_in(resolver),
            Some((Effect::Names, ErrorClass::NoChain))
        );
    }

    #[test]
    fn leaves_other_lines_to_other_checks() {
        let ipvs = "Failed to add firewall mark rule in sbox ingress (ingress): setting up rule failed, [-t nat -A POSTROUTING -m ipvs \
                    --ipvs -d 10.0.0.0/24 -j SNAT --to-source 10.0.0.3]:  (iptables failed: Warning: Extension ipvs revision 0 not \
                    supported, missing kernel module?\n (exit status 4))";
        assert_eq!(refusal_in(ipvs), None);
        assert_eq!(
            refusal_in(
                "set up rule failed, [-t mangle -D OUTPUT -d 10.0.1.2/32 -j MARK --set-mark 259]: (exit status 1)"
            ),
            None
        );
        assert_eq!(
            refusal_in(
                "Failed to add firewall mark rule in sbox ingress (ingress): reexec failed: exit status 8"
            ),
            None
        );
    }
}
