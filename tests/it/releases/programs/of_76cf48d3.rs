//! A program that was written against release 76cf48d3. This file never changes.
//!
//! Its struct literals name every field, and its patterns every variant. If it stops compiling, a new field or variant has
//! broken the programs of users too: put the addition into a new type, or into one that callers only read.

use super::{Entries, any};

/// The fields that this release added to what callers only read.
fn program(entries: &Entries) -> Option<()> {
    let diagnosis = &entries.diagnosis;
    uses! { diagnosis: just_started, requested, secrets, selection }
    let header = &diagnosis.header;
    uses! { header: is_outside_swarm }
    let service_map = diagnosis.services.as_ref()?;
    uses! { service_map: proxies }
    let finding = &diagnosis.findings[0].finding;
    uses! { finding: connections, leads_to, logged_service, urls }
    let remedy = finding.remedy.as_ref()?;
    uses! { remedy: asked_way, risk }
    let snapshot = &entries.snapshot;
    let node = &snapshot.nodes.get().ok()?.value[0];
    uses! { node: updated }
    let service = &snapshot.services.get().ok()?.value[0];
    uses! { service: duplicate_variables, log_cache_disabled, unplaced_template }
    let task = &snapshot.tasks.get().ok()?.value[0];
    uses! { task: reserved, unplaced_template }
    let host = &snapshot.hosts[0];
    let engine_process = &host.engine.get().ok()?.value;
    uses! { engine_process: booted, settings_changed, unit_mistake }
    let engine_service = &host.engine_service();
    uses! { engine_service: has_failed }
    let client = &host.clients.get().ok()?.value[0];
    uses! { client: image, outer_address, routing, started, unread_inside, unread_output }
    let requests = &client.requests[0];
    uses! { requests: omits_successes }
    let request = &host.request.get().ok()?.value;
    uses! { request: discarded, expects_balancer, first_backends, is_default_site, is_discovered,
    is_held_back, public, redirects, resolved, skips_tls, url }
    let served = request.front.certificate.as_ref()?;
    uses! { served: is_alone }
    let usage = &host.usage.get().ok()?.value[0];
    uses! { usage: unread }
    let hop = any::<swarm_diagnosis::why::Hop>();
    uses! { hop: state, what, failure, detail, observations, text() }
    Some(())
}

/// The options that `examine` takes.
mod options {
    use super::any;
    use glob::Pattern;
    use std::net::IpAddr;
    use std::num::NonZeroUsize;
    use std::path::PathBuf;
    use std::time::Duration;
    use swarm_doctor::cli::{
        App, Collect, Fixing, Fleet, Format, Gate, Layout, Level, Matrix, Notify, Output, Receipts,
        Relay, RuleFolders, Run, Scope, Source, SshArguments, TableOutput, Via, Wanted, When,
        WhyArgs,
    };
    use swarm_doctor::exit::FailOn;
    use swarm_facts::connection::Connection;
    use swarm_facts::connection::request::Url;

