//! Plans a restore: chooses the manager's address, makes sure that the old swarm is gone, and adapts the saved state.

use super::membership::{
    DOCKER_STATE, address_if_held, address_of, ensure_advertisable, known_managers, read_json_file,
};
use super::restore::{Revive, StateInstall};
use super::restored_swarm::RestoredSwarm;
use super::state_copy::state_copy;
use super::{Operation, PlannedOperations, engine, lost_managers};
use crate::api::{items, swarm_state, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::raft::{SavedManager, node_key};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{fs, io};

const MANAGER_PORT: u16 = 2377;
/// The file in which a node remembers the managers.
const MANAGERS_FILE: &str = "state.json";

/// The address of each manager, by its node ID.
type Managers = BTreeMap<String, SocketAddr>;

/// The managers of a backup. The raft log takes precedence over `state.json`.
fn saved_managers(state: &Path, saved: &SavedManager, context: &FixContext<'_>) -> Managers {
    let mut managers = Managers::new();
    for manager in items(&read_json_file(&state.join(MANAGERS_FILE), context)) {
        if let Ok(addr) = text(&manager["addr"]).parse() {
            managers.insert(text(&manager["node_id"]).to_owned(), addr);
        }
    }
    for member in saved.store.iter().flat_map(|store| store.managers.values()) {
        if let Ok(addr) = member.addr.parse() {
            managers.insert(member.node_id.clone(), addr);
        }
    }
    managers
}

/// Whether the swarm is in FIPS mode. Its cipher is not supported, so such a backup has no decrypted store.
fn is_fips(saved: &SavedManager) -> bool {
    saved.store.is_none()
}

struct ManagerAddress {
    advertise: SocketAddr,
    /// Whether this address replaces the one in the raft log.
    is_move: bool,
}

/// Takes `--advertise-addr`, or else an address of the saved manager that this host has.
///
/// `settings` is the saved docker-state.json, and `raft_addr` the manager's address in the saved raft log.
fn choose_address(
    settings: &Value,
    raft_addr: Option<SocketAddr>,
    context: &FixContext<'_>,
) -> Result<ManagerAddress> {
    let setting_if_held = |key: &str| address_if_held(&settings[key], context);
    let port = text(&settings["ListenAddr"])
        .parse()
        .map_or(MANAGER_PORT, |addr: SocketAddr| addr.port());

    if let Some(named) = context
        .advertise_addr
        .as_deref()
        .or_else(|| setting_if_held("AdvertiseAddr"))
    {
        let advertise = resolve_advertise_addr(named, port, context)?;
        return Ok(ManagerAddress {
            advertise,
            is_move: Some(advertise) != raft_addr,
        });
    }

    let held_raft_address = raft_addr.filter(|addr| context.system.holds(addr.ip()));
    // Behind NAT the host has only the local address, and raft keeps the public one.
    let local = setting_if_held("LocalAddr")
        .and_then(address_of)
        .map(|ip| SocketAddr::new(ip, port));
    let Some(advertise) = held_raft_address.or(local) else {
        let why = "this host does not have the address of the saved manager: give it that address, so that the workers \
                   find it, or name another one with --advertise-addr";
        return Err(FixError::Refused(why.into()));
    };
    Ok(ManagerAddress {
        advertise,
        is_move: false,
    })
}

fn init_request(
    address: &ManagerAddress,
    settings: &Value,
    saved: &SavedManager,
    context: &FixContext<'_>,
) -> Value {
    // Keep the old listen address only if the manager stays at its address. Otherwise listen on all addresses.
    let listen = match address_if_held(&settings["ListenAddr"], context) {
        Some(old) if !address.is_move => old.to_owned(),
        _ => SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.advertise.port())).to_string(),
    };
    let rotations = saved
        .store
        .as_ref()
        .map_or(0, |store| store.root_ca.last_forced_rotation);
    let has_autolock = context.key.is_some();

    json!({
        "ForceNewCluster": true,
        "AdvertiseAddr": address.advertise,
        "ListenAddr": listen,
        "DataPathAddr": address_if_held(&settings["DataPathAddr"], context).unwrap_or_default(),
        "DataPathPort": settings["DataPathPort"].as_u64().unwrap_or(0),
        // The engine keeps the other settings of the swarm, but resets these two unless the request repeats them.
        "Spec": {
            "EncryptionConfig": {"AutoLockManagers": has_autolock},
            "CAConfig": {"ForceRotate": rotations},
        },
    })
}

