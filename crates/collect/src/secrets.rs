//! The secret values of each service, which are taken out of what its programs write. They stay in memory.

use super::netns::Process;
use super::{Session, spawn_detached};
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
const NAMES: [&str; 6] = ["Aliases", "Hostname", "Image", "Name", "Source", "Target"];
/// The most mounted files of a container that are read.
const MAX_FILES: usize = 64;
/// The most bytes of a mounted file that are searched for.
const MAX_BYTES: usize = 16 << 10;
/// The files are in memory, so only a container that hangs takes longer.
const READ_WITHIN: Duration = Duration::from_secs(1);

/// The secrets that were seen so far.
pub(super) struct KnownSecrets {
    /// By the id of a service or of a container.
    by_owner: Mutex<BTreeMap<String, Secrets>>,
    /// Any program on the way of a request may log its URL.
    of_urls: Secrets,
}

impl KnownSecrets {
    pub(super) fn new<'a>(urls: impl Iterator<Item = &'a Url>) -> Self {
        let mut of_urls = Secrets::default();
        urls.for_each(|url| of_urls.extend(&url.secrets()));
        Self {
            by_owner: Mutex::default(),
            of_urls,
        }
    }

    /// Learns from the list of services, before and after it was redacted.
    pub(super) fn learn_services(&self, whole: &[u8], redacted: &[u8]) {
        if whole == redacted {
            return;
        }
        let [whole, redacted] = [whole, redacted]
            .map(|list| serde_json::from_slice::<Vec<Value>>(list).unwrap_or_default());
        for (whole, redacted) in whole.iter().zip(&redacted) {
            self.learn(
                whole["ID"].as_str().unwrap_or_default(),
                whole,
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
        redact_tokens(&self.of_urls.mask(masked.as_deref().unwrap_or(output))).into_owned()
    }

    /// Takes the distinctive secrets of all services out of all messages: a server logs the password that a client sent.
    pub(super) fn mask_all(&self, bundle: &mut Bundle) {
        let mut all = Secrets::default();
        self.by_owner()
            .values()
            .for_each(|secrets| all.extend(secrets));
        all.forget_plain_words(|_| true);
        // The log is useless without the names of nodes and networks.
        for path in [
            artifact::Info::PATH,
            artifact::Nodes::PATH,
            artifact::Networks::PATH,
        ] {
            all.forget_those_in(&String::from_utf8_lossy(
                bundle.artifacts.get(path).map_or(&[], Vec::as_slice),
            ));
        }
        if !all.is_empty() {
            messages::edit_all(bundle, &|text| all.are_in(text), &|text| all.mask(text));
        }
    }

    fn learn(&self, owner: &str, whole: &Value, redacted: &Value, mut secrets: Secrets) {
        let (mut names, mut settings) = (String::new(), String::new());
        each_string("", whole, redacted, &mut |key, whole, redacted| {
            secrets.add_removed(whole, redacted);
            let shown = if NAMES.contains(&key) {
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

/// Visits the strings that two documents have in the same place, with their key, except messages.
fn each_string(
    key: &str,
    whole: &Value,
    redacted: &Value,
    visit: &mut dyn FnMut(&str, &str, &str),
) {
    match (whole, redacted) {
        _ if ["State", "UpdateStatus"].contains(&key) => {}
        (Value::String(whole), Value::String(redacted)) => visit(key, whole, redacted),
        (Value::Array(whole), Value::Array(redacted)) => {
            whole
                .iter()
                .zip(redacted)
                .for_each(|(whole, redacted)| each_string(key, whole, redacted, visit));
        }
        (Value::Object(whole), _) => whole
            .iter()
            .for_each(|(key, whole)| each_string(key, whole, &redacted[key], visit)),
        _ => {}
    }
}

impl Session {
    /// A container as the engine inspects it. Its secrets are learnt, and taken out of the output of its health check.
    pub(super) async fn inspect(&self, id: &str) -> Result<Vec<u8>, GapReason> {
        let mut answer = self
            .engine()
            .await?
            .json(&format!("/containers/{id}/json"))
            .await?;
        let text = String::from_utf8_lossy(&answer);
        let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
        let whole = parse(&text);
        let redacted = match redact(&text) {
            Cow::Borrowed(_) => Cow::Borrowed(&whole),
            Cow::Owned(redacted) => Cow::Owned(parse(&redacted)),
        };
        let pid = whole["State"]["Pid"]
            .as_u64()
            .and_then(|pid| u32::try_from(pid).ok());
        let mut mounted = Secrets::default();
        if let Some(pid) = pid.filter(|pid| *pid != 0 && self.elsewhere().is_none()) {
            let container = ContainerId::from(id);
            let read = tokio::time::timeout(
                READ_WITHIN,
                spawn_detached(move || mounted_secrets(pid, &container)),
            );
            mounted = read.await.ok().and_then(Result::ok).unwrap_or_default();
        }
        self.secrets.learn(id, &whole, &redacted, mounted);
        if !whole["State"]["Health"].is_null() {
            messages::edit_under(&["Output"], &mut answer, &|output| {
                self.secrets.mask(id, output)
            });
        }
        Ok(answer)
    }

    /// The same, read with a type that has only the fields in use.
    pub(super) async fn inspect_as<T: DeserializeOwned>(&self, id: &str) -> Result<T, GapReason> {
        serde_json::from_slice(&self.inspect(id).await?).map_err(|error| GapReason::Malformed {
            line: 0,
            what: format!("GET /containers/{id}/json: {error}"),
        })
    }

    /// The output of a task on any node without the secrets of its service; `None` where those are not known.
    pub(super) async fn mask_output_of(&self, task: &Task, output: &str) -> Option<String> {
        self.artifacts(artifact::Services::NEED)
            .await
            .first()?
            .content
            .as_ref()?;
        Some(self.secrets.mask(task.service.as_str(), output))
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
        // In other folders a secret cannot be told from a config. One word that is no address is hardly a config.
        let is_one_word = !text
            .trim()
            .contains(|char: char| char.is_whitespace() || char == ':');
        if path.starts_with("/run/secrets/") || is_one_word {
            secrets.add(&text);
        }
    }
    Ok(secrets)
}