    fn literals() {
        let _ = Run {
            source: any::<Source>(),
            fleet: any::<Fleet>(),
            bundle: any::<Vec<PathBuf>>(),
            save: any::<Option<PathBuf>>(),
            sites: false,
            output: any::<Output>(),
            gate: any::<Gate>(),
            wait: any::<Option<Duration>>(),
            watch: any::<Option<Duration>>(),
            notify: any::<Notify>(),
            stats: false,
            fix: any::<Option<Option<Level>>>(),
            stack_file: any::<Option<PathBuf>>(),
            fixing: any::<Fixing>(),
        };
        let _ = Source {
            host: any::<Option<String>>(),
            context: any::<Option<String>>(),
            root: any::<PathBuf>(),
            since: any::<Duration>(),
            timeout: any::<Duration>(),
            check_timeout: any::<Option<Duration>>(),
            listen: any::<Option<Duration>>(),
            apps: any::<Vec<App>>(),
            connections: any::<Vec<Connection>>(),
            request: any::<Option<Url>>(),
            request_at: any::<Option<IpAddr>>(),
            listed_urls: any::<Vec<Url>>(),
            request_sites: false,
            masked_urls: any::<Vec<Url>>(),
            swarm_only: false,
            focus: any::<Option<String>>(),
        };
        let _ = App {
            program: any::<String>(),
            service: any::<String>(),
        };
        let _ = Fleet {
            all_nodes: false,
            via: any::<Via>(),
            nodes: any::<Vec<Pattern>>(),
            node_timeout: any::<Duration>(),
            parallel: any::<NonZeroUsize>(),
            ssh: any::<Option<SshArguments>>(),
            hosts: any::<Option<PathBuf>>(),
            image: any::<Option<String>>(),
            with_registry_auth: false,
            keep: false,
        };
        let _ = SshArguments(any::<Vec<String>>());
        let _ = Output {
            format: any::<Format>(),
            reports: any::<Vec<Wanted>>(),
            verbose: false,
            quiet: false,
            color: any::<When>(),
        };
        let _ = Wanted {
            format: any::<Format>(),
            path: any::<PathBuf>(),
        };
        let _ = Gate {
            fail_on: any::<Option<FailOn>>(),
            allow_unknown: false,
            baseline: any::<Option<PathBuf>>(),
            ignore: any::<Vec<String>>(),
            severity: any::<Vec<String>>(),
            threshold: any::<Vec<String>>(),
            rules: any::<RuleFolders>(),
            config: any::<Option<PathBuf>>(),
        };
        let _ = RuleFolders {
            rules: any::<Vec<PathBuf>>(),
        };
        let _ = Notify {
            urls: any::<Vec<String>>(),
            notify_after: any::<Duration>(),
            notify_test: false,
        };
        let _ = Fixing {
            yes: false,
            dry_run: false,
            emit_script: any::<Option<PathBuf>>(),
            confirm: any::<Vec<String>>(),
            lost: any::<Vec<String>>(),
            compare: any::<Vec<PathBuf>>(),
            advertise_addr: any::<Option<String>>(),
            key_stdin: false,
            token_stdin: false,
            manager: any::<Option<String>>(),
            receipts: any::<Receipts>(),
        };
        let _ = Receipts {
            state_dir: any::<PathBuf>(),
        };
        let _ = Matrix {
            source: any::<Source>(),
            fleet: any::<Fleet>(),
            bundle: any::<Vec<PathBuf>>(),
            output: any::<TableOutput>(),
        };
        let _ = TableOutput {
            format: any::<Layout>(),
            color: any::<When>(),
        };
        let _ = Scope {
            source: any::<Source>(),
            fleet: any::<Fleet>(),
            bundle: any::<Vec<PathBuf>>(),
        };
        let _ = Collect {
            source: any::<Source>(),
            fleet: any::<Fleet>(),
            file: any::<PathBuf>(),
            clocks: false,
            log_lines: any::<Option<usize>>(),
            anonymize: false,
            for_run: false,
        };
        let _ = Relay {
            run: any::<String>(),
            until: any::<u64>(),
            node_timeout: any::<Duration>(),
            words: any::<Vec<String>>(),
        };
        let _ = WhyArgs {
            subject: any::<Option<String>>(),
            target: any::<Option<String>>(),
            no_request: false,
            wait: any::<Option<Duration>>(),
            sites: false,
            scope: any::<Scope>(),
            save: any::<Option<PathBuf>>(),
            config: any::<Option<PathBuf>>(),
            rules: any::<RuleFolders>(),
            output: any::<TableOutput>(),
        };
    }

    fn matches() {
        let (Format::Human
        | Format::Short
        | Format::Json
        | Format::JsonV1
        | Format::Jsonl
        | Format::Junit
        | Format::Sarif
        | Format::Prometheus
        | Format::Nagios
        | Format::Github
        | Format::Markdown
        | Format::Html) = any::<Format>();
        let (Layout::Table | Layout::Json) = any::<Layout>();
        let (Level::Safe | Level::Disruptive | Level::Destructive) = any::<Level>();
        let (Via::Auto | Via::Swarm | Via::Ssh) = any::<Via>();
        let (When::Auto | When::Always | When::Never) = any::<When>();
        let (FailOn::Error | FailOn::Warning | FailOn::Never) = any::<FailOn>();
    }
}

