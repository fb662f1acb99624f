//! Compares the running swarm with the backup that it was restored from.

use crate::api::{items, swarm_state, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::raft::{ObjectKind, SavedManager};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;
use swarm_os::sha256;

/// The swarm of a backup. The journal has it, so that an interrupted restore is verified too.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct RestoredSwarm {
    /// The folder in which the state is installed.
    place: PathBuf,
    cluster_id: String,
    /// The digest of the root certificate; none if the raft log cannot be decrypted.
    root_ca: Option<String>,
    /// The digest of the next one, if the backup was taken during a rotation.
    next_root_ca: Option<String>,
    /// The version of each object, by its ID.
    objects: BTreeMap<ObjectKind, BTreeMap<String, u64>>,
}

impl RestoredSwarm {
    pub(super) fn new(saved: &SavedManager, place: PathBuf) -> Self {
        let store = saved.store.as_ref();
        let rotation = store.and_then(|store| store.root_ca.rotation.as_ref());
        Self {
            place,
            cluster_id: saved.cluster_id.clone(),
            root_ca: store.map(|store| sha256::of(&store.root_ca.certificate)),
            next_root_ca: rotation.map(|rotation| sha256::of(&rotation.certificate)),
            objects: store.map(|store| store.objects.clone()).unwrap_or_default(),
        }
    }

    /// Refuses an engine that uses another folder: it would create an empty swarm, or split the one that it is in.
    pub(super) async fn ensure_same_state_folder(&self, context: &FixContext<'_>) -> Result<()> {
        let used = swarm_state(&context.get("/info").await?);
        if used == self.place {
            return Ok(());
        }
        Err(FixError::Refused(format!(
            "dockerd keeps its swarm state in {}, not in {}; run the restore again while dockerd is running",
            used.display(),
            self.place.display()
        )))
    }

    /// Fails unless the running swarm is the one of the backup.
    pub(super) async fn verify(&self, context: &FixContext<'_>) -> Result<()> {
        self.ensure_same_state_folder(context).await?;
        self.compare_swarm(&context.get("/swarm").await?)?;
        for (kind, saved) in &self.objects {
            let listed = context.get(&format!("/{}s", kind.noun())).await?;
            compare_objects(*kind, saved, &listed)?;
        }
        Ok(())
    }

    fn compare_swarm(&self, swarm: &Value) -> Result<()> {
        let id = text(&swarm["ID"]);
        if id != self.cluster_id {
            return Err(FixError::Failed(format!(
                "the new swarm has the ID {id}, but the backup has {}",
                self.cluster_id
            )));
        }

        if self.has_lost_root_ca(swarm) {
            return Err(FixError::Failed(
                "the new swarm did not keep the root CA of the backup".into(),
            ));
        }
        Ok(())
    }

    /// Whether the running swarm has replaced the root CA of the backup, or is about to.
    fn has_lost_root_ca(&self, swarm: &Value) -> bool {
        // The raft log could not be decrypted, so there is nothing to compare with.
        let Some(saved_ca) = &self.root_ca else {
            return false;
        };
        let running_ca = sha256::of(text(&swarm["TLSInfo"]["TrustRoot"]).as_bytes());
        let is_rotating = swarm["RootRotationInProgress"] == true;

        match &self.next_root_ca {
            // The backup was taken during a rotation. The new swarm may go on with it or have finished it, so either CA is right.
            Some(next_ca) => running_ca != *saved_ca && running_ca != *next_ca,
            // A rotation that began after the backup will replace the saved CA, even if the swarm still shows it.
            None => running_ca != *saved_ca || is_rotating,
        }
    }
}

fn compare_objects(kind: ObjectKind, saved: &BTreeMap<String, u64>, listed: &Value) -> Result<()> {
    // The engine's API spells this key differently for networks.
    let id_key = if kind == ObjectKind::Network {
        "Id"
    } else {
        "ID"
    };
    let versions: BTreeMap<&str, Option<u64>> = items(listed)
        .map(|object| (text(&object[id_key]), object["Version"]["Index"].as_u64()))
        .collect();

    for (id, saved_version) in saved {
        let problem = match versions.get(id.as_str()) {
            None => "is missing from the new swarm",
            Some(Some(version)) if version < saved_version => {
                "lacks its last change in the new swarm"
            }
            // A newer version is fine, because a new leader updates nodes and services. Networks show no version.
            Some(_) => continue,
        };
        return Err(FixError::Failed(format!(
            "the {} {id} of the backup {problem}",
            kind.noun()
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn another_cluster_or_root_ca_is_not_the_backup() {
        let expected = RestoredSwarm {
            place: PathBuf::new(),
            cluster_id: "saved".into(),
            root_ca: Some(sha256::of(b"root")),
            next_root_ca: None,
            objects: BTreeMap::new(),
        };
        let swarm = |id, root, rotates| json!({"ID": id, "TLSInfo": {"TrustRoot": root}, "RootRotationInProgress": rotates});
        assert!(
            expected
                .compare_swarm(&swarm("saved", "root", false))
                .is_ok()
        );
        let rotations = [swarm("saved", "next", false), swarm("saved", "root", true)];
        assert!(
            expected
                .compare_swarm(&swarm("empty", "root", false))
                .is_err()
        );
        assert!(
            rotations
                .iter()
                .all(|swarm| expected.compare_swarm(swarm).is_err())
        );
        let rotating = RestoredSwarm {
            next_root_ca: Some(sha256::of(b"next")),
            ..expected
        };
        assert!(
            rotations
                .iter()
                .all(|swarm| rotating.compare_swarm(swarm).is_ok())
        );
    }

    #[test]
    fn a_missing_or_older_object_is_not_the_backup() {
        let saved = BTreeMap::from([("web".to_owned(), 7)]);
        let compare = |id, index| {
            compare_objects(
                ObjectKind::Service,
                &saved,
                &json!([{"ID": id, "Version": {"Index": index}}]),
            )
        };
        assert!(compare("web", 7).is_ok() && compare("web", 9).is_ok());
        assert!(compare("web", 6).is_err() && compare("other", 7).is_err());
    }
}
