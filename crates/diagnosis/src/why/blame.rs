//! The reason why a request breaks at one service: a finding of the run, a lost packet, or a lead at that service.

use super::request::{SentRequest, describe};
use super::{AnswerBuilder, State, is_about};
use swarm_checks::service::lost_packet;
use swarm_checks::service::serving::{self, Hypothesis, Symptom};
use swarm_facts::NodeName;
use swarm_facts::connection::request::{Backend, Exchange, Reply};
use swarm_facts::loss::Namespace;
use swarm_model::conditions::Layer;
use swarm_model::paths::listening::{ListenerMismatch, deaf};
use swarm_model::paths::{ClientService, PathFailure, Server, Trace};
use swarm_model::remedies::roll_back::or_roll_back;
use swarm_model::{Condition, Evidence, Finding, Findings, Severity, Subject, Target};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn blame_backend(
        &mut self,
        sent: SentRequest<'a>,
        proxy: &ClientService<'a>,
        backend: &Backend,
        failure: Option<&Exchange>,
    ) {
        let name = Server::behind(&backend.host, proxy, self.ctx)
            .map_or(backend.host.as_str(), |server| server.name);
        // The probes come after the request. By then, a task that was killed has lost its name and its address.
        if let Some(refusal) = failure.filter(|failure| failure.reply == Reply::Refused)
            && let Some(lead) = self.blocking_limit(name, refusal)
        {
            return self.report(sent, name, format!("the request to {name} is refused"), lead);
        }
        if failure.is_none_or(|failure| matches!(failure.reply, Reply::Refused | Reply::Unreachable)) {
            self.follow(proxy, &backend.host, Some(backend.port));
        }
        // A backend that does not know the page may be the wrong one, and the proxy chose it.
        if sent.request.front.reply == Reply::Status(404) {
            let is_new =
                proxy.service.is_some_and(|service| service.was_just_updated(self.ctx.snapshot.taken));
            let place = sent
                .request
                .routing
                .as_ref()
                .map(|at| format!(" (line {} of {})", at.line, at.file))
                .unwrap_or_default();
            let symptom = format!("{} forwards the request to {name}{place}, which answers 404", proxy.name);
            return self.blame(sent, if is_new { proxy.name } else { name }, symptom);
        }
        let symptom = match failure {
            Some(failure) => format!("the request to {name} {}", describe(failure)),
            None => format!("{} forwards to {name}, which has no task on its networks", proxy.name),
        };
        self.blame_last(sent, name, symptom);
    }

    /// The limit that keeps a service from listening. One that listens somewhere else has another reason to refuse a request.
    fn blocking_limit(&self, name: &str, refusal: &Exchange) -> Option<Hypothesis> {
        let inside = self.caller(name).and_then(|caller| caller.container);
        match inside.and_then(|(task, _)| deaf(&task.listeners, &[refusal.addr.ip()], refusal.addr.port())) {
            Some(ListenerMismatch::Elsewhere(_) | ListenerMismatch::OtherPorts(_)) => None,
            Some(ListenerMismatch::Silent) | None => serving::blocking_limit(name, self.ctx),
        }
    }

    /// Blames the last service behind this one that is seen to fail.
    pub(super) fn blame_last(&mut self, sent: SentRequest<'a>, name: &str, symptom: String) {
        let has_error = |service: &str| {
            self.model
                .found
                .iter()
                .any(|finding| finding.severity == Severity::Error && is_reason_at(finding, service))
        };
        let chain = self
            .caller(name)
            .map(|first| serving::chain(first, sent.symptom(), self.callers, &has_error, self.ctx));
        match chain.unwrap_or_default()[..] {
            [_, .., last] => {
                self.blame(sent, last.name, format!("{symptom}, and {name} depends on {}", last.name))
            }
            _ => self.blame(sent, name, symptom),
        }
    }

    /// Gives the answer a cause at this service. A failure is never left without one.
    pub(super) fn blame(&mut self, sent: SentRequest<'a>, name: &str, symptom: String) {
        let caller = self.caller(name);
        let mut nodes: Vec<NodeName> = vec![sent.node(self.ctx)];
        let mut involved = caller.map(|caller| serving::servers(caller, self.ctx)).unwrap_or_default();
        involved.extend(caller.and_then(|caller| Some(Server::of(caller.service?, &[], self.ctx))));
        nodes.extend(
            involved.iter().flat_map(|server| &server.instances).filter_map(|task| task.node.clone()),
        );

        // A page that is not found has nothing to do with the connections that the service makes for other pages.
        let is_not_found = matches!(sent.request.front.reply, Reply::Status(400..500));
        let mut may_lose_packets = sent.symptom() == Symptom::Delay || sent.has_unreached_backend();
        if is_not_found {
            self.relate(|finding| {
                is_reason_at(finding, name)
                    && finding.broken().all(|condition| condition.layer() == Layer::Task)
            });
        } else {
            if let Some(trace) = caller.and_then(|caller| self.failed_path(caller)) {
                may_lose_packets |= matches!(trace.fault, Some(PathFailure::Unanswered(_)));
                let summary = self.explain(&trace);
                self.hop(State::Broken, format!("{name} reaches {}", trace.dependency), summary);
            }
            self.relate(|finding| {
                is_reason_at(finding, name) || may_lose_packets && breaks_overlay(finding, &nodes)
            });
        }
        let is_known = !self.answer.found.is_empty()
            || self.answer.related.iter().any(|finding| finding.severity == Severity::Error);
        let mut is_settled = is_known && !may_lose_packets;
        if is_known {
            self.answer.blamed = Some(name.to_owned()).filter(|_| !may_lose_packets);
        } else {
            let lead = self.lead(sent, caller, &involved, may_lose_packets);
            is_settled = lead.is_reason;
            self.report(sent, name, symptom, lead);
        }
        if !is_settled {
            nodes.retain(|node| !self.ctx.is_examined(node));
            self.answer.elsewhere.extend(nodes);
        }
    }

    fn lead(
        &self,
        sent: SentRequest<'a>,
        caller: Option<&ClientService<'a>>,
        involved: &[Server<'a>],
        may_lose_packets: bool,
    ) -> Hypothesis {
        let is_involved = |end: &Namespace| matches!(end, Namespace::Task { service, .. } if involved.iter().any(|server| server.name == service));
        let losses =
            lost_packet::losses(self.ctx).filter(|(_, loss)| may_lose_packets && is_involved(&loss.end));
        if let Some(lost) =
            losses.map(|(host, loss)| lost_packet::lead(host, loss, self.ctx)).find(|lead| lead.is_reason)
        {
            return lost;
        }
        let Some(caller) = caller else {
            let remedy =
                remedy!("paths/examine-port", &sent.node(self.ctx), port = sent.request.front.addr.port());
            return Hypothesis { clause: String::new(), remedy, is_reason: false };
        };
        let mut lead = serving::lead(caller, sent.symptom(), self.ctx);
        // The proxy itself goes wrong, and its config is new.
        let new_config = |service: &&swarm_facts::service::Service| {
            service.was_just_updated(self.ctx.snapshot.taken) && !service.replaced_configs.is_empty()
        };
        if let Some(proxy) = caller
            .service
            .filter(new_config)
            .filter(|service| sent.request.service.as_ref() == Some(&service.name))
            && !lead.is_reason
            && !sent.request.backends.is_empty()
        {
            lead.remedy = swarm_model::remedies::roll_back::roll_back(proxy);
        }
        // A warning about the service is a better next step than reading its log.
        let warning = self.answer.related.iter().find(|finding| is_reason_at(finding, caller.name));
        if let Some(Finding { summary, remedy: Some(remedy), .. }) =
            warning.filter(|_| lead.clause.is_empty() && !lead.is_reason)
        {
            (lead.clause, lead.remedy) = (format!("; {summary}"), remedy.clone());
        }
        lead
    }

    /// The first connection of a service that fails both in its log and in our probe.
    fn failed_path<'c>(&self, caller: &'c ClientService<'a>) -> Option<Trace<'a, 'c>> {
        let mut traces = caller.dependencies.iter().map(|dependency| Trace::of(caller, dependency, self.ctx));
        traces.find(|trace| trace.fault.is_some() && trace.is_tried())
    }

    /// Adds the finding for the request.
    pub(super) fn report(&mut self, sent: SentRequest<'a>, name: &str, symptom: String, lead: Hypothesis) {
        let mut finding = failed(sent, name, symptom);
        if self.caller(name).is_none() {
            finding.subject = Subject::Node(sent.node(self.ctx));
        }
        finding.with_all(
            lost_packet::losses(self.ctx)
                .filter_map(|(host, loss)| lost_packet::evidence(host, loss))
                .take(2),
        );
        if sent.request.front.succeeded() {
            finding.severity(Severity::Warning);
        }
        if !lead.is_reason {
            self.suspect(name);
            self.answer
                .leads
                .retain(|other| !lead.clause.contains(other.rsplit(": ").next().unwrap_or(other)));
        }
        lead.complete(&mut finding);
        self.answer.found.push(finding);
    }

    pub(super) fn wrong_certificate(&mut self, sent: SentRequest<'a>, name: &str, summary: String) {
        let mut remedy = remedy!("paths/replace-certificate", Target::AnyManager, name);
        if let Some(service) = self.caller(name).and_then(|caller| caller.service) {
            remedy = or_roll_back(remedy, service, self.ctx);
        }
        self.answer.found.push(failed(sent, name, summary).remedy(remedy).clone());
    }
}

/// Whether a finding is about the service, and says more than that its requests fail.
fn is_reason_at(finding: &Finding, service: &str) -> bool {
    is_about(finding, service) && !finding.role.shows.contains(&Condition::Serving)
}

fn breaks_overlay(finding: &Finding, nodes: &[NodeName]) -> bool {
    use Condition::{Devices, Fdb, Overlay, PathMtu, Payload};
    finding.broken().any(|condition| matches!(condition, Devices | Fdb | Overlay | PathMtu | Payload))
        && nodes.iter().any(|node| finding.affected_by(&Subject::Node(node.clone())))
}

fn failed(sent: SentRequest<'_>, service: &str, summary: String) -> Finding {
    let shown = |exchange: &Exchange| {
        Evidence::value(sent.request, format!("GET at {} {}", exchange.addr, describe(exchange)))
    };
    let mut out = Findings::new(&swarm_checks::request_failed::META);
    let finding = out.report(Subject::Service(service.to_owned()), summary, shown(&sent.request.front));
    for task in sent.request.backends.iter().flat_map(|backend| &backend.tasks) {
        finding.with(shown(task));
    }
    finding.clone()
}
