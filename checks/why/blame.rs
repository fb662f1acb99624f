//! The reason why a request breaks at one service: a finding of the run, a path that it needs, what it logs, or its last update.

use super::request::{Sent, describe};
use super::{Asking, State, is_about};
use crate::model::tasks::last_update::{SuspectUpdate, changes};
use crate::model::tasks::last_words::last_error;
use crate::paths::{Caller, Server, Trace};
use crate::remedies::roll_back::{has_way_back, or_roll_back, roll_back};
use crate::{Confidence, Evidence, Finding, Findings, Meta, Role, Severity, Subject, Target};
use facts::connection::request::{Backend, Exchange, Reply};
use std::borrow::Cow;

/// Through how many services a failure is followed.
const MAX_CHAIN: usize = 4;

/// The finding for a request that fails although no check has found why.
pub static REQUEST_FAILED: Meta = Meta {
    id: Cow::Borrowed("service/request-failed"),
    title: Cow::Borrowed("a request to a published port fails"),
    healthy: Cow::Borrowed("the request succeeds"),
    severity: Severity::Error,
    explain: Cow::Borrowed(
        "`swarm-doctor why URL` sent the request, and it failed. The finding names the service at which it breaks, the error that \
         this service keeps logging, and what its last update changed.",
    ),
    needs: Cow::Borrowed(&[]),
    role: Role::NONE,
    caused_by: Cow::Borrowed(&[]),
    remaining: false,
};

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
            // A server also logs the errors of its clients, so only a broken path of its own counts.
            let Some(failing) = next.find(|server| !self.failed_paths(server).is_empty()) else { break };
            chain.push(failing.name);
        }
        chain.pop().unwrap_or(first).to_owned()
    }

    /// The connections of a service that fail both in its log and in our probe.
    fn failed_paths<'c>(&self, caller: &'c Caller<'a>) -> Vec<Trace<'a, 'c>> {
        let traces = caller.dependencies.iter().map(|dependency| Trace::of(caller, dependency, self.view));
        traces.filter(|trace| trace.fault.is_some() && trace.is_tried()).collect()
    }

    /// Gives the answer a cause at this service. A failure is never left without one.
    pub(super) fn blame(&mut self, sent: Sent<'a>, name: &str, symptom: String) {
        let caller = self.caller(name);
        // A page that is not found has nothing to do with the connections that the service makes for other pages.
        if !matches!(sent.request.front.reply, Reply::Status(400..500)) {
            for trace in caller.map(|caller| self.failed_paths(caller)).unwrap_or_default().iter().take(1) {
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
        let Some(caller) = caller else {
            let node = sent.request.other_node.as_ref().unwrap_or(&sent.from.name);
            finding.subject = Subject::Node(node.clone());
            finding.remedy(remedy!("paths/examine-port", node, port = sent.request.front.addr.port()));
            return self.answer.found.push(finding);
        };
        if let Some((client, _)) = caller.read {
            if let Some(error) = last_error(&client.repeated) {
                finding.summary += &format!("; {name} keeps logging: {error}");
            } else if let Some(error) = last_error(&client.errors) {
                // It may be old, and about another request.
                self.hop(State::Unknown, format!("{name} logs no error"), format!("its last one: {error}"));
            }
        }
        let updated = caller.service.filter(|service| {
            SuspectUpdate::is_recent(service, self.view) && has_way_back(service, self.view)
        });
        if let Some(service) = updated {
            self.hop(
                State::Unknown,
                format!("the last update of {name} is sound"),
                format!("it changed {}", changes(service)),
            );
        }
        // A path that no server knows may just be mistyped, which is no reason to roll anything back.
        let is_served =
            sent.request.backends.iter().flat_map(|backend| &backend.tasks).any(Exchange::succeeded);
        let may_be_typo = sent.request.front.reply == Reply::Status(404) && !is_served;
        // A warning of the run that knows the reason has the better remedy.
        let known = self
            .answer
            .related
            .iter()
            .find(|related| related.known_error.is_some())
            .and_then(|related| related.remedy.clone());
        finding.remedy(match (sent.request.front.reply, updated.filter(|_| !may_be_typo), known) {
            (Reply::Unreachable, ..) => {
                let node = sent.request.other_node.as_ref().unwrap_or(&sent.from.name);
                remedy!("paths/examine-port", node, port = sent.request.front.addr.port())
            }
            (_, Some(service), _) => roll_back(service),
            (_, None, Some(remedy)) => remedy,
            (_, None, None) => remedy!("paths/read-request-log", Target::AnyManager, name),
        });
        self.answer.found.push(finding);
    }

    pub(super) fn wrong_certificate(&mut self, sent: Sent<'a>, name: &str, summary: String) {
        let mut remedy = remedy!("paths/replace-certificate", Target::AnyManager, name);
        if let Some(service) = self.caller(name).and_then(|caller| caller.service) {
            remedy = or_roll_back(remedy, service, self.view);
        }
        self.answer.found.push(failed(sent, name, summary).remedy(remedy).clone());
    }
}

fn failed(sent: Sent<'_>, service: &str, summary: String) -> Finding {
    let shown = |exchange: &Exchange| {
        Evidence::value(sent.request, format!("GET at {} {}", exchange.addr, describe(exchange)))
    };
    let mut out = Findings::of(&REQUEST_FAILED);
    let finding = out.report(Subject::Service(service.to_owned()), summary, shown(&sent.request.front));
    for task in sent.request.backends.iter().flat_map(|backend| &backend.tasks) {
        finding.with(shown(task));
    }
    finding.clone()
}
