//! The report as metrics, for the textfile collector and for `serve`. The number of series is bounded by the number of
//! checks, of other nodes and of causes, so that a very unhealthy swarm does not make too many.

use crate::{Format, TOOL_VERSION};
use std::io::{self, Write};
use swarm_diagnosis::judge::{Diagnosis, Link, Status};
use swarm_diagnosis::matrix::State;
use swarm_model::Severity;
use swarm_terminal::text::clean;

/// How many causes have a series.
const MAX_CAUSES: usize = 50;

/// The report as Prometheus metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prometheus;

impl Format for Prometheus {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let header = &diagnosis.header;
        let mut metrics = MetricsWriter { out };
        metrics.declare_gauge(
            "swarm_doctor_info",
            "Version of swarm-doctor, and what it examined.",
        )?;
        let info = [
            ("version", TOOL_VERSION),
            ("engine", header.engine.as_deref().unwrap_or_default()),
            ("role", &header.role),
            ("cluster", header.cluster_id.as_deref().unwrap_or_default()),
        ];
        metrics.write_sample("swarm_doctor_info", &info, "1")?;

        metrics.declare_gauge(
            "swarm_doctor_last_run_timestamp_seconds",
            "When the facts were collected.",
        )?;
        metrics.write_sample(
            "swarm_doctor_last_run_timestamp_seconds",
            &[],
            &header.taken.as_second().to_string(),
        )?;

        metrics.declare_gauge(
            "swarm_doctor_run_duration_seconds",
            "How long collecting the facts took.",
        )?;
        metrics.write_sample(
            "swarm_doctor_run_duration_seconds",
            &[],
            &micros_as_seconds(header.took_ms * 1000),
        )?;

        write_checks(diagnosis, &mut metrics)?;
        write_findings(diagnosis, &mut metrics)?;
        write_peers(diagnosis, &mut metrics)
    }
}

fn write_checks(diagnosis: &Diagnosis, metrics: &mut MetricsWriter<'_>) -> io::Result<()> {
    const NAME: &str = "swarm_doctor_check_status";
    metrics.declare_gauge(
        NAME,
        "How a check ended: 0 healthy, 1 skipped, 2 unknown, 3 info, 4 warning, 5 error, -1 ignored.",
    )?;
    for verdict in &diagnosis.verdicts {
        let category = verdict.check.split('/').next().unwrap_or_default();
        let value = match verdict.status {
            Status::Healthy => "0",
            Status::Skipped => "1",
            Status::Unknown => "2",
            Status::Info => "3",
            Status::Warning => "4",
            Status::Error => "5",
            Status::Ignored => "-1",
        };
        metrics.write_sample(
            NAME,
            &[("check", &verdict.check), ("category", category)],
            value,
        )?;
    }

    const CHECKS: &str = "swarm_doctor_checks";
    metrics.declare_gauge(CHECKS, "Number of checks by how they ended.")?;
    for status in [
        Status::Healthy,
        Status::Skipped,
        Status::Unknown,
        Status::Ignored,
        Status::Info,
        Status::Warning,
        Status::Error,
    ] {
        metrics.write_sample(
            CHECKS,
            &[("status", status.as_str())],
            &diagnosis.count(status).to_string(),
        )?;
    }
    Ok(())
}

fn write_findings(diagnosis: &Diagnosis, metrics: &mut MetricsWriter<'_>) -> io::Result<()> {
    const NAME: &str = "swarm_doctor_findings";
    metrics.declare_gauge(
        NAME,
        "Number of findings by severity, consequences included.",
    )?;
    for severity in [Severity::Info, Severity::Warning, Severity::Error] {
        let number = diagnosis
            .all_findings()
            .filter(|finding| finding.severity == severity)
            .count();
        metrics.write_sample(
            NAME,
            &[("severity", severity.as_str())],
            &number.to_string(),
        )?;
    }

    const CAUSE: &str = "swarm_doctor_cause";
    metrics.declare_gauge(CAUSE, "A root cause, by its rank; the first 50.")?;
    // A check may have two findings on one subject, and a series must be unique.
    let mut listed: Vec<(&str, String)> = Vec::new();
    for (index, cause) in diagnosis.findings.iter().take(MAX_CAUSES).enumerate() {
        let finding = &cause.finding;
        let key = (finding.check.as_ref(), finding.subject.to_string());
        if listed.contains(&key) {
            continue;
        }
        let labels = [
            ("check", key.0),
            ("subject", &key.1),
            ("severity", finding.severity.as_str()),
        ];
        metrics.write_sample(CAUSE, &labels, &(index + 1).to_string())?;
        listed.push(key);
    }
    Ok(())
}

