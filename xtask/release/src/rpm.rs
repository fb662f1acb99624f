//! The package for Fedora, Red Hat Enterprise Linux and their relatives.

use super::tree::{Entry, entries};
use super::{Source, VERSION};
use rpm::{BuildConfig, CompressionType, FileOptions, PackageBuilder, Timestamp};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) fn package(source: &Source) -> anyhow::Result<PathBuf> {
    let time = Timestamp(u32::try_from(source.time)?);
    let license = env!("CARGO_PKG_LICENSE");
    let architecture = source.architecture()?.name;
    let mut builder = PackageBuilder::new(
        "swarm-doctor",
        VERSION,
        license,
        architecture,
        "Diagnoses a Docker Swarm",
    );
    builder
        .using_config(BuildConfig::v4().source_date(time).compression(CompressionType::Gzip))
        .release("1")
        .post_install_script(swarm_package::AFTER_INSTALL).pre_uninstall_script(swarm_package::BEFORE_REMOVAL)
        .build_host("localhost")
        .description(
            "Names the root cause when a Docker Swarm is broken, shows the evidence, and says what to do on which node.\n\
             One static program, read-only unless asked to fix.",
        );
    for (path, entry) in with_own_folders(entries(source)?) {
        let path = format!("/{}", path.display());
        match entry {
            Entry::File(mode, content) => builder.with_file_contents(
                content,
                FileOptions::new(path).permissions(u16::try_from(mode)?),
            )?,
            Entry::Link(to) => builder.with_symlink(FileOptions::symlink(path, to))?,
            Entry::Folder => builder.with_dir_entry(FileOptions::dir(path).permissions(0o755))?,
        };
    }
    let path = source
        .folder
        .join(format!("swarm-doctor-{VERSION}-1.{architecture}.rpm"));
    builder.build()?.write_file(&path)?;
    Ok(path)
}

/// Adds the folders that belong to this package alone, because rpm removes only the folders that a package lists.
fn with_own_folders(entries: Vec<(PathBuf, Entry)>) -> BTreeMap<PathBuf, Entry> {
    let is_own = |folder: &&Path| folder.iter().any(|name| name == "swarm-doctor");
    let mut all = BTreeMap::new();
    for (path, entry) in entries {
        all.extend(
            path.ancestors()
                .skip(1)
                .filter(is_own)
                .map(|folder| (folder.to_owned(), Entry::Folder)),
        );
        all.insert(path, entry);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_package_lists_its_own_folders_and_no_shared_one() {
        let files = ["bin/swarm-doctor", "doc/swarm-doctor/rules/README.md"];
        let all = with_own_folders(
            files
                .map(|path| (path.into(), Entry::File(0o644, Vec::new())))
                .into(),
        );
        let folders = all
            .iter()
            .filter(|(_, entry)| matches!(entry, Entry::Folder));
        let folders: Vec<_> = folders.map(|(path, _)| path).collect();
        assert_eq!(
            folders,
            ["doc/swarm-doctor", "doc/swarm-doctor/rules"].map(Path::new)
        );
    }
}
