//! The entry points of the library, as a program that was written against a release uses them. Most of the test is that it
//! compiles.

#![expect(unused_imports, reason = "that the names exist is the promise")]

use netfilter::{
    Base, Bytes, Chain, Condition, Direction, Element, Expr, Family, Fib, Field, Flow, Hook,
    Instruction, IpSet, Link, Load, Location, Net, Number, Op, Outcome, Packet, Part, Ports,
    Protocol, Range16, Reach, Rule, Ruleset, Set, Side, Step, Table, Verdict, Xt, conditions,
    evaluate, evaluate_on_bridge,
};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use swarm_doctor::bundle::{
    self, Pseudonyms, Writer, each_from, embedded, is_format_1, read_from, upgrade, write_to,
};
use swarm_doctor::cli::{self, Run, Source};
use swarm_doctor::diff::Difference;
use swarm_doctor::error::ExpectedError;
use swarm_doctor::examine::{self, Asked};
use swarm_doctor::judge::{Diagnosis, Member};
use swarm_doctor::matrix::Matrix;
use swarm_doctor::policy::Policy;
use swarm_doctor::report::{
    self, Format, Github, Html, Human, Json, JsonLines, Junit, MATRIX_SCHEMA, Markdown, Nagios,
    Page, Progress, Prometheus, SCHEMA, Sarif, Short, Terminal, Tone, Voice, ascii_wanted,
    color_wanted, explain, list, list_json, log_line, nearest, stats, width,
};
use swarm_facts::bundle::Bundle;
use swarm_facts::{Snapshot, firewall as netfilter};
use swarm_journald::JournalFile;
use swarm_redaction::{is_secret, redact};

type Expected<T> = Result<T, ExpectedError>;
type Examined = (Snapshot, Diagnosis);
type Each = fn(&Path, &mut dyn FnMut(Bundle)) -> Expected<()>;

const _: fn(&Path) -> Expected<Bundle> = bundle::read;
const _: fn(&Bundle, &Path) -> Expected<()> = bundle::write;
const _: [Each; 2] = [bundle::each, bundle::skim];
const _: fn(&[PathBuf], &Path, bool) -> Expected<()> = bundle::merge;
const _: fn(&mut Bundle) = bundle::fit;
const _: fn(&mut Bundle, usize) = bundle::shorten_logs;
const _: fn(&Bundle) -> Diagnosis = examine::diagnose;
const _: fn(&Bundle, &Policy) -> Diagnosis = examine::diagnose_by;
const _: fn(&[PathBuf], &Policy) -> Expected<Examined> = examine::offline;
const _: fn(&[PathBuf]) -> Expected<Vec<Member>> = examine::members;
const _: fn(Vec<Member>, &Policy) -> Option<Examined> = examine::together;
const _: fn(&Difference, &mut dyn Write) -> io::Result<()> = report::difference_json;
const _: fn(&Difference, Terminal, &mut dyn Write) -> io::Result<()> = report::difference;
const _: fn(&Matrix, &mut dyn Write) -> io::Result<()> = report::matrix_json;
const _: fn(&Matrix, Terminal, &mut dyn Write) -> io::Result<()> = report::matrix;
const _: fn(&[Matrix], &mut dyn Write) -> io::Result<()> = report::matrices_json;
const _: fn(&[Matrix], Terminal, &mut dyn Write) -> io::Result<()> = report::matrices;

#[expect(dead_code, reason = "an async function has no type to write down")]
async fn live(run: &Run, source: &Source, matrix: &cli::Matrix, policy: &Policy) {
    let _: Expected<Examined> = examine::examine(run, policy, Asked::default()).await;
    let _: Expected<Bundle> = examine::collect(source, policy, Asked::default()).await;
    let _: Expected<Vec<Matrix>> = examine::matrix(matrix).await;
}

#[test]
fn a_program_reads_a_bundle_and_writes_reports() {
    let formats: [&dyn Format; 9] = [
        &Human { page: Page::PLAIN },
        &Short { page: Page::PLAIN },
        &Json,
        &JsonLines,
        &Sarif,
        &Prometheus,
        &Github,
        &Markdown,
        &Html::default(),
    ];
    for set in super::sets() {
        let diagnosis = examine::diagnose(&bundle::read(&set.join("node1.tar.zst")).unwrap());
        for format in formats {
            let mut report = Vec::new();
            format.render(&diagnosis, &mut report).unwrap();
            assert!(
                String::from_utf8(report)
                    .unwrap()
                    .contains("engine/live-restore")
            );
        }
    }
}

/// The names that types and constructors have in 68e9b5a5.
mod earlier_names {
    use swarm_catalogue::{Found, Place};
    use swarm_doctor::cli::Why as _;
    use swarm_doctor::explain::Answer as _;
    use swarm_doctor::judge::Spot;
    use swarm_doctor::policy::Excuse;
    use swarm_doctor::request::Asked;
    use swarm_doctor::rules::Fault as _;
    use swarm_facts::container::Answer;
    use swarm_facts::engine::Fault;
    use swarm_facts::join::{Found as _, Greeting};
    use swarm_facts::stack::At;
    use swarm_facts::{Need, Seen, Snapshot, Why};
    use swarm_model::{Findings, Judged, Meta, View};

    const _: fn(&super::Bundle) -> Snapshot = Snapshot::of;
    const _: fn(&'static Snapshot) -> swarm_checks::View<'static> = View::of;
    const _: fn(&'static Meta) -> Findings<'static> = Findings::of;
    const _: fn(&Why) -> bool = Why::leaves_open;
}
