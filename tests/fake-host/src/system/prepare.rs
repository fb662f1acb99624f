//! The state that a step expects to find.

use super::{CERTIFICATE, NODE, PEM, State};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use std::net::IpAddr;
use swarm_facts::engine::EngineAction;
use swarm_model::{Change, FileEdit, FirewallChange, ServiceChange, Step};

impl State {
    /// Makes room for a step: what it changes exists in the old form.
    pub(super) fn prepare(&mut self, step: &Step, node: &dyn Fn(&str, &str, &str) -> Value) {
        match &step.change {
            Change::EditJson { file, pointer, .. } => {
                let names: Vec<&str> = pointer.split('/').skip(1).collect();
                let parents = names.iter().rev().skip(1);
                let text = parents.fold("{}".to_owned(), |inner, name| {
                    format!("{{\"{name}\": {inner}}}")
                });
                self.files.entry(file.into()).or_insert(text.into_bytes());
            }
            Change::SetSysctl { key, .. } => drop(self.sysctls.insert(key.clone(), "0".into())),
            Change::Firewall { changes } => {
                changes.iter().for_each(|change| self.prepare_rule(change))
            }
            Change::SetAvailability { id, .. } => {
                drop(self.nodes.insert(id.clone(), node(id, "worker", "ready")))
            }
            Change::RemoveNode { id, manager, .. } => {
                let role = if *manager { "manager" } else { "worker" };
                self.nodes.insert(id.clone(), node(id, role, "down"));
                if let Some(own) = self.nodes.get_mut(NODE) {
                    own["ManagerStatus"] = json!({"Reachability": "reachable"});
                }
            }
            Change::Demote { id: Some(id), .. } => {
                for (id, role) in [
                    (id.as_str(), "manager"),
                    ("spare1", "manager"),
                    ("spare2", "manager"),
                ] {
                    let mut node = node(id, role, "ready");
                    node["ManagerStatus"] = json!({"Reachability": "reachable"});
                    self.nodes.insert(id.into(), node);
                }
                self.nodes
                    .insert(NODE.into(), node(NODE, "manager", "ready"));
            }
            Change::Engine {
                action: EngineAction::Start,
                ..
            } => self.engine_runs = false,
            Change::RecreateIngress { network, .. } => {
                let ingress = json!({
                    "Id": "net1", "Name": network, "Driver": "overlay", "Ingress": true,
                    "IPAM": {"Driver": "default", "Config": [{"Subnet": "10.0.0.0/24"}]},
                });
                self.networks.insert("net1".into(), ingress);
                let published =
                    json!({"PublishedPort": 80, "TargetPort": 8080, "PublishMode": "ingress"});
                self.prepare_service("web", &[]);
                if let Some(web) = self.services.get_mut("web") {
                    web["Spec"]["EndpointSpec"]["Ports"] = json!([published]);
                }
            }
            Change::Unlock => self.locked = true,
            Change::RenewCertificate { .. } => {
                let expired = [PEM.as_bytes(), b"expired"].concat();
                self.files.insert(CERTIFICATE.into(), expired);
            }
            Change::ForceNewCluster { .. } => self.no_leader = true,
            Change::Join {
                advertise: Some(addr),
                ..
            }
            | Change::Init {
                advertise: addr, ..
            } => {
                self.addresses.extend(addr.parse::<IpAddr>());
            }
            _ => step
                .repairs()
                .iter()
                .cloned()
                .for_each(|repair| self.prepare_repair(repair)),
        }
    }

