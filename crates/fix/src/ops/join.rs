//! Joining a swarm, or creating a new one.

use super::membership::{
    CERTIFICATE, SETTLE_TIMEOUT, address_if_held, address_of, ensure_advertisable, known_managers,
    local_state, recorded_settings,
};
use super::{Operation, PlannedOperations, Procedure, Reversal};
use crate::api::{swarm_state, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use swarm_collect::with_port;
use swarm_facts::join::{RootCa, TlsHandshake, Token};
use swarm_model::Change;
use swarm_model::remedies::rejoin::role_name;
use swarm_options::Level;

/// How long a manager may take to answer a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The default listen address of an engine.
const DEFAULT_LISTEN_ADDR: &str = "0.0.0.0:2377";

/// Joins a swarm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Join {
    /// The request, without the token.
    pub(super) request: Value,
}

/// Creates a swarm on this node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Init {
    pub(super) request: Value,
}

pub(super) async fn plan_join(
    planned: &mut PlannedOperations,
    advertise: Option<&str>,
    as_manager: bool,
    availability: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let info = context.get("/info").await?;
    let token = context.token.as_ref().ok_or_else(|| {
        FixError::Refused(format!(
            "there is no join token; it is read from the terminal, or from standard input with --token-stdin. A \
             manager prints it: docker swarm join-token -q {}",
            role_name(as_manager)
        ))
    })?;
    let Token::Valid { root_ca, .. } = swarm_facts::parse::parse_join_token(token.0.trim()) else {
        return Err(FixError::Refused("the join token is malformed".into()));
    };
    if let Some(advertise) = advertise {
        ensure_advertisable(advertise, context)?;
    }

    let manager = find_manager_for_token(&root_ca, &info, context).await?;
    // The node keeps the addresses of its previous membership, if the host still has them.
    let old = recorded_settings(&info, context);
    let listen = listen_address(&old["ListenAddr"], advertise, context);
    let advertise = advertise.or_else(|| address_if_held(&old["AdvertiseAddr"], context));
    let data_path = address_if_held(&old["DataPathAddr"], context);
    // A data path of its own is on another network, which the advertised address does not reach.
    let separate = old["DataPathAddr"].as_str().filter(|addr| {
        !addr.is_empty() && address_of(addr) != old["AdvertiseAddr"].as_str().and_then(address_of)
    });
    if let (Some(lost), None) = (separate, &data_path) {
        return Err(FixError::Refused(format!(
            "{} no longer has {lost}, the address of its data path. Give it that address back, or join by hand with another --data-path-addr",
            context.here
        )));
    }
    let request = json!({
        "RemoteAddrs": [manager],
        "ListenAddr": listen,
        "AdvertiseAddr": advertise.unwrap_or_default(),
        "DataPathAddr": data_path.unwrap_or_default(),
        "Availability": availability,
    });
    planned.push(Operation::Join(Join { request }));
    Ok(())
}

impl PlannedOperations {
    /// Plans to let this node, which must be the worker `id`, leave and then join the manager at `context.manager_addr`.
    pub(crate) async fn rejoin(
        &mut self,
        id: &str,
        availability: &str,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let info = context.get("/info").await?;
        // An engine that has not reached a manager since its start reports no ID, so we read it from the node's certificate.
        // There, the common name is the node ID, and the organisational unit is the role.
        let certificate = context
            .system
            .read(&swarm_state(&info).join(CERTIFICATE))?
            .unwrap_or_default();
        let is_that_worker = swarm_facts::parse::certificate_of_pem(&certificate)
            .is_ok_and(|parsed| parsed.common_name == id && parsed.unit == "swarm-worker");
        if !is_that_worker {
            return Err(FixError::Refused(format!(
                "{} is not the worker {id}",
                context.here
            )));
        }

        self.add(&Change::Leave { force: false }, context).await?;
        let advertise = None;
        let as_manager = false;
        plan_join(self, advertise, as_manager, availability, context).await
    }
}

