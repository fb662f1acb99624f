//! An engine from a folder of programs, as Docker's static archive has them, laid over the root of a Debian suite.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::program::run;

/// Where Debian installs the programs of the engine.
const PLACES: [&str; 3] = ["usr/bin", "usr/sbin", "usr/libexec/docker"];

/// The programs in a folder, sorted by name.
pub(crate) struct Programs(Vec<PathBuf>);

impl Programs {
    pub(crate) fn of(folder: &Path) -> Result<Self> {
        ensure!(
            folder.join("dockerd").is_file(),
            "{} has no dockerd",
            folder.display()
        );
        let is_program = |path: &PathBuf| {
            fs::metadata(path)
                .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
        };
        let entries =
            fs::read_dir(folder).with_context(|| format!("failed to list {}", folder.display()))?;
        let mut programs: Vec<_> = entries
            .flatten()
            .map(|entry| entry.path())
            .filter(is_program)
            .collect();
        programs.sort();
        Ok(Self(programs))
    }

    /// A text that changes when a program is added, removed or replaced.
    pub(crate) fn fingerprint(&self) -> Result<String> {
        let one = |program: &PathBuf| {
            let file = fs::metadata(program)?;
            Ok(format!(
                "{:?} {} {:?}\n",
                program.file_name(),
                file.len(),
                file.modified()?
            ))
        };
        self.0.iter().map(one).collect()
    }

    /// Creates `root` from hard links to the files of `base`. A program replaces each of its name, or goes to `/usr/bin`.
    pub(crate) fn lay_over(&self, base: &Path, root: &Path) -> Result<()> {
        run(Command::new("cp")
            .args(["--archive", "--link"])
            .arg(base)
            .arg(root))?;
        for program in &self.0 {
            let name = program.file_name().context("a program has no name")?;
            let mut places: Vec<_> = PLACES
                .iter()
                .map(|place| root.join(place).join(name))
                .collect();
            places.retain(|place| fs::symlink_metadata(place).is_ok());
            // Writing to a hard link would change the base as well.
            places.iter().try_for_each(fs::remove_file)?;
            if places.is_empty() {
                places.push(root.join("usr/bin").join(name));
            }
            for place in places {
                fs::copy(program, place)
                    .with_context(|| format!("failed to copy {}", program.display()))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(path: &Path, text: &str) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    #[test]
    fn programs_replace_those_of_the_base_and_the_base_stays() {
        let dir = tempfile::tempdir().unwrap();
        let [base, folder, root] = ["base", "docker", "root"].map(|name| dir.path().join(name));
        program(&base.join("usr/sbin/dockerd"), "old");
        program(&base.join("usr/bin/runc"), "old");
        program(&folder.join("ctr"), "new");
        assert!(Programs::of(&folder).is_err());
        program(&folder.join("dockerd"), "new");
        fs::write(folder.join("NOTICE"), "no program").unwrap();

        let programs = Programs::of(&folder).unwrap();
        programs.lay_over(&base, &root).unwrap();
        let read = |path: PathBuf| fs::read_to_string(path).unwrap_or_default();
        let files = [
            "usr/sbin/dockerd",
            "usr/bin/ctr",
            "usr/bin/runc",
            "usr/bin/NOTICE",
        ];
        assert_eq!(
            files.map(|file| read(root.join(file))),
            ["new", "new", "old", ""]
        );
        assert_eq!(read(base.join("usr/sbin/dockerd")), "old");

        let before = programs.fingerprint().unwrap();
        program(&folder.join("dockerd"), "newer");
        assert_ne!(programs.fingerprint().unwrap(), before);
    }
}
