//! The hops of a connection from a container.

use super::{AnswerBuilder, State, Unknown, state_of};
use std::collections::BTreeSet;
use swarm_facts::connection::{Dependency, Origin};
use swarm_model::conditions::Statement;
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::listening::deaf;
use swarm_model::paths::{ClientService, PathFailure, Server, StrayAddress, Trace, caller_meant, summary};
use swarm_model::phrase::join_names;
use swarm_model::{Condition, Severity, Subject};

impl<'a, 'v> AnswerBuilder<'a, 'v> {
    /// The service or container with this name.
    pub(super) fn caller(&self, name: &str) -> Option<&'v ClientService<'a>> {
        self.callers
            .iter()
            .find(|it| it.name == name || it.container.is_some_and(|(client, _)| client.name == name))
    }

    pub(super) fn runs_here(&mut self, caller: &ClientService<'a>) -> bool {
        match (caller.service, caller.container) {
            (Some(service), _) => self.runs(&Server::of(service, &[], self.ctx)),
            (None, container) => {
                let (state, detail) = match container {
                    Some((_, node)) => (State::Holds, format!("on {node}")),
                    None => (State::Unknown, "its container is on a node that was not examined".to_owned()),
                };
                // Without the list of services, one container does not show that its service has all its tasks.
                let part = if caller.is_plain() { "" } else { "a container of " };
                self.hop(
                    Condition::Running,
                    caller.name,
                    state,
                    format!("{part}{} runs", caller.name),
                    detail,
                );
                true
            }
        }
    }

    pub(super) fn connection(&mut self, client: &str, host: &str, port: Option<u16>) -> Result<(), Unknown> {
        let Some(caller) = caller_meant(client, self.callers, self.ctx) else {
            // A service that is scaled to 0 connects to nothing.
            self.name(client)?;
            let what = format!("{client} reaches {}", Dependency::new(host, port, Origin::Asked));
            self.hop(
                Condition::Reach,
                client,
                State::Unknown,
                what,
                "it was not probed; the client has to be a running service or container",
            );
            return Ok(());
        };
        self.runs_here(caller);
        self.follow(caller, host, port);
        Ok(())
    }

    /// The hops from a client to a host, up to the first that is broken.
    pub(super) fn follow(&mut self, caller: &ClientService<'a>, host: &str, port: Option<u16>) {
        let dependency = caller
            .dependency(host, port)
            .cloned()
            .unwrap_or_else(|| Dependency::new(host, port, Origin::Asked));
        let trace = Trace::of(caller, &dependency, self.ctx);
        self.hops_of(&trace);
        if let Some((severity, summary)) = self.relate_to_path(&trace)
            && self.answer.hops.iter().all(|hop| hop.state != State::Broken)
        {
            self.hop(
                Condition::Reach,
                caller.name,
                state_of(severity),
                statement!("{} reaches {dependency}", "{} cannot reach {dependency}", caller.name),
                summary,
            );
        }
        if let Some((_, node)) = caller.container.filter(|_| trace.server.is_none() && trace.has_connected())
        {
            self.large_packets_outside(node);
        }
    }

    /// A probe is small, so it passes where the answers of a server do not.
    fn large_packets_outside(&mut self, node: &swarm_facts::NodeName) {
        let here = Subject::Node(node.clone());
        if let Some(finding) =
            self.model.found.iter().find(|finding| {
                finding.check == swarm_checks::network::GATEWAY_MTU.id && finding.subject == here
            })
        {
            self.hop_at(
                Condition::PathMtu,
                here.clone(),
                State::Unknown,
                "large packets pass",
                finding.summary.clone(),
            );
            self.answer.related.push(finding.clone());
        }
    }

