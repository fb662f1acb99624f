//! Learns the secret values of each service, and masks them in its logs. The values stay in memory.

use crate::workloads::netns::Process;
use crate::{Session, spawn_detached};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::Bundle;
use swarm_facts::connection::request::Url;
use swarm_facts::messages;
use swarm_facts::service::Task;
use swarm_facts::{ContainerId, GapReason};
use swarm_redaction::{Secrets, redact, redact_tokens};

/// The keys of names in a specification. A password that is also the name of its service has to stay readable.
const NAME_KEYS: [&str; 6] = ["Aliases", "Hostname", "Image", "Name", "Source", "Target"];
/// The most mounted files of a container that are read.
const MAX_FILES: usize = 64;
/// The most bytes of a mounted file that are searched for.
const MAX_BYTES: usize = 16 << 10;
/// The files are in memory, so only a container that hangs takes longer.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// The secrets that were seen so far.
pub(super) struct KnownSecrets {
    /// By the id of a service or of a container.
    by_owner: Mutex<BTreeMap<String, Secrets>>,
    /// Any program on the way of a request may log its URL.
    url_secrets: Secrets,
}

impl KnownSecrets {
    pub(super) fn new<'a>(urls: impl Iterator<Item = &'a Url>) -> Self {
        let mut url_secrets = Secrets::default();
        for url in urls {
            url_secrets.extend(&url.secrets());
        }
        Self {
            by_owner: Mutex::default(),
            url_secrets,
        }
    }

    /// Learns the secrets by comparing the list of services before and after redaction.
    pub(super) fn learn_services(&self, original: &[u8], redacted: &[u8]) {
        if original == redacted {
            return;
        }

        let original: Vec<Value> = serde_json::from_slice(original).unwrap_or_default();
        let redacted: Vec<Value> = serde_json::from_slice(redacted).unwrap_or_default();
        for (original, redacted) in original.iter().zip(&redacted) {
            self.learn(
                original["ID"].as_str().unwrap_or_default(),
                original,
                redacted,
                Secrets::default(),
            );
        }
    }

    /// The output of a service or a container without its secrets. Call it before lines are cut or redacted.
    pub(super) fn mask(&self, owner: &str, output: &str) -> String {
        let masked = self
            .by_owner()
            .get(owner)
            .map(|secrets| secrets.mask(output));
        redact_tokens(&self.url_secrets.mask(masked.as_deref().unwrap_or(output))).into_owned()
    }

    /// Masks the distinctive secrets of every service in all messages, because a server may log the password that a client sent.
    pub(super) fn mask_all(&self, bundle: &mut Bundle) {
        let mut combined = Secrets::default();
        for secrets in self.by_owner().values() {
            combined.extend(secrets);
        }
        // A check program may print the secret of any service, even a plain word.
        if let Some(runs) = bundle.artifacts.get_mut(artifact::Programs::PATH) {
            messages::edit_under(&messages::OF_PROGRAMS, runs, &|text| combined.mask(text));
        }
        // A plain word could appear in another service's messages by chance.
        combined.forget_plain_words(|_| true);

        // The log is useless without the names of nodes and networks.
        for path in [
            artifact::Info::PATH,
            artifact::Nodes::PATH,
            artifact::Networks::PATH,
        ] {
            combined.forget_those_in(&String::from_utf8_lossy(
                bundle.artifacts.get(path).map_or(&[], Vec::as_slice),
            ));
        }

        if !combined.is_empty() {
            messages::edit_all(bundle, &|text| combined.are_in(text), &|text| {
                combined.mask(text)
            });
        }
    }

    /// Stores for `owner` the given `secrets` and whatever redaction removed from `original`, except for values that have to stay readable.
    fn learn(&self, owner: &str, original: &Value, redacted: &Value, mut secrets: Secrets) {
        let mut names = String::new();
        let mut settings = String::new();
        visit_strings("", original, redacted, &mut |key, original, redacted| {
            secrets.add_removed(original, redacted);
            let shown = if NAME_KEYS.contains(&key) {
                &mut names
            } else {
                &mut settings
            };
            shown.extend([redacted, "\n"]);
        });

        secrets.forget_those_in(&names);
        // A simple password is often the name of the user or the host as well.
        secrets.forget_plain_words(|word| settings.contains(word));
        self.by_owner()
            .entry(owner.to_owned())
            .or_default()
            .extend(&secrets);
    }

    fn by_owner(&self) -> MutexGuard<'_, BTreeMap<String, Secrets>> {
        self.by_owner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Visits each string of a document together with its key and its redacted form. Status messages are skipped.
