//! Removing `--live-restore` from the files that start dockerd.

use super::{PlannedOperations, file, unit};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::system::ServiceManager;
use regex::Regex;
use std::path::PathBuf;
use std::sync::LazyLock;

/// The files of the distribution are left alone, because an upgrade replaces them.
const FILES: [&str; 4] = [
    "/etc/systemd/system/docker.service",
    "/etc/default/docker",
    "/etc/sysconfig/docker",
    "/etc/conf.d/docker",
];
const DROP_INS: &str = "/etc/systemd/system/docker.service.d";

#[expect(clippy::unwrap_used, reason = "the pattern is constant, and tested")]
static FLAG: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r" ?--live-restore(=[A-Za-z01]+)?").unwrap());

pub(super) fn plan(planned: &mut PlannedOperations, context: &FixContext<'_>) -> Result<()> {
    let mut candidates = file::conf_files_in(DROP_INS, context)?;
    candidates.extend(FILES.map(PathBuf::from));
    let mut paths = Vec::new();
    for path in candidates {
        paths.extend(file::find_line(&[path], has_flag, context)?);
    }
    if paths.is_empty() {
        return Err(FixError::Refused(format!(
            "--live-restore is neither in {DROP_INS} nor in a usual file below /etc; `systemctl cat docker` shows what starts dockerd"
        )));
    }

    // A rollback runs backwards, so it needs the first reload.
    let has_systemd = matches!(
        context.system.service_manager(),
        Some(ServiceManager::Systemd { .. })
    );
    let reload_units = |planned: &mut PlannedOperations| match has_systemd {
        true => unit::plan(planned, unit::Action::ReadFiles, "docker.service", context),
        false => Ok(()),
    };
    reload_units(planned)?;
    for path in paths {
        file::edit(planned, &path, context, |text| Ok(without_flag(text)))?;
    }
    reload_units(planned)
}

fn has_flag(line: &str) -> bool {
    !line.trim_start().starts_with(['#', ';']) && FLAG.is_match(line)
}

fn without_flag(text: &str) -> String {
    let lines = text.split_inclusive('\n');
    lines
        .map(|line| {
            if has_flag(line) {
                FLAG.replace_all(line, "")
            } else {
                line.into()
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::without_flag;

    #[test]
    fn only_the_flag_is_removed() {
        for (before, after) in [
            (
                "ExecStart=dockerd --live-restore -H fd://\n",
                "ExecStart=dockerd -H fd://\n",
            ),
            (
                "OPTIONS='--live-restore=true --debug'",
                "OPTIONS=' --debug'",
            ),
            (
                "dockerd \\\n  --live-restore \\\n  --debug\n",
                "dockerd \\\n  \\\n  --debug\n",
            ),
            ("# --live-restore\n", "# --live-restore\n"),
        ] {
            assert_eq!(without_flag(before), after);
        }
    }
}