/// What else `examine` takes, and the grades in its results.
mod examine {
    use super::any;
    use std::collections::{BTreeMap, BTreeSet};
    use std::path::{Path, PathBuf};
    use swarm_diagnosis::why::Question;
    use swarm_doctor::collect::{Secret, StackFile, Target};
    use swarm_doctor::examine::ExtraFacts;
    use swarm_doctor::exit::{ExitCode, FailOn};
    use swarm_doctor::fleet::Wanted;
    use swarm_doctor::judge::{Member, Status};
    use swarm_doctor::policy::{Baseline, Ignore, Policy, Selection};
    use swarm_doctor::rules::Catalogue;
    use swarm_facts::Snapshot;
    use swarm_facts::bundle::Manifest;
    use swarm_facts::connection::Connection;
    use swarm_facts::connection::request::Url;
    use swarm_model::{Confidence, Interest, Risk, Severity, Thresholds};

    fn literals() {
        let _ = ExtraFacts {
            join: any::<Option<Target>>(),
            stack: any::<Option<StackFile>>(),
            clocks: false,
        };
        let _ = Wanted {
            save: any::<Option<&Path>>(),
            log_lines: any::<Option<usize>>(),
            progress: false,
        };
        let _ = Target {
            manager: any::<String>(),
            token: any::<Option<Secret>>(),
        };
        let _ = Secret(any::<String>());
        let _ = StackFile {
            path: any::<PathBuf>(),
            content: any::<Vec<u8>>(),
            overrides: any::<Vec<(PathBuf, Vec<u8>)>>(),
            name: any::<Option<String>>(),
            offline: false,
        };
        let _ = Policy {
            catalogue: any::<Catalogue>(),
            selection: any::<Selection>(),
            severities: any::<BTreeMap<String, Severity>>(),
            thresholds: any::<Thresholds>(),
            ignores: any::<Vec<Ignore>>(),
            baseline: any::<Option<Baseline>>(),
            fail_on: any::<FailOn>(),
            allow_unknown: false,
            urls: any::<Vec<Url>>(),
            sites: false,
            interest: any::<Interest>(),
            notices: any::<BTreeSet<String>>(),
        };
        let _ = Member {
            snapshot: any::<Snapshot>(),
            manifest: any::<Manifest>(),
        };
        let _ = Interest {
            url: any::<Option<Url>>(),
            connection: any::<Option<Connection>>(),
        };
    }

    fn matches() {
        let (Question::Name(_)
        | Question::Connection {
            client: _,
            host: _,
            port: _,
        }
        | Question::Port(_)
        | Question::Url(_)) = any::<Question>();
        let (Status::Healthy
        | Status::Skipped
        | Status::Unknown
        | Status::Ignored
        | Status::Info
        | Status::Warning
        | Status::Error) = any::<Status>();
        let (Confidence::Low | Confidence::Medium | Confidence::High) = any::<Confidence>();
        let (Severity::Info | Severity::Warning | Severity::Error) = any::<Severity>();
        let (Risk::Safe | Risk::Manual | Risk::Disruptive | Risk::Destructive) = any::<Risk>();
        let (ExitCode::Healthy
        | ExitCode::Errors
        | ExitCode::Usage
        | ExitCode::Unknown
        | ExitCode::Warnings
        | ExitCode::Refused
        | ExitCode::Interrupted
        | ExitCode::Terminated
        | ExitCode::HungUp) = any::<ExitCode>();
    }
}

/// What `bundle` takes.
mod bundle {
    use super::any;
    use std::collections::BTreeMap;
    use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry, Manifest};
    use swarm_facts::{FactGroup, GapReason, NodeName, Timestamp};

    fn literals() {
        let _ = Bundle {
            manifest: any::<Manifest>(),
            artifacts: any::<BTreeMap<String, Vec<u8>>>(),
        };
        let _ = Manifest {
            schema: any::<String>(),
            tool: any::<String>(),
            host: any::<NodeName>(),
            taken: any::<Timestamp>(),
            took_ms: any::<u64>(),
            utc_offset_seconds: any::<i32>(),
            unprivileged: false,
            root: any::<Option<String>>(),
            entries: any::<Vec<Entry>>(),
        };
        let _ = Entry {
            need: any::<FactGroup>(),
            artifact: any::<String>(),
            origin: any::<String>(),
            status: any::<ArtifactStatus>(),
            written: any::<Option<Timestamp>>(),
            took_us: any::<u64>(),
        };
    }

    fn matches() {
        let (ArtifactStatus::Collected
        | ArtifactStatus::Absent
        | ArtifactStatus::Failed { why: _ }) = any::<ArtifactStatus>();
        let (GapReason::NotAsked { reason: _ }
        | GapReason::NotApplicable { reason: _ }
        | GapReason::Denied { what: _ }
        | GapReason::TimedOut { after_ms: _ }
        | GapReason::Unreachable { what: _ }
        | GapReason::Refused { status: _, what: _ }
        | GapReason::Undecidable { what: _ }
        | GapReason::Starting { what: _ }
        | GapReason::Malformed { line: _, what: _ }) = any::<GapReason>();
    }
}