fn visit_strings(
    key: &str,
    original: &Value,
    redacted: &Value,
    visit: &mut dyn FnMut(&str, &str, &str),
) {
    match (original, redacted) {
        _ if ["State", "UpdateStatus"].contains(&key) => {}
        (Value::String(original), Value::String(redacted)) => visit(key, original, redacted),
        (Value::Array(original), Value::Array(redacted)) => {
            for (original, redacted) in original.iter().zip(redacted) {
                visit_strings(key, original, redacted, visit);
            }
        }
        (Value::Object(original), _) => {
            for (key, original) in original {
                visit_strings(key, original, &redacted[key], visit);
            }
        }
        _ => {}
    }
}

impl Session {
    /// Inspects a container, learns its secrets, and masks them in the output of its health check.
    pub(super) async fn inspect(&self, id: &str) -> Result<Vec<u8>, GapReason> {
        let mut answer = self
            .engine()
            .await?
            .json(&format!("/containers/{id}/json"))
            .await?;
        let text = String::from_utf8_lossy(&answer);
        let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
        let original = parse(&text);
        let redacted = match redact(&text) {
            Cow::Borrowed(_) => Cow::Borrowed(&original),
            Cow::Owned(redacted) => Cow::Owned(parse(&redacted)),
        };

        let mounted = self
            .read_mounted_secrets(id, &original)
            .await
            .unwrap_or_default();
        self.secrets.learn(id, &original, &redacted, mounted);
        if !original["State"]["Health"].is_null() {
            messages::edit_under(&["Output"], &mut answer, &|output| {
                self.secrets.mask(id, output)
            });
        }
        Ok(answer)
    }

    async fn read_mounted_secrets(&self, id: &str, inspected: &Value) -> Option<Secrets> {
        let pid = u32::try_from(inspected["State"]["Pid"].as_u64()?).ok()?;
        // The files are read through the container's process, so it has to run, and on this machine.
        if pid == 0 || self.off_node_gap().is_some() {
            return None;
        }

        let container = ContainerId::from(id);
        let read = spawn_detached(move || mounted_secrets(pid, &container));
        tokio::time::timeout(READ_TIMEOUT, read).await.ok()?.ok()
    }

    /// Like [`Self::inspect`], but parses the answer. `T` needs only the fields that the caller uses.
    pub(super) async fn inspect_as<T: DeserializeOwned>(&self, id: &str) -> Result<T, GapReason> {
        serde_json::from_slice(&self.inspect(id).await?).map_err(|error| GapReason::Malformed {
            line: 0,
            what: format!("GET /containers/{id}/json: {error}"),
        })
    }

    /// Masks a service's secrets in the output of one of its tasks. Returns `None` if the secrets are unknown.
    pub(super) async fn mask_output_of(&self, task: &Task, output: &str) -> Option<String> {
        // Collecting the services teaches the session their secrets.
        let services = self.artifacts(artifact::Services::NEED).await.first()?;
        let are_secrets_known = services.content.is_some();
        are_secrets_known.then(|| self.secrets.mask(task.service.as_str(), output))
    }
}

/// The secrets in the files that the swarm has mounted into a running container.
fn mounted_secrets(pid: u32, container: &ContainerId) -> Result<Secrets, GapReason> {
    let process = Process::new(pid, container)?;
    let mut secrets = Secrets::default();
    for path in process.swarm_files().into_iter().take(MAX_FILES) {
        let Ok(Some(mut content)) = process.file(path.trim_start_matches('/')) else {
            continue;
        };
        content.truncate(MAX_BYTES);
        let text = String::from_utf8_lossy(&content);
        secrets.add_removed(&text, &redact(&text));

        // Outside /run/secrets, a secret looks like a config. But a single word that is not an address is unlikely to be a config.
        let is_one_word = !text
            .trim()
            .contains(|char: char| char.is_whitespace() || char == ':');
        if path.starts_with("/run/secrets/") || is_one_word {
            secrets.add(&text);
        }
    }
    Ok(secrets)
}