/// An unpacked backup that is to become the only manager.
pub(crate) struct RestorePlanner {
    from: PathBuf,
    saved: SavedManager,
    managers: Managers,
    /// The request for the new cluster.
    request: Value,
    /// The address that replaces the one in the raft log.
    moves_to: Option<SocketAddr>,
}

impl RestorePlanner {
    pub(crate) fn new(
        from: PathBuf,
        saved: SavedManager,
        context: &FixContext<'_>,
    ) -> Result<Self> {
        let managers = saved_managers(&from, &saved, context);
        let raft_addr = managers.get(&saved.log.owner.node_id).copied();
        let settings = read_json_file(&from.join(DOCKER_STATE), context);

        let address = choose_address(&settings, raft_addr, context)?;
        ensure_advertisable(&address.advertise.to_string(), context)?;
        // A move rewrites entries of the raft log, which cannot be decrypted in FIPS mode.
        if address.is_move && is_fips(&saved) {
            return Err(FixError::Refused(
                "a swarm in FIPS mode can only be restored at the address of the saved manager"
                    .into(),
            ));
        }

        let request = init_request(&address, &settings, &saved, context);
        Ok(Self {
            from,
            saved,
            managers,
            request,
            moves_to: address.is_move.then_some(address.advertise),
        })
    }

    /// Plans the restore. Refuses if a swarm is alive on this host, or on a node that this host or the backup knows.
    pub(crate) async fn plan(
        &self,
        info: &Value,
        context: &FixContext<'_>,
    ) -> Result<PlannedOperations> {
        let is_worker = info["Swarm"]["LocalNodeState"] == "active"
            && info["Swarm"]["ControlAvailable"] != true;
        // The node list can be read only on a manager whose swarm has a leader.
        if is_worker || context.get("/nodes").await.is_ok() {
            let why = "this host is a member of a swarm; restore on another host, or leave that swarm first";
            return Err(FixError::Refused(why.into()));
        }

        let mut planned = PlannedOperations {
            notes: self.ensure_swarm_is_lost(info, context).await?,
            ..PlannedOperations::default()
        };
        let place = swarm_state(info);
        let expected = Some(RestoredSwarm::new(&self.saved, place.clone()));

        engine::plan(&mut planned, engine::Action::Stop, context)?;
        if context.system.is_directory(&place) {
            planned.push(state_copy(info));
        }
        planned.push(Operation::StateInstall(StateInstall {
            from: self.from.clone(),
            place,
        }));
        engine::plan_start_after_stop(&mut planned, context)?;

        // The manager counts as moved only at an address that no former manager had, because the other nodes know all those.
        let moved = self
            .moves_to
            .is_some_and(|addr| self.managers.values().all(|known| *known != addr));
        planned.push(Operation::Revive(Revive {
            request: self.request.clone(),
            expected,
            moved,
        }));

        self.add_notes(&mut planned);
        Ok(planned)
    }

    fn add_notes(&self, planned: &mut PlannedOperations) {
        if let Some(addr) = self.moves_to {
            planned.notes.push(format!(
                "The manager moves to {addr}. Workers that do not know this address have to leave and join again."
            ));
        }
        if is_fips(&self.saved) {
            planned.notes.push(
                "In FIPS mode the root CA and the join tokens change if the CA was ever rotated."
                    .into(),
            );
        }
        planned.notes.push(
            "All tasks on this host restart. Changes to the swarm since the backup are lost."
                .into(),
        );
    }

