//! Reads and judges a file that the user names, for `run FILE`, `explain` and `preflight FILE` alike.

use std::io::ErrorKind;
use std::path::Path;
use swarm_collect::StackFile;
use swarm_diagnosis::explain::{Explained, judge_text};
use swarm_diagnosis::files::{self, FileKind, Settings, UserFile};
use swarm_diagnosis::judge::{Diagnosis, Extent};
use swarm_diagnosis::policy::Policy;
use swarm_terminal::error::ExpectedError;

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &Path) -> Result<UserFile, ExpectedError> {
    let content = swarm_collect::read_named_file(path).map_err(|error| match error.kind() {
        ErrorKind::IsADirectory => ExpectedError::usage(format!(
            "{} is a folder; name the files in it, or use --root for a copy of a host",
            path.display()
        )),
        ErrorKind::UnexpectedEof | ErrorKind::InvalidData | ErrorKind::InvalidInput => {
            ExpectedError::usage(format!(
                "cannot unpack {}: it is cut off or damaged ({error})",
                path.display()
            ))
        }
        _ => ExpectedError::file("read", path, &error),
    })?;
    UserFile::recognise(path, content)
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
    let of_settings = match &file.settings {
        Some(settings) => Some(judge_settings(path, name, settings, policy).await?),
        None => None,
    };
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
        .reduce(files::combine);
    if let Some(diagnosis) = &mut diagnosis {
        if let Extent::Files(names) = &mut diagnosis.extent {
            names.dedup();
        }
        diagnosis.notes.extend(file.notes.iter().cloned());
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
    judge(path, file, policy).await?.diagnosis.ok_or_else(|| {
        ExpectedError::usage(format!(
            "{} is not a daemon.json, a nifi.properties, a hosts file or a stack, and has no log line of dockerd and no known error",
            file.name
        ))
    })
}

async fn judge_settings(
    path: &Path,
    name: &str,
    settings: &Settings,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    let bytes = &settings.bytes;
    Ok(match settings.kind {
        FileKind::DaemonJson => files::examine_daemon_json(name, bytes, policy),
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
