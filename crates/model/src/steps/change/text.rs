//! A change in words.

use super::Change;
use super::commands::remove_live_restore_flag;
use crate::JsonRepair;
use crate::remedies::rejoin::role_name;
use swarm_facts::engine::EngineAction;
use swarm_facts::service::PublishedPort;

const RENEW_CERTIFICATE_TEXT: &str = "back up the swarm state, start dockerd without it, then re-create the cluster \
                                      from it, which accepts the expired certificate and renews it";

impl Change {
    /// Describes it as an imperative. For any other change, the author of the step says what it is for.
    pub(in crate::steps) fn text(&self) -> String {
        match self {
            Self::EditJson {
                file,
                pointer,
                to: Some(value),
                ..
            } => {
                format!("in {file}, set {} to {value}", json_key(pointer))
            }
            Self::EditJson {
                file,
                pointer,
                to: None,
                ..
            } => {
                format!("in {file}, remove {}", json_key(pointer))
            }
            Self::RepairJson { file, repairs, .. } => {
                let repairs: Vec<_> = repairs.iter().map(JsonRepair::to_string).collect();
                format!("in {file}, {}", repairs.join(", then "))
            }
            Self::RemoveLiveRestoreFlag => remove_live_restore_flag().text,
            Self::SetSysctl { key, to, .. } => format!("set {key} to {to}, now and at every boot"),
            Self::LoadModule { module, .. } => {
                format!("load the kernel module {module}, now and at every boot")
            }
            Self::Engine { action, .. } => match action {
                EngineAction::Reload => {
                    "reload dockerd's configuration, which restarts nothing".to_owned()
                }
                EngineAction::Start => "start dockerd if it is not running".to_owned(),
                other => format!("{other} dockerd"),
            },
            Self::StartUnit { unit, .. } => format!("start {unit}"),
            Self::EnableUnit { unit, .. } => format!("let systemd start {unit} at every boot"),
            Self::SetAvailability { name, to, .. } => {
                format!("set the availability of {name} to {to}")
            }
            Self::RemoveNode {
                id, manager: true, ..
            } => {
                format!("demote node {id} and remove it from the node list")
            }
            Self::RemoveNode {
                id, manager: false, ..
            } => format!("remove node {id} from the node list"),
            Self::RemoveNetwork { name } => format!("remove the network {name}"),
            Self::CreateIngress { .. } => {
                "create the ingress network, and let each node join it".to_owned()
            }
            Self::CreateGatewayBridge { subnet, .. } => {
                format!("create docker_gwbridge with the free subnet {subnet}")
            }
            Self::RecreateIngress {
                network,
                subnet,
                published,
                ..
            } => describe_ingress_recreation(network, subnet, published),
            Self::Unlock => "unlock the manager with its unlock key".to_owned(),
            Self::ForceNewCluster { lost, .. } => describe_forced_cluster(lost),
            Self::RenewCertificate { .. } => RENEW_CERTIFICATE_TEXT.to_owned(),
            Self::Demote { name, .. } => format!("demote {name} to worker"),
            Self::Leave { .. } => "leave the swarm".to_owned(),
            Self::Join { manager, .. } => {
                let role = role_name(*manager);
                format!(
                    "join the swarm. Get the token on a manager with `docker swarm join-token -q {role}`"
                )
            }
            Self::Init { advertise, .. } => format!("create a swarm that advertises {advertise}"),
            Self::AddAddress {
                device,
                addr,
                prefix,
                as_source,
                ..
            } => {
                let source = if *as_source {
                    ", and send from it: the other nodes accept overlay packets only from there"
                } else {
                    ""
                };
                format!("add the address {addr}/{prefix} to the interface {device}{source}")
            }
            _ => format!("run {}", self.line()),
        }
    }
}

fn describe_ingress_recreation(
    network: &str,
    subnet: &str,
    published: &[(String, Vec<PublishedPort>)],
) -> String {
    let recreate = format!("remove the network {network} and create it with the subnet {subnet}");
    if published.is_empty() {
        return recreate;
    }

    let services = crate::phrase::joined(published.iter().map(|(service, _)| service));
    format!("unpublish the ports of {services}; {recreate}; publish the ports again")
}

fn describe_forced_cluster(lost: &[String]) -> String {
    let lost = match lost {
        [] => "the other managers are".to_owned(),
        [manager] => format!("{manager} is"),
        managers => format!("{} are", managers.join(", ")),
    };
    format!(
        "only if {lost} permanently lost: back up, then make this the only manager. On a timeout, restart dockerd and try again"
    )
}

/// A JSON pointer in readable form: `/log-opts/max-size` is `"log-opts" > "max-size"`.
fn json_key(pointer: &str) -> String {
    // Within a key, a JSON pointer writes `/` as `~1`, and `~` as `~0`.
    let quote_key = |key: &str| format!("{:?}", key.replace("~1", "/").replace("~0", "~"));
    pointer
        .split('/')
        .skip(1)
        .map(quote_key)
        .collect::<Vec<_>>()
        .join(" > ")
}

#[cfg(test)]
mod tests {
    use super::json_key;

    #[test]
    fn a_json_pointer_is_shown_as_keys() {
        assert_eq!(json_key("/live-restore"), r#""live-restore""#);
        assert_eq!(json_key("/log-opts/a~1b"), r#""log-opts" > "a/b""#);
    }
}
