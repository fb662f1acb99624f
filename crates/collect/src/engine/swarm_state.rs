//! Collects the files in which the engine keeps its swarm membership.

use crate::engine::settings::data_root;
use crate::host::files::collect_file;
use crate::{Artifact, Session};
use std::path::Path;
use swarm_facts::artifact;

/// The engine's record of how it joined the swarm.
pub(crate) async fn collect_docker_state(session: &Session) -> Vec<Artifact> {
    let path = data_root(session).await.join("swarm/docker-state.json");
    vec![collect_file::<artifact::DockerState>(session, &path).await]
}

/// The managers that the engine remembers.
pub(crate) async fn collect_remote_managers(session: &Session) -> Vec<Artifact> {
    let path = data_root(session).await.join("swarm/state.json");
    vec![collect_file::<artifact::RemoteManagers>(session, &path).await]
}

/// Collects the swarm certificate with the same file name as the artifact. Keys are removed.
pub(crate) async fn collect_certificate<A: artifact::Artifact>(session: &Session) -> Vec<Artifact> {
    let name = Path::new(A::PATH).file_name().unwrap_or_default();
    let path = data_root(session)
        .await
        .join("swarm/certificates")
        .join(name);
    let mut artifact = collect_file::<A>(session, &path).await;
    artifact.content = artifact.content.map(without_keys);
    vec![artifact]
}

/// Removes everything but certificates from a PEM file that contains a key.
fn without_keys(pem: Vec<u8>) -> Vec<u8> {
    let text = String::from_utf8_lossy(&pem);
    if !text.contains("PRIVATE KEY") {
        return pem;
    }

    let mut inside = false;
    let mut kept = String::new();
    for line in text.lines() {
        if line.starts_with("-----BEGIN CERTIFICATE-----") {
            inside = true;
        }
        if inside {
            kept.push_str(line);
            kept.push('\n');
        }
        if line.starts_with("-----END") {
            inside = false;
        }
    }
    kept.into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_removed_from_a_certificate_file() {
        let pem = "-----BEGIN CERTIFICATE-----\nA\n-----END CERTIFICATE-----\n\
                   -----BEGIN EC PRIVATE KEY-----\nSECRET\n-----END EC PRIVATE KEY-----\n\
                   -----BEGIN CERTIFICATE-----\nB\n-----END CERTIFICATE-----\n";
        let kept = String::from_utf8(without_keys(pem.into())).unwrap();
        assert!(!kept.contains("KEY") && !kept.contains("SECRET"), "{kept}");
        assert_eq!(kept.matches("BEGIN CERTIFICATE").count(), 2);
        assert_eq!(without_keys(b"# chain\n".to_vec()), b"# chain\n");
    }
}