    fn hops_of(&mut self, trace: &Trace<'a, '_>) {
        let Trace { caller, dependency, server, fault } = trace;
        let resolves = statement!("{} resolves", "{} does not resolve", dependency.host);
        let network = server
            .as_ref()
            .and_then(|it| Some(format!("to {} on {}", it.name, network_name(it.network?, self.ctx))));
        let addrs = trace.resolved().map(|addrs| format!("to {}", join_names(addrs)));
        match (fault, network.or(addrs)) {
            (Some(PathFailure::NoSharedNetwork), _) => {
                return self.hop(Condition::Name, caller.name, State::Broken, resolves, "no shared network");
            }
            (
                Some(
                    PathFailure::NoSuchName(_)
                    | PathFailure::DesktopName
                    | PathFailure::OnlyInHosts(_)
                    | PathFailure::NoRecord
                    | PathFailure::Outside(None),
                ),
                _,
            ) => {
                return self.hop(
                    Condition::Name,
                    caller.name,
                    State::Broken,
                    resolves,
                    format!("not in {}", caller.name),
                );
            }
            (Some(fault @ PathFailure::Stray(stray)), _) => {
                let state = if *stray == StrayAddress::JustVacated { State::Unknown } else { State::Broken };
                let what = statement!("{dependency} answers", "{dependency} does not answer");
                return self.hop(Condition::Reach, caller.name, state, what, summary(trace, fault, self.ctx));
            }
            (Some(PathFailure::GaveUp(_)), _) => {
                return self.hop(
                    Condition::Reach,
                    caller.name,
                    State::Broken,
                    statement!("{} connects", "{} no longer connects", caller.name),
                    "it has given up",
                );
            }
            (Some(PathFailure::Itself(_)), _) => {
                return self.hop(
                    Condition::Reach,
                    caller.name,
                    State::Broken,
                    statement!("{dependency} answers", "{dependency} does not answer"),
                    "it is the container itself",
                );
            }
            // A service without tasks has no record. The next hop says that none runs.
            (Some(PathFailure::NoTask), _) if trace.lookup_failed() => {}
            (_, Some(_)) if trace.lookup_failed() => {
                let detail = "the lookup failed, and the tasks that would explain it were not seen";
                self.hop(Condition::Name, caller.name, State::Unknown, resolves, detail);
            }
            (_, Some(detail)) => self.hop(Condition::Name, caller.name, State::Holds, resolves, detail),
            (_, None) => return self.unprobed(resolves, caller),
        }
        if server.as_ref().is_some_and(|server| !self.runs(server)) {
            if self.answer.hops.last().is_some_and(|hop| hop.state == State::Holds) {
                self.hop(
                    Condition::Reach,
                    caller.name,
                    State::Broken,
                    statement!("{dependency} answers", "{dependency} does not answer"),
                    "no task runs",
                );
            }
            return;
        }
        let Some(port) = dependency.port else { return };
        let took = trace
            .connects()
            .map(|it| it.took_us)
            .min()
            .map(|us| format!("{}.{} ms", us / 1000, us % 1000 / 100));
        let Some(server) = server else {
            let what = statement!("{dependency} accepts connections", "{dependency} accepts no connections");
            return match (fault, trace.connects().next()) {
                (Some(_), Some(connect)) => {
                    self.hop(Condition::Reach, caller.name, State::Broken, what, connect.outcome.to_string())
                }
                (None, Some(_)) => {
                    self.hop(Condition::Reach, caller.name, State::Holds, what, took.unwrap_or_default())
                }
                (_, None) => self.unprobed(what, caller),
            };
        };
        let (passes, listens) = (
            statement!("packets reach {}", "packets do not reach {}", server.name),
            statement!("{} listens on {port}", "{} does not listen on {port}", server.name),
        );
        match (fault, took) {
            (Some(PathFailure::Unanswered(_)), _) => {
                return self.hop(Condition::Delivery, caller.name, State::Broken, passes, "no answer");
            }
            (_, Some(took)) => self.hop(Condition::Delivery, caller.name, State::Holds, passes, took),
            (_, None) => self.unprobed(passes, caller),
        }
        let accepts = server
            .instances
            .iter()
            .any(|it| it.netns.is_some_and(|ns| deaf(&ns.listeners, &it.addrs, port).is_none()));
        match fault {
            Some(PathFailure::Refused(_, Some(why))) => self.hop(
                Condition::Listening,
                server.name,
                State::Broken,
                listens,
                format!("it listens {why}"),
            ),
            Some(PathFailure::Refused(task, None)) => {
                self.hop(Condition::Listening, server.name, State::Broken, listens, "connection refused");
                self.answer.elsewhere.extend(task.node.clone());
            }
            _ if accepts => {
                self.hop(Condition::Listening, server.name, State::Holds, listens, "its socket was seen")
            }
            _ if trace.has_connected() => {
                self.hop(Condition::Listening, server.name, State::Holds, listens, "a probe connects")
            }
            _ => self.not_examined(Condition::Listening, listens, server),
        }
        // Traefik connects to the tasks, and not to their VIP.
        if dependency.origin == Origin::Label {
            return;
        }
        if let Some((network, (_, node))) = server.network.zip(caller.container) {
            self.balanced(server.name, Some((network, node)));
        }
        if let Some(PathFailure::Vip) = fault {
            self.hop(
                Condition::Vip,
                server.name,
                State::Broken,
                statement!("the VIP of {} answers", "the VIP of {} does not answer", server.name),
                "only its tasks do",
            );
        }
    }

