//! The hops of a service: its tasks, its published ports, and what it connects to.

use super::{AnswerBuilder, State, is_about};
use swarm_facts::NodeName;
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::service::{PublishedPort, Service};
use swarm_model::Subject;
use swarm_model::conditions::{Statement, observe};
use swarm_model::paths::listening::{self, deaf};
use swarm_model::paths::{Instance, Server};
use swarm_model::{Condition, Severity};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn service(&mut self, service: &'a Service) {
        let server = Server::of(service, &[], self.ctx);
        self.runs(&server);
        if service.ports.iter().any(|port| port.ingress) {
            self.mesh();
        }
        for port in service.ports.iter().filter(|port| port.protocol == Some(Protocol::Tcp)) {
            self.published(&server, port);
        }
        if let Some(netns) =
            server.instances.iter().find_map(|it| it.netns).filter(|_| service.ports.is_empty())
        {
            self.sockets(&service.name, &netns.listeners);
        }
        self.app(&service.name);
        self.caller(&service.name).into_iter().for_each(|caller| self.dependencies(caller));
        self.data(&service.name);
        self.other_errors(&service.name);
    }

    /// Relates all findings about a service, and shows an error that none of the hops so far does.
    pub(super) fn other_errors(&mut self, service: &str) {
        if let Some((Severity::Error, summary)) = self.relate(|finding| is_about(finding, service))
            && self.answer.hops.iter().all(|hop| hop.state != State::Broken)
        {
            self.hop(
                Condition::Working,
                service,
                State::Broken,
                statement!("{service} works", "{service} fails"),
                summary,
            );
        }
        if let Some(gap) = self.diagnosis.start_of(&Subject::workload(service))
            && self.answer.hops.iter().all(|hop| hop.state == State::Holds)
        {
            self.hop(
                Condition::Working,
                service,
                State::Unknown,
                format!("{service} has started"),
                gap.why.to_string(),
            );
        }
    }

    /// Where a program listens. One without a socket may be no server, and gets no hop.
    pub(super) fn sockets(&mut self, name: &str, listeners: &[Listener]) {
        let (what, shown) = (format!("{name} listens"), listening::shown(listeners));
        if listening::sockets(listeners).any(|socket| !socket.addr.is_loopback()) {
            self.hop(Condition::Listening, name, State::Holds, what, shown);
        } else if listening::sockets(listeners).next().is_some() {
            self.hop(
                Condition::Listening,
                name,
                State::Unknown,
                what,
                format!("only {shown}, which no other container reaches"),
            );
        }
    }

    /// Whether it runs all its tasks; returns whether any runs.
    pub(super) fn runs(&mut self, server: &Server<'a>) -> bool {
        let counted = observe::replicas(server, self.ctx);
        // Between two exits, a task that keeps crashing is listed as running.
        let mut evaluation = self
            .model
            .evaluate(&[Condition::Replicas, Condition::Running], &|place| *place == counted.subject);
        // The number of tasks says more here than a finding, which is shown as the cause.
        if counted.state == evaluation.state() {
            evaluation.deciding.clear();
        }
        evaluation.add(counted);
        if evaluation.state() == State::Broken {
            self.relate(|finding| is_about(finding, server.name));
        }
        self.present(statement!("{} runs", "{} does not run all its tasks", server.name), evaluation);
        !server.instances.is_empty()
    }

    pub(super) fn mesh(&mut self) {
        use Condition::{
            Backends, Balancer, Chains, ForwardRules, Forwarding, Ingress, IngressSandbox, Ipvs, MeshRules,
        };
        let needed =
            [Ipvs, Chains, Forwarding, ForwardRules, Ingress, IngressSandbox, MeshRules, Balancer, Backends];
        self.present(
            statement!("the routing mesh works", "the routing mesh is broken"),
            self.model.evaluate(&needed, &|_| true),
        );
    }

    /// Whether the tasks listen where a published port leads.
    pub(super) fn published(&mut self, server: &Server<'a>, port: &PublishedPort) {
        if port.ingress {
            self.balanced(server.name, None);
        }
        let is_delivered = port.ingress && self.delivered(server.name, port.published);
        let is_delivered = self.accepts_connections(server.name, port.published) || is_delivered;
        let what = statement!("{} listens on {}", "{} does not listen on {}", server.name, port.target);
        let why = |instance: &Instance<'_>| {
            let netns = instance.netns?;
            let addrs = netns.interfaces.iter().flat_map(|it| &it.addresses).map(|it| it.addr);
            Some(deaf(
                &netns.listeners,
                &addrs.filter(|it| it.is_ipv4() && !it.is_loopback()).collect::<Vec<_>>(),
                port.target,
            ))
        };
        let seen: Vec<_> = server.instances.iter().filter_map(why).collect();
        let subject = Subject::Service(server.name.to_owned());
        let published = self.model.evaluate(&[Condition::Published], &|place| *place == subject);
        match seen.iter().flatten().next() {
            Some(why) => {
                self.answer.related.extend(published.findings.into_iter().cloned());
                self.hop(Condition::Published, server.name, State::Broken, what, format!("it listens {why}"));
            }
            _ if !published.deciding.is_empty() => self.present(what, published),
            _ if server.instances.is_empty() => {}
            _ if seen.is_empty() && !is_delivered => self.not_examined(Condition::Published, what, server),
            _ => self.hop(
                Condition::Published,
                server.name,
                State::Holds,
                what,
                format!("published as {}", port.published),
            ),
        }
    }

    /// A hop that only the nodes of these tasks show.
    pub(super) fn not_examined(&mut self, condition: Condition, what: Statement, server: &Server<'_>) {
        let is_other = |node: &&NodeName| !self.ctx.is_examined(node);
        let node = server.instances.iter().filter_map(|it| it.node.as_ref()).find(is_other).cloned();
        let detail = node.as_ref().map_or_else(
            || "it was not probed".to_owned(),
            |node| format!("its task on {node} was not examined"),
        );
        self.hop(condition, server.name, State::Unknown, what, detail);
        self.answer.elsewhere.extend(node);
    }
}