/// What `report` takes.
mod report {
    use super::any;
    use std::time::Duration;
    use swarm_diagnosis::why::{Explanation, Hop, State};
    use swarm_doctor::exit::FailOn;
    use swarm_doctor::judge::Cause;
    use swarm_doctor::report::{
        Here, Html, Human, Junit, Nagios, Page, Short, Terminal, Tone as MessageKind,
    };
    use swarm_facts::NodeName;
    use swarm_facts::connection::request::Reply;

    fn literals() {
        let _ = Page {
            verbose: false,
            quiet: false,
            terminal: any::<Terminal>(),
            elapsed_ms: any::<Option<u64>>(),
            here: any::<Option<Here>>(),
        };
        let _ = Here { fixable: false };
        let _ = Human {
            page: any::<Page>(),
        };
        let _ = Short {
            page: any::<Page>(),
        };
        let _ = Html {
            age: any::<Option<Duration>>(),
        };
        let _ = Junit {
            fail_on: any::<FailOn>(),
        };
        let _ = Nagios {
            fail_on: any::<FailOn>(),
            allow_unknown: false,
        };
        let _ = Terminal {
            width: any::<u16>(),
            color: false,
            links: false,
            ascii: false,
        };
        let _ = Explanation {
            question: any::<String>(),
            is_masked: false,
            reply: any::<Option<Reply>>(),
            hops: any::<Vec<Hop>>(),
            causes: any::<Vec<Cause>>(),
            elsewhere: any::<Vec<NodeName>>(),
            suspect: any::<Option<String>>(),
            leads: any::<Vec<String>>(),
            note: any::<Option<String>>(),
        };
    }

    fn matches() {
        let (MessageKind::Good | MessageKind::Bad | MessageKind::Plain) = any::<MessageKind>();
        let (State::Holds | State::Unknown | State::Broken) = any::<State>();
    }
}

/// All types of `swarm-netfilter`.
mod netfilter {
    use super::any;
    use std::net::IpAddr;
    use swarm_netfilter::{
        Base, Bytes, Chain, Condition, Direction, Element, Expr, Family, Fib, Field, Flow, Hook,
        Instruction, IpSet, Link, Load, Location, Member, Net, Number, Op, Outcome, Packet, Part,
        Ports, Protocol, Range16, Reach, Rule, Ruleset, Set, Side, Step, Table, Verdict, Xt,
    };