    /// One hop for each host that the client is known to need.
    pub(super) fn dependencies(&mut self, caller: &ClientService<'a>) {
        let mut shown = BTreeSet::new();
        let mut traces: Vec<_> =
            caller.dependencies.iter().map(|it| Trace::of(caller, it, self.ctx)).collect();
        // Several settings and the output may name one host; a failure that was seen says most.
        traces.sort_by_cached_key(|trace| !trace.is_tried());
        for trace in traces.into_iter().filter(|trace| shown.insert(trace.dependency.to_string())) {
            let what = statement!("{} reaches {}", "{} cannot reach {}", caller.name, trace.dependency);
            let is_other = trace.server.as_ref().is_some_and(|it| it.name != caller.name);
            if let Some((severity, summary)) = self.relate_to_path(&trace) {
                self.hop(Condition::Reach, caller.name, state_of(severity), what, summary);
                continue;
            }
            match &trace.fault {
                Some(PathFailure::NoTask)
                    if trace.is_forwarding()
                        && trace.server.as_ref().and_then(|server| server.service?.replicas) == Some(0) => {}
                Some(PathFailure::Vip) if trace.dependency.origin == Origin::Label => {}
                Some(fault) if is_other || trace.is_tried() => self.hop(
                    Condition::Reach,
                    caller.name,
                    State::Unknown,
                    what,
                    summary(&trace, fault, self.ctx),
                ),
                None if !trace.is_clear(self.ctx) => {
                    let detail = format!("the tasks of {} were not seen", trace.target());
                    self.hop(Condition::Reach, caller.name, State::Unknown, what, detail);
                }
                None if trace.has_connected() => {
                    self.hop(Condition::Reach, caller.name, State::Holds, what, "a probe connects")
                }
                // Without a port there was nothing to connect to.
                None if trace.dependency.port.is_none() && trace.resolved().is_some() => {
                    let addrs = trace.resolved().map(join_names).unwrap_or_default();
                    self.hop(
                        Condition::Name,
                        caller.name,
                        State::Holds,
                        format!("{} resolves {}", caller.name, trace.dependency),
                        format!("to {addrs}"),
                    );
                }
                None if is_other => self.unprobed(what, caller),
                _ => {}
            }
        }
    }

    /// Notes the findings about a connection, or about the server at which it breaks; returns the summary of the worst.
    pub(super) fn relate_to_path(&mut self, trace: &Trace<'a, '_>) -> Option<(Severity, String)> {
        let (ends, server) = (trace.ends(), Subject::workload(trace.target()));
        let is_broken = trace.fault.is_some();
        self.relate(|finding| {
            let is_of_route = trace.is_forwarding()
                && (finding.shows(Condition::Proxy) || finding.shows(Condition::Loaded));
            finding.connections.contains(&ends)
                || (is_broken || is_of_route) && finding.connections.is_empty() && finding.cuts_off(&server)
        })
    }

    /// A hop that needs a probe from a container of the client.
    fn unprobed(&mut self, what: Statement, caller: &ClientService<'a>) {
        match caller.service.filter(|_| caller.container.is_none()) {
            Some(service) => self.not_examined(Condition::Reach, what, &Server::of(service, &[], self.ctx)),
            None => self.hop(Condition::Reach, caller.name, State::Unknown, what, "it was not probed"),
        }
    }
}
