//! The reason why a request breaks at one service: a finding of the run, a path that it needs, what it logs, or its last update.

use super::request::{Sent, describe};
use super::{Asking, State, is_about};
use facts::connection::request::{Backend, Exchange, Reply};
use facts::service::Service;
use model::apps::workload::is_stateful;
use model::paths::{Caller, Server, Trace};
use model::remedies::roll_back::{has_way_back, or_roll_back, reverts, roll_back};
use model::tasks::last_update::{SuspectUpdate, changes};
use model::tasks::last_words::last_error;
use model::tasks::task_slots::seconds_since;
use model::{Confidence, Evidence, Finding, Findings, Severity, Subject, Target};

/// Through how many services a failure is followed.
const MAX_CHAIN: usize = 4;
/// The age up to which a failed connection in a log may belong to our request.
const FAILING_WITHIN_SECONDS: i64 = 15;

impl<'a> Asking<'a, '_> {
    pub(super) fn blame_backend(
        &mut self,
        sent: Sent<'a>,
        proxy: &Caller<'a>,
        backend: &Backend,
        failure: Option<&Exchange>,
    ) {
        if failure.is_none_or(|failure| matches!(failure.reply, Reply::Refused | Reply::Unreachable)) {
            self.follow(proxy, &backend.host, Some(backend.port));
        }
        let name = Server::behind(&backend.host, proxy, self.view)
            .map_or(backend.host.as_str(), |server| server.name);
        // A backend that does not know the page may be the wrong one, and the proxy chose it.
        if sent.request.front.reply == Reply::Status(404) {
            let changed = if self.recently_updated(proxy.name).is_some() { proxy.name } else { name };
            return self.blame(
                sent,
                changed,
                format!("{} forwards the request to {name}, which answers 404", proxy.name),
            );
        }
        let symptom = match failure {
            Some(failure) => format!("the request to {name} {}", describe(failure)),
            None => format!("{} forwards to {name}, which has no task on its networks", proxy.name),
        };
        let last = self.last_failing(name);
        let symptom = if last == name { symptom } else { format!("{symptom}, and {name} depends on {last}") };
        self.blame(sent, &last, symptom);
    }

    /// The last service in the chain behind this one that is seen to fail.
    fn last_failing(&self, first: &str) -> String {
        let mut chain = vec![first];
        while let Some(caller) =
            chain.last().and_then(|name| self.caller(name)).filter(|_| chain.len() < MAX_CHAIN)
        {
            let servers = caller
                .dependencies
                .iter()
                .filter_map(|dependency| Server::behind(&dependency.host, caller, self.view));
            let mut next = servers
                .filter(|server| !chain.contains(&server.name))
                .filter_map(|server| self.caller(server.name));
            let Some(failing) = next.find(|server| self.is_failing(server)) else { break };
            chain.push(failing.name);
        }
        chain.pop().unwrap_or(first).to_owned()
    }

    fn is_failing(&self, server: &Caller<'a>) -> bool {
        // A database also logs the errors of its clients.
        let is_database = server.service.is_some_and(|service| is_stateful(&service.image));
        let logs_errors = server.read.is_some_and(|(client, _)| !client.repeated.is_empty());
        let logs_failures = server
            .dependencies
            .iter()
            .filter_map(|known| known.failure.as_ref()?.at)
            .any(|at| seconds_since(Some(at), self.view) <= FAILING_WITHIN_SECONDS);
        let has_error = self
            .model
            .found
            .iter()
            .any(|finding| finding.severity == Severity::Error && is_about(finding, server.name));
        has_error || !is_database && (logs_errors || logs_failures)
    }

    /// The service, if it was updated lately and a rollback would change it.
    fn recently_updated(&self, name: &str) -> Option<&'a Service> {
        self.caller(name)?.service.filter(|service| {
            SuspectUpdate::is_recent(service, self.view) && has_way_back(service, self.view)
        })
    }

    /// The first connection of a service that fails both in its log and in our probe.
    fn failed_path<'c>(&self, caller: &'c Caller<'a>) -> Option<Trace<'a, 'c>> {
        let mut traces =
            caller.dependencies.iter().map(|dependency| Trace::of(caller, dependency, self.view));
        traces.find(|trace| trace.fault.is_some() && trace.is_tried())
    }

    /// Gives the answer a cause at this service. A failure is never left without one.
    pub(super) fn blame(&mut self, sent: Sent<'a>, name: &str, symptom: String) {
        let caller = self.caller(name);
        // A page that is not found has nothing to do with the connections that the service makes for other pages.
        if !matches!(sent.request.front.reply, Reply::Status(400..500)) {
            if let Some(trace) = &caller.and_then(|caller| self.failed_path(caller)) {
                let summary = self.explain(trace);
                self.hop(State::Broken, format!("{name} reaches {}", trace.dependency), summary);
            }
            self.relate(|finding| is_about(finding, name));
        }
        if !self.answer.found.is_empty()
            || self.answer.related.iter().any(|finding| finding.severity == Severity::Error)
        {
            return;
        }
        let mut finding = failed(sent, name, symptom);
        finding.confidence(Confidence::Medium);
        match caller.filter(|_| sent.has_arrived()) {
            Some(caller) => self.add_leads(&mut finding, caller),
            None => {
                let node = sent.node(self.view);
                finding.remedy(remedy!("paths/examine-port", &node, port = sent.request.front.addr.port()));
                finding.subject = Subject::Node(node);
            }
        }
        self.answer.found.push(finding);
    }

    /// Adds what the service logs and what its last update changed, with the remedy that they support.
    fn add_leads(&mut self, finding: &mut Finding, caller: &Caller<'a>) {
        let (name, client) = (caller.name, caller.read.map(|(client, _)| client));
        let failed_connections = caller.dependencies.iter().filter_map(|known| known.failure.as_ref());
        let last_failure =
            failed_connections.max_by_key(|failure| failure.at).map(|failure| failure.line.clone());
        if let Some(error) = client.and_then(|client| last_error(&client.repeated)) {
            finding.summary += &format!("; {name} keeps logging: {}", without_time(&error));
        } else if let Some(error) = last_failure.or_else(|| last_error(&client?.errors)) {
            // It may be old, and about another request.
            self.hop(State::Unknown, format!("the log of {name}"), format!("its last error: {error}"));
        }
        // A warning of the run that knows the error has a better remedy than reading the log.
        let known = self.answer.related.iter().find(|related| related.known_error.is_some());
        let remedy = known.and_then(|related| related.remedy.clone());
        let remedy = remedy.unwrap_or_else(|| remedy!("paths/read-request-log", Target::AnyManager, name));
        let Some(service) = self.recently_updated(name) else {
            finding.remedy(remedy);
            return;
        };
        let (what, changed) = (format!("the update of {name}"), format!("it changed {}", changes(service)));
        if client.is_some_and(|client| client.fails_since_start) {
            self.hop(
                State::Broken,
                what,
                format!("{changed}, and the new task has logged this error since it started"),
            );
            finding.remedy(roll_back(service));
        } else {
            // The update may just as well have been the repair of something else.
            self.hop(State::Unknown, what, changed);
            finding.remedy(remedy.then([step!(
                "paths/roll-back-if-it-worked",
                Target::AnyManager,
                name,
                reverts = reverts(service)
            )]));
        }
    }

    pub(super) fn wrong_certificate(&mut self, sent: Sent<'a>, name: &str, summary: String) {
        let mut remedy = remedy!("paths/replace-certificate", Target::AnyManager, name);
        if let Some(service) = self.caller(name).and_then(|caller| caller.service) {
            remedy = or_roll_back(remedy, service, self.view);
        }
        self.answer.found.push(failed(sent, name, summary).remedy(remedy).clone());
    }
}

/// A line of a log without the date and the time at its start.
fn without_time(line: &str) -> &str {
    let is_time = |word: &str| {
        word.len() >= 8 && word.chars().all(|char| char.is_ascii_digit() || "-/:.,TZ+[]".contains(char))
    };
    let length: usize =
        line.split_inclusive(' ').take(2).take_while(|word| is_time(word.trim_end())).map(str::len).sum();
    &line[length..]
}

fn failed(sent: Sent<'_>, service: &str, summary: String) -> Finding {
    let shown = |exchange: &Exchange| {
        Evidence::value(sent.request, format!("GET at {} {}", exchange.addr, describe(exchange)))
    };
    let mut out = Findings::of(&checks::request_failed::META);
    let finding = out.report(Subject::Service(service.to_owned()), summary, shown(&sent.request.front));
    for task in sent.request.backends.iter().flat_map(|backend| &backend.tasks) {
        finding.with(shown(task));
    }
    finding.clone()
}