type PeerLabels<'a> = [(&'a str, &'a str); 2];

/// The links that start at the examined node. Other nodes report their own links.
fn outgoing_links(diagnosis: &Diagnosis) -> Vec<(&Link, PeerLabels<'_>)> {
    let map = &diagnosis.map;
    let host = diagnosis.header.host.as_str();
    let host_index = map
        .spots
        .iter()
        .position(|map_node| map_node.looked_at && map_node.label == host);

    let mut links = Vec::new();
    for link in &map.links {
        if Some(link.from) == host_index
            && let Some(peer) = map.spots.get(link.to)
        {
            let addr = peer.addr.as_deref().unwrap_or_default();
            links.push((link, [("peer", peer.label.as_str()), ("addr", addr)]));
        }
    }
    // A series must be unique.
    links.dedup_by_key(|(_, labels)| *labels);
    links
}

fn write_peers(diagnosis: &Diagnosis, metrics: &mut MetricsWriter<'_>) -> io::Result<()> {
    let links = outgoing_links(diagnosis);

    const REACHABLE: &str = "swarm_doctor_peer_reachable";
    metrics.declare_gauge(
        REACHABLE,
        "Whether a path to another node works: 1 yes, 0 no; absent where it is unknown.",
    )?;
    for (link, peer) in &links {
        for path in &link.paths {
            let value = match path.state {
                State::Proven => "1",
                State::Refuted => "0",
                State::Unknown | State::None => continue,
            };
            let [name, addr] = *peer;
            metrics.write_sample(
                REACHABLE,
                &[name, addr, ("layer", &path.layer.to_string())],
                value,
            )?;
        }
    }

    const RTT: &str = "swarm_doctor_peer_rtt_seconds";
    metrics.declare_gauge(RTT, "Round-trip time of an ICMP echo to another node.")?;
    for (link, peer) in &links {
        if let Some(micros) = link.echo_us {
            metrics.write_sample(RTT, peer, &micros_as_seconds(micros))?;
        }
    }
    Ok(())
}

fn micros_as_seconds(micros: u64) -> String {
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

struct MetricsWriter<'a> {
    out: &'a mut dyn Write,
}

impl MetricsWriter<'_> {
    fn declare_gauge(&mut self, name: &str, help: &str) -> io::Result<()> {
        writeln!(self.out, "# HELP {name} {help}\n# TYPE {name} gauge")
    }

    fn write_sample(&mut self, name: &str, labels: &[(&str, &str)], value: &str) -> io::Result<()> {
        let labels: Vec<String> = labels
            .iter()
            .map(|(key, text)| format!("{key}=\"{}\"", escape_label(text)))
            .collect();
        let labels = if labels.is_empty() {
            String::new()
        } else {
            format!("{{{}}}", labels.join(","))
        };
        writeln!(self.out, "{name}{labels} {value}")
    }
}

fn escape_label(text: &str) -> String {
    let ascii_only = false;
    clean(text, ascii_only)
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn the_series_tell_checks_findings_and_peers() {
        let mut out = Vec::new();
        Prometheus.render(&sample::rich(), &mut out).unwrap();
        let shown = String::from_utf8(out).unwrap();
        for line in [
            "swarm_doctor_run_duration_seconds 0.084000",
            "swarm_doctor_last_run_timestamp_seconds 1772334764",
            "swarm_doctor_check_status{check=\"swarm/lost-quorum\",category=\"swarm\"} 5",
            "swarm_doctor_checks{status=\"error\"} 2",
            "swarm_doctor_findings{severity=\"error\"} 2",
            "swarm_doctor_cause{check=\"swarm/stale-advertise-addr\",subject=\"m3\",severity=\"error\"} 1",
            "swarm_doctor_peer_reachable{peer=\"m2\",addr=\"10.0.1.2\",layer=\"2377/tcp\"} 1",
            "swarm_doctor_peer_reachable{peer=\"m3\",addr=\"10.0.1.3\",layer=\"2377/tcp\"} 0",
            "swarm_doctor_peer_rtt_seconds{peer=\"m2\",addr=\"10.0.1.2\"} 0.000310",
        ] {
            assert!(
                shown.lines().any(|other| other == line),
                "{line} is missing in\n{shown}"
            );
        }
    }

    #[test]
    fn a_label_cannot_end_itself() {
        assert_eq!(escape_label("a\"} 1\nb\\"), "a\\\"} 1⏎b\\\\");
    }
}