    fn literals() {
        let _ = Number {
            way: any::<Vec<(Step, u32)>>(),
            ranges: any::<Vec<(u32, u32)>>(),
        };
        let _ = Instruction {
            code: any::<u16>(),
            holds: any::<u8>(),
            fails: any::<u8>(),
            k: any::<u32>(),
        };
        let _ = Bytes(any::<Vec<u8>>());
        let _ = Location {
            table: any::<&Table>(),
            chain: any::<&Chain>(),
            rule: any::<Option<(usize, &Rule)>>(),
            path: any::<Vec<&str>>(),
        };
        let _ = Ports {
            side: any::<Side>(),
            ranges: any::<Vec<Range16>>(),
        };
        let _ = Range16(any::<u16>(), any::<u16>());
        let _ = Net {
            addr: any::<IpAddr>(),
            mask: any::<IpAddr>(),
        };
        let _ = Packet {
            direction: any::<Direction>(),
            flow: any::<Flow>(),
            protocol: any::<Protocol>(),
            source: any::<IpAddr>(),
            destination: any::<IpAddr>(),
            source_port: any::<Option<u16>>(),
            destination_port: any::<Option<u16>>(),
            link: any::<Option<Link>>(),
            onward: any::<Option<Link>>(),
            source_mac: any::<Option<[u8; 6]>>(),
            vni: any::<Option<u32>>(),
            owner: any::<Option<u32>>(),
            redirected: false,
        };
        let _ = Link {
            name: any::<String>(),
            index: any::<u32>(),
        };
        let _ = IpSet {
            index: any::<u16>(),
            name: any::<String>(),
            v6: any::<Option<bool>>(),
            parts: any::<Vec<Part>>(),
            cut: false,
            members: any::<Vec<Member>>(),
        };
        let _ = Member {
            reach: any::<Vec<Reach>>(),
            except: false,
        };
        let _ = Ruleset {
            tables: any::<Vec<Table>>(),
            ipsets: any::<Vec<IpSet>>(),
        };
        let _ = Table {
            family: any::<Family>(),
            name: any::<String>(),
            legacy: false,
            dormant: false,
            chains: any::<Vec<Chain>>(),
            sets: any::<Vec<Set>>(),
        };
        let _ = Chain {
            name: any::<String>(),
            base: any::<Option<Base>>(),
            rules: any::<Vec<Rule>>(),
        };
        let _ = Base {
            hook: any::<Hook>(),
            priority: any::<i32>(),
            nat: false,
            drops: false,
            devices: any::<Vec<String>>(),
        };
        let _ = Rule {
            handle: any::<u64>(),
            comment: any::<Option<String>>(),
            exprs: any::<Vec<Expr>>(),
        };
        let _ = Set {
            name: any::<String>(),
            anonymous: false,
            fields: any::<Vec<u32>>(),
            cut: false,
            elements: any::<Vec<Element>>(),
        };
        let _ = Element {
            key: any::<Option<Bytes>>(),
            last: any::<Option<Bytes>>(),
            data: any::<Option<Bytes>>(),
            verdict: any::<Option<Verdict>>(),
            conditional: false,
        };
        let _ = Condition {
            field: any::<Field>(),
            negated: false,
            values: any::<Vec<String>>(),
        };
    }

