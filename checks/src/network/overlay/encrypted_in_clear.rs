use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::firewall::{Expr, Hook, Rule, Ruleset, Xt};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log};
use swarm_facts::overlay::Overlay;
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject};

check! {
    /// The packets of an encrypted overlay leave this node without encryption.
    ///
    /// ## Why it matters
    /// For a network with `--opt encrypted` the engine adds an iptables rule that marks its VXLAN packets, and an IPsec
    /// policy that encrypts marked packets. If the rule cannot be added, the packets are sent in clear. Tasks connect as
    /// usual, and the only sign is one line in the log. Anyone who can capture traffic between the nodes can read the data.
    ///
    /// ## How to fix it
    /// Install the missing iptables match and restart the engine. Engines before 25 need `xt_u32`, which RHEL 8 and 9 ship
    /// in `kernel-modules-extra`; newer engines use `xt_bpf`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the packets between the nodes are encrypted below Docker, for example by WireGuard.
    ///
    /// Source: moby `libnetwork/drivers/overlay/encryption.go` (`programMangle`); moby#43382; CVE-2023-28841.
    "network/encrypted-in-clear": Error, "packets of an encrypted overlay leave without encryption";
    healthy "packets of encrypted overlays leave encrypted";
    needs Overlays, Firewall, EngineLog;
    explains Ipsec;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = host.overlays.get()?;
    // Nothing is known to leave in clear unless packets pass over the overlay.
    let encrypted: Vec<&Overlay> = overlays
        .iter()
        .filter(|overlay| overlay.encrypted && passes_packets(overlay))
        .collect();
    if encrypted.is_empty() {
        return Ok(());
    }

    let firewall = host.firewall.get()?;
    let log = host.log.get();
    let logged_refusal = log
        .as_ref()
        .ok()
        .and_then(|log| Some((*log, find_refused_rule(log)?)));
    if !marks_outgoing_packets(firewall) {
        report(host, overlays, &encrypted, firewall, logged_refusal, out);
    }

    // An unreadable log does not prevent a finding, but the check cannot pass without it.
    log?;
    Ok(())
}

/// Whether another node answers over the overlay.
fn passes_packets(overlay: &Overlay) -> bool {
    overlay
        .data_plane
        .as_ref()
        .is_ok_and(|plane| plane.peers.iter().any(swarm_facts::overlay::Peer::answers))
}

/// Whether a rule for outgoing packets sets a mark. With iptables, the value of the mark is not in the facts.
fn marks_outgoing_packets(firewall: &Ruleset) -> bool {
    let chains = firewall.tables.iter().flat_map(|table| &table.chains);
    // A chain without a hook may be reached by a jump from the output hook, so it counts too.
    let output = chains.filter(|chain| {
        chain
            .base
            .as_ref()
            .is_none_or(|base| base.hook == Hook::Output)
    });

    let sets_mark = |expr: &Expr| matches!(expr, Expr::SetMark { .. });
    output
        .flat_map(|chain| &chain.rules)
        .any(|rule| rule.exprs.iter().any(sets_mark) && !clears_mark(rule))
}

/// From 29.8.2, a second rule takes the mark away from packets that a process has sent. It tests for the mark, or sets it to 0.
fn clears_mark(rule: &Rule) -> bool {
    rule.exprs.iter().any(|expr| match expr {
        Expr::Match { ask, negated } => matches!(ask, Xt::Mark { .. }) && !negated,
        Expr::Constant { data, .. } => data.0.iter().all(|byte| *byte == 0),
        _ => false,
    })
}

/// The last line in which the engine logs that it could not add the rule.
fn find_refused_rule(log: &Log) -> Option<&Line> {
    since_start(log)
        .iter()
        .rfind(|line| has_error(ErrorClass::MarkRefused, &line.message))
}

fn report(
    host: &Host,
    overlays: &Sourced<Vec<Overlay>>,
    encrypted: &[&Overlay],
    firewall: &Sourced<Ruleset>,
    logged_refusal: Option<(&Sourced<Log>, &Line)>,
    out: &mut Findings<'_>,
) {
    let names = joined(encrypted.iter().map(|overlay| &overlay.name));
    let Some(first) = encrypted.first() else {
        return;
    };

    let vnis = joined(
        encrypted
            .iter()
            .filter_map(|overlay| Some(overlay.data_plane.as_ref().ok()?.vni.to_string())),
    );
    let summary = headline!(
        "packets of the encrypted network {names} leave {} without encryption because no firewall rule marks them",
        host.name
    );
    let shown = format!("{names}: encrypted, VNI {vnis}, echo answered");

    let finding = out.report(host, summary, Evidence::value(overlays, shown));
    finding.also_affects(Subject::Network(first.name.clone()));
    finding.with(Evidence::absent(
        firewall,
        "no rule for outgoing packets sets the mark 0xd0c4e3",
    ));

    match logged_refusal {
        Some((log, line)) => {
            let module = if line.message.contains("bpf") {
                "xt_bpf"
            } else {
                "xt_u32"
            };
            finding.with(Evidence::log(log, line)).remedy(remedy!(
                "network/install-iptables-match",
                host,
                module
            ))
        }
        // Without an error in the log, the rule was deleted later, for example by a flush of the table.
        None => finding
            .confidence(Confidence::Medium)
            .remedy(remedy!("network/restore-encryption-rules", host)),
    };
}
