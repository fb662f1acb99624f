//! Setting a kernel parameter, now and at every boot.

use super::{Operation, PlannedOperations, Procedure, file};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_model::SYSCTL_FILE;
use swarm_options::Level;

/// `sysctl --system` and tuned apply this file after all those in sysctl.d.
const LAST_FILE: &str = "/etc/sysctl.conf";

/// Sets a kernel parameter in the running kernel.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SysctlEdit {
    pub(super) key: String,
    pub(super) before: String,
    pub(super) after: String,
}

pub(super) fn plan(
    planned: &mut PlannedOperations,
    key: &str,
    to: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let before = context.system.sysctl(key)?;
    let edit = |text: &str| Ok(with_parameter(text, key, to));
    file::edit(planned, Path::new(SYSCTL_FILE), context, edit)?;

    // A different value in sysctl.conf would win at boot. If that file cannot be edited, the fix lasts only until then.
    if is_overridden_at_boot(key, to, context)?
        && file::edit(planned, Path::new(LAST_FILE), context, edit).is_err()
    {
        planned.expiries.push(RevertReason::at_reboot(
            format!("set {key} to {to} in {LAST_FILE}"),
            Vec::new(),
        ));
    }

    if before != to {
        planned.push(Operation::Sysctl(SysctlEdit {
            key: key.into(),
            before,
            after: to.into(),
        }));
    }
    Ok(())
}

fn is_overridden_at_boot(key: &str, wanted: &str, context: &FixContext<'_>) -> Result<bool> {
    let content = context
        .system
        .read(Path::new(LAST_FILE))?
        .unwrap_or_default();
    Ok(String::from_utf8_lossy(&content)
        .lines()
        .filter_map(|line| value_in(line, key))
        .any(|value| value != wanted))
}

/// The file in which somebody has given the parameter another value. The files of the distribution are below /usr.
pub(super) fn file_with_other_value(
    key: &str,
    wanted: &str,
    context: &FixContext<'_>,
) -> Result<Option<PathBuf>> {
    let mut files = file::conf_files_in("/etc/sysctl.d", context)?;
    files.retain(|path| path != Path::new(SYSCTL_FILE));
    // ufw applies its own file at each of its starts and reloads.
    files.extend([LAST_FILE.into(), "/etc/ufw/sysctl.conf".into()]);
    // Both names stand for the same switch.
    let alias = key.replace("net.ipv4.ip_forward", "net.ipv4.conf.all.forwarding");
    let differs = |line: &str| {
        let value = value_in(line, key).or_else(|| value_in(line, &alias));
        value.is_some_and(|value| value != wanted)
    };
    file::find_line(&files, differs, context)
}

/// The value that a line of a sysctl file gives to a parameter. `net/ipv4/ip_forward` is the same as `net.ipv4.ip_forward`.
fn value_in<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    let (name, value) = line.split_once('=')?;
    (name.trim().replace('/', ".") == key).then(|| value.trim())
}

/// The text of a sysctl file with one parameter set.
fn with_parameter(text: &str, key: &str, to: &str) -> String {
    let mut lines: Vec<String> = text
        .lines()
        .filter(|line| value_in(line, key).is_none())
        .map(str::to_owned)
        .collect();
    lines.push(format!("{key} = {to}"));
    lines.join("\n") + "\n"
}

impl SysctlEdit {
    fn set(&self, from: &str, to: &str, context: &FixContext<'_>) -> Result<()> {
        let current = context.system.sysctl(&self.key)?;
        if current == to {
            return Ok(());
        }
        if current != from {
            return Err(FixError::Changed {
                what: self.key.clone(),
            });
        }
        context.system.set_sysctl(&self.key, to)
    }
}

impl Procedure for SysctlEdit {
    fn describe(&self) -> String {
        format!("set {} to {} (now {})", self.key, self.after, self.before)
    }

    fn describe_revert(&self) -> String {
        format!("set {} back to {}", self.key, self.before)
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.set(&self.before, &self.after, context)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(context.system.sysctl(&self.key)? == self.after)
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.set(&self.after, &self.before, context)
    }
}

#[cfg(test)]
mod tests {
    use super::with_parameter;

    #[test]
    fn a_parameter_stands_once_in_its_file() {
        assert_eq!(
            with_parameter("", "net.ipv4.ip_forward", "1"),
            "net.ipv4.ip_forward = 1\n"
        );
        assert_eq!(
            with_parameter("# mine\na.b=1\nc = 2", "a.b", "0"),
            "# mine\nc = 2\na.b = 0\n"
        );
    }
}