    fn matches() {
        let (Step::And | Step::Up | Step::Down | Step::At) = any::<Step>();
        let (Outcome::Passes
        | Outcome::Blocked {
            location: _,
            rejected: _,
            maybe_dropped_earlier: _,
        }
        | Outcome::Undetermined {
            location: _,
            depends_on: _,
            blocked_at: _,
        }
        | Outcome::Redirected {
            location: _,
            how: _,
        }) = any::<Outcome<'_>>();
        let (Expr::Load { what: _, to: _ }
        | Expr::Constant { to: _, data: _ }
        | Expr::Compare {
            op: _,
            reg: _,
            data: _,
        }
        | Expr::Range {
            negated: _,
            reg: _,
            from: _,
            to: _,
        }
        | Expr::Bitwise {
            from: _,
            to: _,
            mask: _,
            xor: _,
        }
        | Expr::Byteorder {
            from: _,
            to: _,
            size: _,
            length: _,
        }
        | Expr::Lookup {
            set: _,
            reg: _,
            to: _,
            negated: _,
        }
        | Expr::Verdict { verdict: _ }
        | Expr::Reject { with: _ }
        | Expr::Match { ask: _, negated: _ }
        | Expr::SetMark { from: _ }
        | Expr::Remember { set: _ }
        | Expr::SetCtMark
        | Expr::Notrack
        | Expr::Aside { name: _ }
        | Expr::Masquerade { name: _ }
        | Expr::Redirect { name: _ }
        | Expr::Unknown { name: _, to: _ }) = any::<Expr>();
        let (Op::Eq | Op::Neq | Op::Lt | Op::Lte | Op::Gt | Op::Gte) = any::<Op>();
        let (Load::Network {
            offset: _,
            length: _,
        }
        | Load::Transport {
            offset: _,
            length: _,
        }
        | Load::SourceMac
        | Load::LinkType
        | Load::EtherType
        | Load::NfProto
        | Load::L4Proto
        | Load::Iif
        | Load::Oif
        | Load::IifName
        | Load::OifName
        | Load::Mark
        | Load::PacketType
        | Load::CtState
        | Load::CtStatus
        | Load::CtDirection
        | Load::CtMark
        | Load::AddressType(_)
        | Load::ComesBack
        | Load::WayBack
        | Load::SocketUser) = any::<Load>();
        let (Fib::Source | Fib::Destination) = any::<Fib>();
        let (Xt::Source(_)
        | Xt::Destination(_)
        | Xt::InInterface(_)
        | Xt::OutInterface(_)
        | Xt::Protocol(_)
        | Xt::Fragment
        | Xt::SourcePorts(_)
        | Xt::DestinationPorts(_)
        | Xt::TcpFlags { mask: _, value: _ }
        | Xt::Multiport(_)
        | Xt::State(_)
        | Xt::Mark { value: _, mask: _ }
        | Xt::ConnectionMark { value: _, mask: _ }
        | Xt::Status(_)
        | Xt::Reply
        | Xt::FirstPorts { which: _, ports: _ }
        | Xt::SourceMac(_)
        | Xt::PacketType(_)
        | Xt::ExtensionHeader(_)
        | Xt::Bridged
        | Xt::AddressTypes { which: _, kinds: _ }
        | Xt::Numbers(_)
        | Xt::Program(_)
        | Xt::Clear
        | Xt::Owner { from: _, to: _ }
        | Xt::Socket
        | Xt::Set {
            index: _,
            name: _,
            sources: _,
        }
        | Xt::AddressRange {
            which: _,
            from: _,
            to: _,
        }) = any::<Xt>();
        let (Side::Source | Side::Destination | Side::Either) = any::<Side>();
        let (Protocol::Tcp | Protocol::Udp | Protocol::Esp) = any::<Protocol>();
        let (Direction::In | Direction::Out | Direction::Forward) = any::<Direction>();
        let (Flow::New | Flow::Answer | Flow::Further) = any::<Flow>();
        let (Part::Addr | Part::Port | Part::AnyPort | Part::Link | Part::Set | Part::Other) =
            any::<Part>();
        let (Reach::Addrs(_, _)
        | Reach::Port(_, _)
        | Reach::Link(_)
        | Reach::Set(_)
        | Reach::Other) = any::<Reach>();
        let (Family::Inet
        | Family::Ip
        | Family::Ip6
        | Family::Netdev
        | Family::Arp
        | Family::Bridge) = any::<Family>();
        let (Hook::Ingress
        | Hook::Prerouting
        | Hook::Input
        | Hook::Forward
        | Hook::Output
        | Hook::Postrouting
        | Hook::Egress) = any::<Hook>();
        let (Verdict::Accept
        | Verdict::Drop
        | Verdict::Jump(_)
        | Verdict::Goto(_)
        | Verdict::Return
        | Verdict::Continue
        | Verdict::Queue) = any::<Verdict>();
        let (Field::Family
        | Field::Protocol
        | Field::Source
        | Field::Destination
        | Field::SourcePort
        | Field::DestinationPort
        | Field::InInterface
        | Field::OutInterface
        | Field::State
        | Field::IpSet(_)
        | Field::Other(_)) = any::<Field>();
    }
}

/// The types of `swarm-journald` and `swarm-redaction` have private fields, so callers use their constructors.
fn constructors() -> std::io::Result<()> {
    let journal = swarm_journald::JournalFile::open(any::<std::fs::File>())?;
    uses! { journal: id, newest, entries_with("", any()), time(0), fields(0), field(0) }
    let mut harmless = swarm_redaction::Harmless::new([String::new()], swarm_redaction::is_secret);
    uses! { harmless: value("", ""), name(""), entry(""), command(""), argument(&[], ""), file(""),
    output(""), withheld(), hosts() }
    let mut secrets = swarm_redaction::Secrets::default();
    uses! { secrets: is_empty(), add(""), add_removed("", ""), extend(any()), forget_those_in(""),
    forget_plain_words(swarm_redaction::is_plain), are_in(""), mask("") }
    let mut withheld = swarm_redaction::Withheld::default();
    uses! { withheld: is_empty(), extend(any()), forget_words_in(""), forget_phrases_in(""),
    forget_sentences_in(""), mask(""), places("") }
    Ok(())
}