    fn prepare_repair(&mut self, repair: Change) {
        let file = |edit: FileEdit| match edit {
            FileEdit::Word(edit) | FileEdit::Setting(edit) => {
                format!("{}use {};\n", "\n".repeat(edit.line as usize - 1), edit.old)
            }
            FileEdit::Properties(_) => "# properties\n".to_owned(),
        };
        match repair {
            Change::UpdateService { service, changes } => self.prepare_service(&service, &changes),
            Change::RollBack { service } => {
                self.prepare_service(&service, &[]);
                self.services.get_mut(&service).unwrap()["PreviousSpec"] = json!({"Name": service});
            }
            Change::ReplaceConfig {
                service,
                config,
                edit,
                ..
            } => {
                let config = config.name;
                self.prepare_service(&service, &[]);
                self.services.get_mut(&service).unwrap()["Spec"]["TaskTemplate"]["ContainerSpec"]
                    ["Configs"] = json!([{"ConfigID": config, "ConfigName": config}]);
                self.configs.insert(
                    config.clone(),
                    json!({"Name": config, "Data": BASE64_STANDARD.encode(file(edit))}),
                );
            }
            Change::LabelNode { node, .. } => drop(
                self.nodes
                    .insert(node.clone(), json!({"ID": node, "Spec": {"Labels": {}}})),
            ),
            Change::AcceptPort { chain, rule, .. } => self.prepare_rule(&chain.insert(rule)),
            Change::EditFile { path, edit } => {
                drop(self.files.insert(path.into(), file(edit).into()))
            }
            _ => {}
        }
    }

    fn prepare_rule(&mut self, change: &FirewallChange) {
        match change {
            FirewallChange::IptablesDelete {
                program,
                table,
                chain,
                rule,
                number,
            } => {
                let rules = self
                    .chains
                    .entry(format!("{program} {table} {chain}"))
                    .or_default();
                while rules.len() + 1 < *number {
                    rules.push(("-j OTHER".into(), 0));
                }
                rules.push((rule.join(" "), 0));
            }
            FirewallChange::NftDelete { chain, handle } => {
                let rules = self
                    .chains
                    .entry(format!("nft {}", chain.join(" ")))
                    .or_default();
                rules.push((format!("tcp dport {handle} drop"), *handle));
                rules.push(("counter".into(), handle + 1000));
            }
            FirewallChange::NftInsert { chain, .. } => {
                self.chains
                    .entry(format!("nft {}", chain.join(" ")))
                    .or_default();
            }
            FirewallChange::FirewalldRichRule { permanent, .. } => {
                let rule = change
                    .argv()
                    .join(" ")
                    .replace("--remove-rich-rule=", "--add-rich-rule=");
                self.firewalld.insert(rule);
                let _ = permanent;
            }
            FirewallChange::UfwDelete { .. } => {
                let rule: Vec<_> = change
                    .argv()
                    .into_iter()
                    .filter(|word| word != "delete")
                    .collect();
                self.ufw.insert(rule.join(" "));
            }
            _ => {}
        }
    }

    fn prepare_service(&mut self, name: &str, changes: &[ServiceChange]) {
        let mut spec = json!({
            "Name": name,
            "TaskTemplate": {"ContainerSpec": {"Image": "image"}},
            "EndpointSpec": {"Mode": "vip"},
        });
        for change in changes {
            match change {
                ServiceChange::HostEntryGone { name, addr } => {
                    spec["TaskTemplate"]["ContainerSpec"]["Hosts"] =
                        json!([format!("{addr} {name}")]);
                }
                ServiceChange::Port {
                    published, from, ..
                } => {
                    spec["EndpointSpec"]["Ports"] = json!([{"PublishedPort": published, "TargetPort": from, "PublishMode": "ingress"}]);
                }
                ServiceChange::ConstraintGone(old) => {
                    let constraints = &mut spec["TaskTemplate"]["Placement"]["Constraints"];
                    *constraints = constraints
                        .as_array()
                        .into_iter()
                        .flatten()
                        .cloned()
                        .chain([json!(old)])
                        .collect();
                }
                ServiceChange::LabelGone(label) => spec["Labels"][label] = "".into(),
                ServiceChange::Network(name) => {
                    self.networks
                        .insert(name.clone(), json!({"Id": name, "Name": name}));
                }
                _ => {}
            }
        }
        let service = json!({"ID": name, "Version": {"Index": 1}, "Spec": spec});
        self.services.insert(name.into(), service);
    }
}