    /// Makes the unpacked state ready to be installed.
    pub(crate) fn prepare(mut self, key_file: &[u8]) -> Result<()> {
        self.rewrite(key_file)
            .map_err(FixError::io("prepare the backup in", &self.from))
    }

    fn rewrite(&mut self, key_file: &[u8]) -> io::Result<()> {
        if let Some(addr) = self.moves_to {
            self.saved.log.move_owner(addr, &self.saved.keys)?;
        }
        self.saved.log.write(&self.from)?;

        let only_manager = json!([{"node_id": self.saved.log.owner.node_id, "addr": self.request["AdvertiseAddr"]}]);
        fs::write(self.from.join(MANAGERS_FILE), only_manager.to_string())?;
        fs::write(self.from.join(node_key::PATH), key_file)?;

        // Without docker-state.json the engine starts outside any swarm. So it contacts none of the old managers, even if the
        // restore is interrupted.
        match fs::remove_file(self.from.join(DOCKER_STATE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Refuses if a former manager is alive, or a former worker has become a manager. Returns a note on each manager.
    async fn ensure_swarm_is_lost(
        &self,
        info: &Value,
        context: &FixContext<'_>,
    ) -> Result<Vec<String>> {
        let mut managers: BTreeSet<SocketAddr> = self.managers.values().copied().collect();
        managers.extend(
            known_managers(info, context)
                .iter()
                .filter_map(|addr| addr.parse::<SocketAddr>().ok()),
        );
        let mut worker_addresses = self.possible_manager_addresses(&managers);

        // This host is not probed, because the restore replaces its state. A known manager is probed only as a manager.
        managers.retain(|addr| !context.system.holds(addr.ip()));
        worker_addresses
            .retain(|addr| !context.system.holds(addr.ip()) && !managers.contains(addr));
        lost_managers::ensure_none_promoted(&worker_addresses, &self.saved.cluster_id, context)
            .await?;
        lost_managers::ensure_all_lost(&managers, context).await
    }

    /// The addresses at which the saved nodes would listen if they had been promoted since the backup.
    fn possible_manager_addresses(&self, managers: &BTreeSet<SocketAddr>) -> BTreeSet<SocketAddr> {
        let Some(store) = &self.saved.store else {
            return BTreeSet::new();
        };
        let mut ports: BTreeSet<u16> = managers.iter().map(SocketAddr::port).collect();
        ports.insert(MANAGER_PORT);

        let mut addresses = BTreeSet::new();
        for ip in store
            .node_addresses
            .values()
            .filter_map(|addr| addr.parse().ok())
        {
            addresses.extend(ports.iter().map(|port| SocketAddr::new(ip, *port)));
        }
        addresses
    }
}

/// Resolves an address or the name of an interface, with or without a port, as `docker swarm init --advertise-addr` does.
fn resolve_advertise_addr(
    named: &str,
    default_port: u16,
    context: &FixContext<'_>,
) -> Result<SocketAddr> {
    if let Some(ip) = address_of(named) {
        return Ok(named.parse().unwrap_or(SocketAddr::new(ip, default_port)));
    }

    let with_port = named
        .rsplit_once(':')
        .and_then(|(name, port)| Some((name, port.parse().ok()?)));
    let (interface, port) = with_port.unwrap_or((named, default_port));
    let mut addresses = context.system.interface_addresses(interface);
    // The engine prefers IPv4, too.
    if addresses.iter().any(IpAddr::is_ipv4) {
        addresses.retain(IpAddr::is_ipv4);
    }

    match addresses.as_slice() {
        [ip] => Ok(SocketAddr::new(*ip, port)),
        _ => Err(FixError::Refused(format!(
            "{named} is neither an IP address nor an interface with exactly one address"
        ))),
    }
}
