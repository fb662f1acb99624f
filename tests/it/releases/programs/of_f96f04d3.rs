//! The fields and methods that release f96f04d3 has. This file never changes.

use super::{Entries, any};

fn program(entries: &Entries) -> Option<()> {
    let diagnosis = &entries.diagnosis;
    uses! { diagnosis: header, map, findings, verdicts, ignored, notes, collected, next, timeline, open(),
    not_examined(), exit_code(any(), any()), count(any()), all_findings() }
    let snapshot = &entries.snapshot;
    uses! { snapshot: taken, hosts, cluster, nodes, services, tasks, stack }
    let bundle = &entries.bundle;
    uses! { bundle: manifest, artifacts, entries(any()) }
    let policy = &entries.policy;
    uses! { policy: catalogue, selection, severities, thresholds, ignores, fail_on, allow_unknown }
    let member = &entries.member;
    uses! { member: snapshot, manifest }
    let matrix = &entries.matrix;
    uses! { matrix: host, taken, took_ms, listened_ms, peers, why, paths() }
    let difference = &entries.difference;
    uses! { difference: before, after, notes, new, resolved, unchanged, changes }
    let run = &entries.run;
    uses! { run: source, fleet, bundle, save, output, gate, wait, watch, stats, fix, fixing }
    let asked = &entries.asked;
    uses! { asked: join, stack, clocks }
    let page = &entries.page;
    uses! { page: verbose, quiet, terminal, elapsed_ms, here }
    let header = &diagnosis.header;
    uses! { header: host, members, engine, api, role, node_id, cluster_id, node_addr, os, kernel, taken,
    took_ms, peers, unprivileged, other_task_nodes }
    let map = &diagnosis.map;
    uses! { map: spots, links }
    let cause = &diagnosis.findings[0];
    uses! { cause: finding, consequences }
    let verdict = &diagnosis.verdicts[0];
    uses! { verdict: check, title, healthy, status, unknown, took, is_open(), open() }
    let ignored = &diagnosis.ignored[0];
    uses! { ignored: finding, excuse }
    let step = &diagnosis.next[0];
    uses! { step: is_manual(), target(), kind(), text(), commands() }
    let timeline = diagnosis.timeline.as_ref()?;
    uses! { timeline: window, nodes, episodes, holes }
    let host = &snapshot.hosts[0];
    uses! { host: name, taken, os, ping, info, version, daemon_json, engine, swarm_state, remembered_managers,
    raft_log, certificate, root_certificate, hosts_file, resolv_conf, interfaces, routes, policy_rules,
    listeners, manager_connections, sysctls, kernel_stats, sandboxes, modules, clock, disk, other_disks,
    memory, probes, neighbours, networks, containers, clients, apps, overlays, engine_namespaces, clocks,
    firewall, log, events, gossip_clients, join, gossip_capture, programs, certified_manager(), is_manager(),
    own_id(), engine_service(), daemon_options(), daemon_json_path(), data_path_port() }
    let cluster = &snapshot.cluster.get().ok()?.value;
    uses! { cluster: id, data_path_port, address_pools, autolock, certificate_seconds, external_cas,
    raft_ticks, task_history, created, updated, issuer, rotating }
    let node = &snapshot.nodes.get().ok()?.value[0];
    uses! { node: id, name, wants_manager, availability, state, message, addr, manager, engine, labels,
    engine_labels, platform, resources, kinds, issuer, plugins }
    let service = &snapshot.services.get().ok()?.value[0];
    uses! { service: id, name, image, replicas, hostname, dnsrr, vips, network_aliases, ports, wanted_ports,
    labels, container_labels, job, command, args, health_test, env, hidden, mounts, log_driver, sysctls,
    capabilities, hosts, previous_image, changed, user, secrets, configs, read_only, secret_files,
    restart_delay, networks, placement, reserved, reserved_kinds, limits, restart, restart_attempts, update,
    update_config, template, stop_grace, updated, has_restart_limit(), stop_seconds(), aliases(), names(),
    is_called(""), goes_by("", ""), has_hostname(""), mounts_engine_socket(), traefik_port(), stack() }
    let task = &snapshot.tasks.get().ok()?.value[0];
    uses! { task: id, service, node, slot, state, desired, message, error, container, exit_code, created,
    since, image, template, addresses, attachments, addresses_on(any()) }
    let stack = &snapshot.stack.get().ok()?.value;
    uses! { stack: name, text, parts, parsed, surroundings, files, locate(any()), path("") }
    let manifest = &bundle.manifest;
    uses! { manifest: schema, tool, host, taken, took_ms, utc_offset_seconds, unprivileged, root, entries }
    let catalogue = &policy.catalogue;
    uses! { catalogue: errors, faults, checks(), rules(), programs(), metas() }
    let severity = policy.severities.values().next()?;
    uses! { severity: as_str() }
    let thresholds = &policy.thresholds;
    uses! { thresholds: disk_free_percent, packet_loss_percent, addresses_used_percent, is_lossy(any()) }
    let fail_on = &policy.fail_on;
    uses! { fail_on: of_plugin() }
    let row = &matrix.peers[0];
    uses! { row: name, addr, paths }
    let side = &difference.before;
    uses! { side: nodes, taken }
    let known_finding = &difference.new[0];
    uses! { known_finding: check, severity, subject, summary, consequence }
    let change = &difference.changes[0];
    uses! { change: node, area, key, before, after }
    let source = &run.source;
    uses! { source: host, context, root, since, timeout, check_timeout, listen, apps, connections }
    let fleet = &run.fleet;
    uses! { fleet: all_nodes, via, nodes, node_timeout, parallel, ssh, hosts, image, with_registry_auth, keep
    }
    let output = &run.output;
    uses! { output: format, reports, verbose, quiet, color, wants_progress() }
    let gate = &run.gate;
    uses! { gate: fail_on, allow_unknown, baseline, ignore, severity, threshold, rules, config }
    let level = run.fix.as_ref()?.as_ref()?;
    uses! { level: as_str() }
    let fixing = &run.fixing;
    uses! { fixing: yes, dry_run, emit_script, confirm, lost, compare, advertise_addr, key_stdin, token_stdin,
    manager, receipts }
    let target = asked.join.as_ref()?;
    uses! { target: manager, token }
    let stack_file = asked.stack.as_ref()?;
    uses! { stack_file: path, content, overrides, name, offline }
    let terminal = &page.terminal;
    uses! { terminal: width, color, links, ascii }
    let here = page.here.as_ref()?;
    uses! { here: fixable }
    let peer_answers = &header.peers[0];
    uses! { peer_answers: name, addr, answers, paths, all_open, echoes }
    let spot = &map.spots[0];
    uses! { spot: label, addr, role, state, availability, looked_at }
    let link = &map.links[0];
    uses! { link: from, to, paths, echo_us, state() }
    let finding = &cause.finding;
    uses! { finding: check, severity, confidence, subject, summary, known_error, remedy, hops, role,
    breaks(any()), ends(), affected_by(any()), is_same_problem(any()), shows_on(any()), evidence() }
    let status = &verdict.status;
    uses! { status: as_str() }
    let excuse = &ignored.excuse;
    uses! { excuse: reason, until, by }
    let window = &timeline.window;
    uses! { window: since, until }
    let episode = &timeline.episodes[0];
    uses! { episode: kind, subject, start, end, what, cause, effects, evidence }
    let hole = &timeline.holes[0];
    uses! { hole: node, what, at }
    let os_release = &host.os.get().ok()?.value;
    uses! { os_release: hostname, pretty_name, id, id_like, kernel, in_container, container, kernel_replaced,
    machine_digest }
    let ping = &host.ping.get().ok()?.value;
    uses! { ping: api_version, swarm }
    let info = &host.info.get().ok()?.value;
    uses! { info: id, name, server_version, data_root, live_restore, swarm, warnings, operating_system,
    security_options, proxy, containerd_store, firewall_backend, is_snap() }
    let version = &host.version.get().ok()?.value;
    uses! { version: engine, api, min_api, program }
    let daemon_json = host.daemon_json.get().ok()?.value.as_ref()?;
    uses! { daemon_json: path, text, written, parsed, key("") }
    let engine_process = &host.engine.get().ok()?.value;
    uses! { engine_process: endpoint, socket, process, others, program, containerd, service, running(),
    accepted(any()) }
    let swarm_state = host.swarm_state.get().ok()?.value.as_ref()?;
    uses! { swarm_state: advertise_addr, local_addr, listen_addr, data_path_addr, remote_addr, data_path_port,
    join_in_progress, manager_port() }
    let remote_manager = &host.remembered_managers.get().ok()?.value[0];
    uses! { remote_manager: node_id, addr }
    let raft_log = host.raft_log.get().ok()?.value.as_ref()?;
    uses! { raft_log: term, index }
    let certificate = host.certificate.get().ok()?.value.as_ref()?;
    uses! { certificate: common_name, unit, organisation, not_before, not_after, written }
    let resolv_conf = &host.resolv_conf.get().ok()?.value;
    uses! { resolv_conf: servers, search, options }
    let interface = &host.interfaces.get().ok()?.value[0];
    uses! { interface: name, index, up, running, no_arp, mtu, kind, mac, addresses, driver, offloads, qdisc,
    network_file, master, peer, holds(any()) }
    let route = &host.routes.get().ok()?.value[0];
    uses! { route: network, prefix, gateway, interface, source, metric, kind }
    let policy_rule = &host.policy_rules.get().ok()?.value[0];
    uses! { policy_rule: priority, kind, from, to, protocol, ports, table, is_by_flow(), errno() }
    let listener = &host.listeners.get().ok()?.value[0];
    uses! { listener: protocol, addr, port, owner, queued }
    let kernel_stats = &host.kernel_stats.get().ok()?.value;
    uses! { kernel_stats: neighbours, conntrack, reverse_path_drops }
    let sandbox = &host.sandboxes.get().ok()?.value[0];
    uses! { sandbox: name, ip_forward, conn_reuse_mode, conntrack_count, conntrack, backends, interfaces,
    has_default_route, rules, changing, connects, serves(any()), backends_of(any()), differences(any()) }
    let clock = &host.clock.get().ok()?.value;
    uses! { clock: synchronised, max_error_us, service }
    let disk = &host.disk.get().ok()?.value;
    uses! { disk: path, size_bytes, available_bytes, inodes, inodes_free, read_only, file_system,
    task_database_bytes, largest_logs }
    let memory = &host.memory.get().ok()?.value;
    uses! { memory: total_bytes, available_bytes }
    let probe = &host.probes.get().ok()?.value[0];
    uses! { probe: peer, attempt, outcome, took_us, burst, answered_by }
    let neighbour = &host.neighbours.get().ok()?.value[0];
    uses! { neighbour: addr, interface, mac, state }
    let network = &host.networks.get().ok()?.value[0];
    uses! { network: id, name, driver, scope, ingress, internal, encrypted, dsr, attachable, mtu, stack,
    bridge, masqueraded, subnets, ip_ranges, config_from, vnis, peers, records, created, endpoints, ports,
    servers, cidrs(), subnet_of(any()), has_namespace("") }
    let container = &host.containers.get().ok()?.value[0];
    uses! { container: id, name, task, service, service_name, image, hostname, pid, paused, created, health,
    ports, attachments, dns, netns, hosts, resolv_conf }
    let client = &host.clients.get().ok()?.value[0];
    uses! { client: container, name, service, elsewhere, attachments, listeners, published, dependencies,
    repeated, errors, silent_since, announced, loopback, traefik, with_line_break, replaced_image,
    replaced_mounts, anonymous_volume, unseen, label() }
    let apps = &host.apps.get().ok()?.value;
    uses! { apps: named, apps, exited, configured }
    let overlay = &host.overlays.get().ok()?.value[0];
    uses! { overlay: id, name, ingress, encrypted, data_plane }
    let engine_namespaces = &host.engine_namespaces.get().ok()?.value;
    uses! { engine_namespaces: names, vxlans, idle, narrow, filtered }
    let peer_clock = &host.clocks.get().ok()?.value[0];
    uses! { peer_clock: addr, ahead_ms }
    let ruleset = &host.firewall.get().ok()?.value;
    uses! { ruleset: tables, ipsets }
    let log = &host.log.get().ok()?.value;
    uses! { log: lines, lost, ends, now(any()), within(any(), any()), lost_since(any()) }
    let events = &host.events.get().ok()?.value;
    uses! { events: from, events }
    let join = &host.join.get().ok()?.value;
    uses! { join: target, token, found }
    let gossip_capture = &host.gossip_capture.get().ok()?.value;
    uses! { gossip_capture: listened_ms, conclusive, peers, with(any()), gossip(any()) }
    let program_run = &host.programs.get().ok()?.value[0];
    uses! { program_run: check, end }
    let engine_service = &host.engine_service();
    uses! { engine_service: manager, name, masked, drop_ins, disabled, is_usual(), instead_of(""),
    command(""), restart_with_socket() }
    let external_ca = &cluster.external_cas[0];
    uses! { external_ca: url, pinned }
    let node_state = &node.state;
    uses! { node_state: as_str() }
    let manager = node.manager.as_ref()?;
    uses! { manager: leader, reachable, addr }
    let platform = &node.platform;
    uses! { platform: os, architecture }
    let resources = &node.resources;
    uses! { resources: nano_cpus, memory_bytes }
    let published_port = &service.ports[0];
    uses! { published_port: protocol, published, target, ingress }
    let hidden = &service.hidden;
    uses! { hidden: flaws, logins, login_changed }
    let mount = &service.mounts[0];
    uses! { mount: kind, source, target, driver, options, read_only, size_bytes }
    let config_file = &service.configs[0];
    uses! { config_file: name, path, uid, gid, mode }
    let placement = &service.placement;
    uses! { placement: constraints, max_replicas, spread_over, platforms }
    let update_status = service.update.as_ref()?;
    uses! { update_status: state, message, started }
    let update_config = &service.update_config;
    uses! { update_config: parallelism, delay, start_first }
    let task_attachment = &task.attachments[0];
    uses! { task_attachment: network, ingress, addresses }
    let surroundings = &stack.surroundings.get().ok()?.value;
    uses! { surroundings: name, directory, variables, paths, secrets, configs, changed_configs, sizes,
    servers, in_dotenv, offline }
    let entry = &manifest.entries[0];
    uses! { entry: need, artifact, origin, status, written, took_us }
    let known_errors = &catalogue.errors;
    uses! { known_errors: own }
    let fault = &catalogue.faults[0];
    uses! { fault: file, line, column, what, id }
    let path = &row.paths[0];
    uses! { path: layer, state, says, refused, why }
    let area = &change.area;
    uses! { area: name() }
    let app = &source.apps[0];
    uses! { app: program, service }
    let connection = &source.connections[0];
    uses! { connection: client, host, port }
    let format = &output.format;
    uses! { format: is_prose() }
    let wanted = &output.reports[0];
    uses! { wanted: format, path }
    let rule_folders = &gate.rules;
    uses! { rule_folders: rules }
    let receipts = &fixing.receipts;
    uses! { receipts: state_dir }
    let confidence = &finding.confidence;
    uses! { confidence: as_str() }
    let subject = &finding.subject;
    uses! { subject: kind(), overlaps(any()) }
    let remedy = finding.remedy.as_ref()?;
    uses! { remedy: title, risk, impact, steps }
    let finding_role = &finding.role;
    uses! { finding_role: shows, explains, may_rest_on }
    let kind = &episode.kind;
    uses! { kind: is_failure() }
    let proof = &episode.evidence[0];
    uses! { proof: at, source, text }
    let membership = &info.swarm;
    uses! { membership: state, control_available, node_id, node_addr, error, managers, cluster_id,
    manager_count, node_count }
    let proxy = &info.proxy;
    uses! { proxy: http, https, bypass }
    let socket_file = engine_process.socket.as_ref()?;
    uses! { socket_file: path, mode, uid, gid, writable }
    let process = engine_process.process.as_ref()?;
    uses! { process: pid, args, state, started, max_open_files, open_files, memory_bytes, flag(""),
    endpoints(), switched_on("") }
    let address = &interface.addresses[0];
    uses! { address: addr, prefix, overlaps(any()), covers(any()), network() }
    let route_kind = &route.kind;
    uses! { route_kind: leads(), as_str(), errno() }
    let route_table = policy_rule.table.as_ref()?;
    uses! { route_table: number, routes }
    let neighbour_table = kernel_stats.neighbours.as_ref()?;
    uses! { neighbour_table: entries, table_fulls }
    let conntrack_stats = kernel_stats.conntrack.as_ref()?;
    uses! { conntrack_stats: insert_failed, drop }
    let backend = &sandbox.backends.as_ref()?[0];
    uses! { backend: mark, addr, weight }
    let rules = sandbox.rules.as_ref()?;
    uses! { rules: marked_addrs, marked_ports, snat, conntrack }
    let connect = &sandbox.connects[0];
    uses! { connect: addr, port, outcome, took_us }
    let container_log = &disk.largest_logs[0];
    uses! { container_log: container, bytes, path() }
    let peer = &probe.peer;
    uses! { peer: addr, name, node_id, manager_port, label() }
    let outcome = &probe.outcome;
    uses! { outcome: is_untested() }
    let burst = probe.burst.as_ref()?;
    uses! { burst: sent, received, rtt_us, max_us, jitter_us, is_slow(), lost(), loss_percent() }
    let network_peer = &network.peers.as_ref()?[0];
    uses! { network_peer: name, addr }
    let endpoint_record = &network.records.as_ref()?[0];
    uses! { endpoint_record: service, name, addr, host, may_go_by(""), task() }
    let mesh_port = &network.ports[0];
    uses! { mesh_port: service, published, target }
    let virtual_server = &network.servers[0];
    uses! { virtual_server: service, vip, mark, tasks }
    let health = container.health.as_ref()?;
    uses! { health: test, streak, failure }
    let attachment = &container.attachments[0];
    uses! { attachment: network, name, addr, aliases }
    let netns = &container.netns.get().ok()?.value;
    uses! { netns: interfaces, listeners, answers, resolver, connects, servers, upstream, default_route,
    routes, firewall, stopped, addresses_of(""), vips_of("", "") }
    let dependency = &client.dependencies[0];
    uses! { dependency: host, port, origin, failure, probe, is_polled(), is_loopback() }
    let file_line = client.loopback.as_ref()?;
    uses! { file_line: path, source, line, written }
    let anonymous_volume = client.anonymous_volume.as_ref()?;
    uses! { anonymous_volume: path, source, inside }
    let why = client.unseen.as_ref()?;
    uses! { why: leaves_open() }
    let apps_app = &apps.apps[0];
    uses! { apps_app: container, name, task, service, service_name, program, image, hostname, running,
    running_seconds, exit_code, addresses, published, aliases, settings, unread, names, http_probes, log,
    answer(""), nodes(), membership(), version() }
    let exited = &apps.exited[0];
    uses! { exited: name, task, service, exit_code, oom_killed, lines, health }
    let settings = apps.configured.values().next()?;
    uses! { settings: entries, files, first(any()), value(any()), port(any()), is_true(any()), beginning("") }
    let vxlan_device = &engine_namespaces.vxlans[0];
    uses! { vxlan_device: namespace, name, vni, port, up, belongs_to(any()) }
    let idle_interface = &engine_namespaces.idle[0];
    uses! { idle_interface: namespace, name, up }
    let narrow_interface = &engine_namespaces.narrow[0];
    uses! { narrow_interface: namespace, name, mtu, others }
    let filtered_overlay = &engine_namespaces.filtered[0];
    uses! { filtered_overlay: namespace, firewall }
    let table = &ruleset.tables[0];
    uses! { table: family, name, legacy, dormant, chains, sets }
    let ip_set = &ruleset.ipsets[0];
    uses! { ip_set: index, name, v6, parts, cut, members }
    let line = &log.lines[0];
    uses! { line: file, number, at, host, program, pid, level, message, fields, repeated, truncated, error(),
    age(any()), text(), dialled(), is_task_failure(), is_engine_start() }
    let lost_lines = &log.lost[0];
    uses! { lost_lines: file, number, at, program, count, text }
    let event = &events.events[0];
    uses! { event: at, kind, action, id, changes }
    let peer_capture = &gossip_capture.peers[0];
    uses! { peer_capture: addr, received, sent, answers, answered, unanswered, ignored, refused, esp_received,
    esp_sent }
    let risk = &remedy.risk;
    uses! { risk: as_str() }
    let local_state = &membership.state;
    uses! { local_state: as_str() }
    let answer = &netns.answers[0];
    uses! { answer: name, result, took_us, is_answered(), is_unanswered() }
    let name_server = &netns.servers[0];
    uses! { name_server: addr, result }
    let failure = dependency.failure.as_ref()?;
    uses! { failure: error, line, at, earlier, address() }
    let dependency_probe = dependency.probe.as_ref()?;
    uses! { dependency_probe: resolved, from_hosts_file, connects }
    let resolved = &apps_app.names[0];
    uses! { resolved: name, hosts, dns, tasks, inside(), vips() }
    let http_probe = &apps_app.http_probes[0];
    uses! { http_probe: url, host, target, addr, result }
    let setting = &settings.entries[0];
    uses! { setting: name, value, origin }
    let chain = &table.chains[0];
    uses! { chain: name, base, rules }
    let set = &table.sets[0];
    uses! { set: name, anonymous, fields, cut, elements }
    let ip_set_member = &ip_set.members[0];
    uses! { ip_set_member: reach, except }
    let base = chain.base.as_ref()?;
    uses! { base: hook, priority, nat, drops, devices }
    let rule = &chain.rules[0];
    uses! { rule: handle, comment, exprs, as_nft(any()), as_iptables(any()) }
    let element = &set.elements[0];
    uses! { element: key, last, data, verdict, conditional }
    let hook = &base.hook;
    uses! { hook: as_str() }
    Some(())
}
