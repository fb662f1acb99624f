//! Reads and judges a file that the user names, for `run FILE`, `explain` and `preflight FILE` alike.

use std::path::Path;
use swarm_collect::{NamedFile, StackFile};
use swarm_diagnosis::explain::{Explained, judge_text};
use swarm_diagnosis::files::{self, FileKind, Otherwise, Settings, UserFile};
use swarm_diagnosis::judge::{Diagnosis, Extent};
use swarm_diagnosis::policy::Policy;
use swarm_terminal::error::ExpectedError;

/// Opens a file, or standard input for `-`.
pub(crate) fn open(path: &Path) -> Result<NamedFile, ExpectedError> {
    NamedFile::open(path).map_err(|error| UserFile::unreadable(path, &error))
}

pub(crate) fn read(path: &Path, policy: &Policy) -> Result<UserFile, ExpectedError> {
    UserFile::read(path, open(path)?, Otherwise::Text(policy.catalogue.errors))
}

/// The verdict on a file.
pub(crate) struct JudgedFile {
    /// `None` if nothing in the file is known.
    pub(crate) diagnosis: Option<Diagnosis>,
    /// The known errors of its text, unless its settings are the cause, or all that is known.
    pub(crate) explained: Option<Explained>,
}

pub(crate) async fn judge(
    path: &Path,
    file: &UserFile,
    policy: &Policy,
) -> Result<JudgedFile, ExpectedError> {
    let name = &file.name;
    let mut of_blocks = Vec::new();
    for settings in &file.settings {
        let mut diagnosis = judge_settings(path, name, settings, policy).await?;
        diagnosis.notes.extend(settings.lines.as_ref().map(|lines| {
            format!(
                "the lines {} to {} of {name} were read as settings",
                lines.start(),
                lines.end()
            )
        }));
        of_blocks.push(diagnosis);
    }
    let of_settings = of_blocks.into_iter().reduce(files::combine);
    let text = file.text.as_ref();
    let judged = text
        .map(|text| judge_text(name, text, policy))
        .transpose()?;
    let (explained, of_text) = judged.map_or((None, None), |it| (Some(it.explained), it.diagnosis));

    // An error below the settings is what the user has run into, so it comes first unless they have a graver flaw.
    let worst = |diagnosis: &Option<Diagnosis>| {
        let findings = diagnosis.iter().flat_map(Diagnosis::all_findings);
        findings.map(|finding| finding.severity).max()
    };
    let is_text_first = of_settings.is_none()
        || (worst(&of_text).is_some() && worst(&of_text) >= worst(&of_settings));
    let mut diagnosis = of_text
        .into_iter()
        .chain(of_settings)
        .reduce(files::combine)
        .map(|diagnosis| files::with_unread(diagnosis, name, file.unread(), policy));
    if let Some(Extent::Files(names)) = diagnosis.as_mut().map(|it| &mut it.extent) {
        names.dedup();
    }
    Ok(JudgedFile {
        diagnosis,
        explained: explained.filter(|_| is_text_first),
    })
}

/// The diagnosis of a file. A file in which nothing is known is an error, because it must not pass a gate.
pub(crate) async fn diagnose(
    path: &Path,
    file: &UserFile,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    let judged = judge(path, file, policy).await?;
    judged.diagnosis.ok_or_else(|| file.unknown())
}

async fn judge_settings(
    path: &Path,
    name: &str,
    settings: &Settings,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    let bytes = &settings.bytes;
    Ok(match settings.kind {
        FileKind::DaemonJson => {
            let is_file = settings.lines.is_none() && path != Path::new("-");
            files::examine_daemon_json(name, bytes, is_file, policy)
        }
        FileKind::NifiProperties => files::examine_nifi_properties(name, bytes, policy),
        FileKind::Hosts => files::examine_hosts(name, bytes, policy),
        FileKind::Stack => {
            let stack = StackFile {
                path: path.into(),
                content: bytes.clone(),
                overrides: Vec::new(),
                name: None,
                offline: true,
            };
            crate::stack::examine_offline(stack, None, policy).await?.1
        }
    })
}
