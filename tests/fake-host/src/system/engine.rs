//! The engine's API.

use super::{CERTIFICATE, NODE, PEM, STATE, State};
use hyper::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use swarm_facts::GapReason;

impl State {
    pub(super) fn read_api(&self, path: &str) -> std::result::Result<Value, GapReason> {
        let absent = || GapReason::Refused {
            status: 404,
            what: format!("{path} not found"),
        };
        let list =
            |all: &BTreeMap<String, Value>| Value::from(all.values().cloned().collect::<Vec<_>>());
        let path = path.split('?').next().unwrap_or_default();
        let segments: Vec<&str> = path.split('/').skip(1).collect();
        if self.no_leader && path != "/info" {
            return Err(GapReason::Refused {
                status: 500,
                what: "the swarm does not have a leader".into(),
            });
        }
        match segments.as_slice() {
            ["info"] => {
                let certificate = self.files.get(Path::new(CERTIFICATE));
                let expired = certificate.is_some_and(|pem| pem.ends_with(b"expired"));
                let managers = json!([{"NodeID": "manager2", "Addr": "192.0.2.2:2377"}]);
                let state = match (self.in_swarm(), self.locked) {
                    (true, false) if expired => "error",
                    (_, true) => "locked",
                    (true, false) => "active",
                    (false, false) => "inactive",
                };
                let control = state == "active" && self.node_id() == NODE;
                let cluster = if control {
                    json!({"ID": "cluster1"})
                } else {
                    Value::Null
                };
                Ok(json!({
                    "DockerRootDir": "/var/lib/docker",
                    "Swarm": {
                        "NodeID": self.node_id(), "LocalNodeState": state, "ControlAvailable": control,
                        "Cluster": cluster, "NodeAddr": "192.0.2.1",
                        "RemoteManagers": if expired { json!([]) } else { managers },
                    },
                }))
            }
            ["tasks"] => Ok(self.tasks.clone().into()),
            ["containers", _] => Ok(json!([])),
            ["containers", name, "json"] => {
                let networks: Value = self
                    .attached
                    .iter()
                    .map(|network| (network, json!({})))
                    .collect();
                let state = json!({"Running": self.running_containers.contains(*name)});
                Ok(json!({"Id": name, "State": state, "NetworkSettings": {"Networks": networks}}))
            }
            ["configs", name] => self
                .configs
                .get(*name)
                .map(|spec| json!({"ID": name, "Spec": spec}))
                .ok_or_else(absent),
            ["nodes"] => Ok(list(&self.nodes)),
            ["nodes", id] => self.nodes.get(*id).cloned().ok_or_else(absent),
            ["services"] => Ok(list(&self.services)),
            ["services", id] => self.services.get(*id).cloned().ok_or_else(absent),
            ["networks"] => Ok(list(&self.networks)),
            ["networks", name] => self
                .networks
                .values()
                .find(|value| value["Name"] == *name)
                .cloned()
                .ok_or_else(absent),
            _ => Err(absent()),
        }
    }

    pub(super) fn change_api(
        &mut self,
        method: &Method,
        path: &str,
        body: &Value,
    ) -> std::result::Result<Value, GapReason> {
        let refused = |what: &str| GapReason::Refused {
            status: 400,
            what: what.to_owned(),
        };
        let path = path.split('?').next().unwrap_or_default();
        let segments: Vec<&str> = path.split('/').skip(1).collect();
        match (method.as_str(), segments.as_slice()) {
            ("POST", ["nodes", id, "update"]) => {
                let node = self
                    .nodes
                    .get_mut(*id)
                    .ok_or_else(|| refused("no such node"))?;
                node["Spec"] = body.clone();
            }
            ("DELETE", ["nodes", id]) => {
                if self
                    .nodes
                    .get(*id)
                    .is_some_and(|node| node["Spec"]["Role"] == "manager")
                {
                    return Err(refused("it is a manager"));
                }
                self.nodes
                    .remove(*id)
                    .ok_or_else(|| refused("no such node"))?;
            }
            ("POST", ["services", id, "update"]) => {
                let service = self
                    .services
                    .get_mut(*id)
                    .ok_or_else(|| refused("no such service"))?;
                service["Spec"] = body.clone();
                service["UpdateStatus"] = json!({"State": "completed"});
            }
            ("POST", ["networks", "create"]) => {
                let mut network = body.clone();
                network["Id"] = format!("net{}", self.networks.len() + 10).into();
                if let Some(map) = network.as_object_mut() {
                    map.remove("CheckDuplicate");
                    map.retain(|_, value| !value.is_null() && *value != json!({}));
                }
                self.networks
                    .insert(network["Id"].as_str().unwrap_or_default().into(), network);
            }
            ("POST", ["containers", name, "start"]) => {
                self.running_containers.insert((*name).into());
            }
            ("POST", ["containers", name, "stop"]) => drop(self.running_containers.remove(*name)),
            ("POST", ["networks", name, "connect"]) => drop(self.attached.insert((*name).into())),
            ("POST", ["networks", name, "disconnect"]) => drop(self.attached.remove(*name)),
            ("POST", ["configs", "create"]) => drop(self.configs.insert(
                body["Name"].as_str().unwrap_or_default().into(),
                body.clone(),
            )),
            ("DELETE", ["configs", name]) => drop(self.configs.remove(*name)),
            ("DELETE", ["networks", id]) => drop(self.networks.remove(*id)),
            ("POST", ["swarm", "leave"]) => self.remove(Path::new(STATE)),
            ("POST", ["swarm", "join"]) => {
                if self.in_swarm() {
                    return Err(refused("this node is already part of a swarm"));
                }
                self.join(body, b"joined");
            }
            ("POST", ["swarm", "init"]) => {
                self.no_leader = false;
                self.join(body, PEM.as_bytes());
            }
            ("POST", ["swarm", "unlock"]) => self.locked = false,
            _ => return Err(refused("unknown request")),
        }
        Ok(Value::Null)
    }
}
