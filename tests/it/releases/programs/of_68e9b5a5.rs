//! The fields and methods that release 68e9b5a5 added. This file never changes.

use super::{Entries, any};

fn program(entries: &Entries) -> Option<()> {
    let diagnosis = &entries.diagnosis;
    uses! { diagnosis: services, change, observed, open_steps }
    let snapshot = &entries.snapshot;
    let policy = &entries.policy;
    uses! { policy: baseline, urls, notices }
    let run = &entries.run;
    uses! { run: notify }
    let asked = &entries.asked;
    uses! { asked: is_offline() }
    let service_map = diagnosis.services.as_ref()?;
    uses! { service_map: services, networks, trees() }
    let cause = &diagnosis.findings[0];
    uses! { cause: findings(), severity() }
    let observation = &diagnosis.observed[0];
    uses! { observation: condition, subject, state, basis, evidence, vantage, at }
    let step = &diagnosis.next[0];
    uses! { step: by_hand(), is_alternative(), logged(), effect() }
    let host = &snapshot.hosts[0];
    uses! { host: withheld, request, usage, losses, details }
    let service = &snapshot.services.get().ok()?.value[0];
    uses! { service: changed_parts, edits, replaced_configs, previous_template, restart_window,
    named_servers(), was_just_updated(any()) }
    let stack = &snapshot.stack.get().ok()?.value;
    let url = &policy.urls[0];
    uses! { url: tls, host, port, path, path_alone(), is_for(""), authority() }
    let source = &run.source;
    uses! { source: request, request_at, focus }
    let notify = &run.notify;
    uses! { notify: urls, notify_after }
    let stack_file = asked.stack.as_ref()?;
    uses! { stack_file: all() }
    let mapped = &service_map.services[0];
    uses! { mapped: name, tasks, wanted, ports, error, calls, state() }
    let finding = &cause.finding;
    uses! { finding: evidence, unsettled, gist, vantage, on_nodes, peers, flows, rests_on, needs,
    named_update, broken(), places(), is_past(any()) }
    let effect = &step.effect();
    uses! { effect: risk(), needs_two_facts(), warning() }
    let engine_process = &host.engine.get().ok()?.value;
    let interface = &host.interfaces.get().ok()?.value[0];
    uses! { interface: blocked }
    let disk = &host.disk.get().ok()?.value;
    uses! { disk: largest }
    let client = &host.clients.get().ok()?.value[0];
    uses! { client: fails_since_start, meanwhile, quoted_setting, requests, present_errors() }
    let engine_namespaces = &host.engine_namespaces.get().ok()?.value;
    let log = &host.log.get().ok()?.value;
    uses! { log: extent, date_of(any()) }
    let request = &host.request.get().ok()?.value;
    uses! { request: digest, other_node, service, front, backends, routing }
    let usage = &host.usage.get().ok()?.value[0];
    uses! { usage: container, service, gauges, stopped, is_overloaded, processes, connections }
    let loss = &host.losses.get().ok()?.value[0];
    uses! { loss: origin, target, sightings, end, obstacle, firewall, is_route_to_clients() }
    let detail = &host.details.get().ok()?.value[0];
    uses! { detail: service, output, files, unmounted, covered }
    let engine_service = &host.engine_service();
    uses! { engine_service: command(swarm_facts::engine::EngineAction::Start) }
    let hidden = &service.hidden;
    uses! { hidden: withheld }
    let edit = &service.edits[0];
    uses! { edit: name, old, new }
    let text = &stack.text;
    uses! { text: line(any()), line_of_key("") }
    let surroundings = &stack.surroundings.get().ok()?.value;
    uses! { surroundings: dotenv_flaw }
    let remedy = finding.remedy.as_ref()?;
    uses! { remedy: relocation, effect(), risk() }
    let flow = &finding.flows[0];
    uses! { flow: protocol, port }
    let process = engine_process.process.as_ref()?;
    uses! { process: min_api_variable }
    let bulk = &disk.largest[0];
    uses! { bulk: path, bytes, is_file, is_inside }
    let dependency = &client.dependencies[0];
    uses! { dependency: port_is_logged }
    let requests = &client.requests[0];
    uses! { requests: route, upstream, total, failed, slow, streak, status, at, lapsed }
    let idle_interface = &engine_namespaces.idle[0];
    uses! { idle_interface: blocked }
    let exchange = &request.front;
    uses! { exchange: addr, certificate, reply, took_ms, succeeded(), is_slow() }
    let request_backend = &request.backends[0];
    uses! { request_backend: host, port, tasks }
    let routing = request.routing.as_ref()?;
    uses! { routing: routed, file, line }
    let gauge = &usage.gauges[0];
    uses! { gauge: resource, used, limit, hits, is_reached(), was_reached() }
    let processes = &usage.processes[0];
    uses! { processes: line, state, count }
    let connections = &usage.connections[0];
    uses! { connections: peer, port, is_inbound, count }
    let sighting = &loss.sightings[0];
    uses! { sighting: namespace, interface, leaves, is_reply, from, to, tunnel }
    let folded = &detail.output.as_ref()?[0];
    uses! { folded: at, count, line }
    let file = &detail.files[0];
    uses! { file: path, text, removed, added }
    let unmounted = &detail.unmounted[0];
    uses! { unmounted: folder, files, container, is_lost }
    let relocation = remedy.relocation.as_ref()?;
    uses! { relocation: manager, old, new }
    let served = exchange.certificate.as_ref()?;
    uses! { served: not_before, not_after, has_name, is_trusted }
    Some(())
}