/// The node goes on listening where it did, unless the host has lost that address or is to advertise another one.
fn listen_address(old: &Value, new_advertise: Option<&str>, context: &FixContext<'_>) -> String {
    let Some(old) = old.as_str() else {
        return DEFAULT_LISTEN_ADDR.to_owned();
    };
    let is_outdated = |addr: &SocketAddr| {
        let is_other_advertised =
            new_advertise.is_some_and(|new| address_of(new) != Some(addr.ip()));
        !addr.ip().is_unspecified() && (is_other_advertised || !context.system.holds(addr.ip()))
    };
    match old.parse().ok().filter(is_outdated) {
        Some(addr) => format!("0.0.0.0:{}", addr.port()),
        None => old.to_owned(),
    }
}

/// The addresses of a request to join or to create a swarm, as flags. Each has a leading space.
fn address_flags(request: &Value) -> String {
    let flags = [
        ("advertise-addr", "AdvertiseAddr"),
        ("listen-addr", "ListenAddr"),
        ("data-path-addr", "DataPathAddr"),
    ];
    flags
        .map(|(flag, key)| (flag, text(&request[key])))
        .into_iter()
        .filter(|(_, value)| !matches!(*value, "" | DEFAULT_LISTEN_ADDR))
        .map(|(flag, value)| format!(" --{flag} {value}"))
        .collect()
}

pub(super) async fn plan_init(
    planned: &mut PlannedOperations,
    advertise: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    ensure_advertisable(advertise, context)?;

    let info = context.get("/info").await?;
    let old = recorded_settings(&info, context);
    let request = json!({
        "ListenAddr": listen_address(&old["ListenAddr"], Some(advertise), context),
        "AdvertiseAddr": advertise,
        "Spec": {},
    });
    planned.push(Operation::Init(Init { request }));
    Ok(())
}

/// The first manager that answers with the root CA of the token. If there is none, the error is about the last one tried.
async fn find_manager_for_token(
    token_digest: &str,
    info: &Value,
    context: &FixContext<'_>,
) -> Result<SocketAddr> {
    let mut why = "this node knows no other manager; name one with --manager ADDRESS".to_owned();
    let known = match &context.manager_addr {
        Some(named) => vec![named.clone()],
        None => known_managers(info, context),
    };

    for named in known {
        let Ok(addr) = with_port(&named).parse::<SocketAddr>() else {
            why = format!("{named} is not an IP address");
            continue;
        };
        why = match context.system.greet(addr, HANDSHAKE_TIMEOUT).await {
            TlsHandshake::Tls(answer) => match answer.root_ca {
                RootCa::Returned { digest, .. } if digest == token_digest => return Ok(addr),
                RootCa::Returned { .. } => {
                    format!("the join token is not for the swarm of the manager at {addr}")
                }
                RootCa::Unavailable { what } => {
                    format!("the manager at {addr} does not send its root CA: {what}")
                }
            },
            TlsHandshake::NoTls { what } => {
                format!("the manager at {addr} does not answer: {what}")
            }
        };
    }
    Err(FixError::Refused(why))
}

impl Procedure for Join {
    fn describe(&self) -> String {
        format!(
            "docker swarm join{} {} (with the given token)",
            address_flags(&self.request),
            text(&self.request["RemoteAddrs"][0])
        )
    }

    fn describe_revert(&self) -> String {
        "nothing: the previous swarm state replaces it".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    /// Reverting the earlier operation that left the swarm restores the old state.
    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let token = context
            .token
            .as_ref()
            .map(|token| token.0.trim())
            .unwrap_or_default();
        let mut request = self.request.clone();
        request["JoinToken"] = token.into();
        context.change(Method::POST, "/swarm/join", &request).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? == "active")
    }

    async fn revert(&self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}

impl Procedure for Init {
    fn describe(&self) -> String {
        if self.request["ForceNewCluster"] == true {
            "docker swarm init --force-new-cluster (accepts the expired certificate)".into()
        } else {
            format!("docker swarm init{}", address_flags(&self.request))
        }
    }

    fn describe_revert(&self) -> String {
        "nothing: the previous swarm state replaces it".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    /// Reverting the earlier operation that left the swarm restores the old state.
    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        context
            .change(Method::POST, "/swarm/init", &self.request)
            .await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? == "active")
    }

    async fn revert(&self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
