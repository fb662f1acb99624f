//! `cargo xtask newest-engine`: compares Docker's list of static archives with the release at which our tables end.

use anyhow::{Context, Result, ensure};
use clap::Args;
use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

const TABLE: &str = "crates/model/src/engine/regressions.toml";
const KEY: &str = "newest-release";

/// The options of `cargo xtask newest-engine`.
#[derive(Args)]
pub(crate) struct NewestEngine {
    /// The index page of Docker's stable static archives, or - for standard input
    list: PathBuf,
    /// Print the file name of the newest archive, and compare nothing
    #[arg(long)]
    archive: bool,
}

impl NewestEngine {
    pub(crate) fn run(&self) -> Result<()> {
        let newest = read(&self.list)
            .and_then(|list| newest_archive(&list))
            .with_context(|| format!("cannot use the list {}", self.list.display()))?;
        if self.archive {
            println!("{}", newest.file_name);
            return Ok(());
        }

        let known = read(&xtask::root().join(TABLE))
            .and_then(|table| newest_known(&table))
            .with_context(|| format!("cannot use {TABLE}"))?;
        ensure_known(newest.version, known)?;
        println!(
            "The newest engine in the list is {}, and our tables reach {known}.",
            newest.version
        );
        Ok(())
    }
}

fn read(path: &Path) -> Result<String> {
    if path == Path::new("-") {
        return Ok(io::read_to_string(io::stdin())?);
    }
    Ok(fs::read_to_string(path)?)
}

/// The three numbers of a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Version([u32; 3]);

impl Version {
    fn parse(text: &str) -> Option<Self> {
        let numbers: Option<Vec<u32>> = text.split('.').map(|part| part.parse().ok()).collect();
        Some(Self(numbers?.try_into().ok()?))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(out, "{major}.{minor}.{patch}")
    }
}

/// The static archive of a release. The newest is the greatest.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Archive {
    version: Version,
    /// Docker names a second build of a release `docker-29.4.2-2.tgz`.
    build: u32,
    file_name: String,
}

impl Archive {
    /// Release candidates and rootless extras have words where the numbers belong.
    fn parse(file_name: &str) -> Option<Self> {
        let release = file_name.strip_prefix("docker-")?.strip_suffix(".tgz")?;
        let (version, build) = release.split_once('-').unwrap_or((release, "1"));
        Some(Self {
            version: Version::parse(version)?,
            build: build.parse().ok()?,
            file_name: file_name.to_owned(),
        })
    }
}

fn newest_archive(list: &str) -> Result<Archive> {
    ensure!(!list.trim().is_empty(), "it is empty");
    let links = list.split("href=\"").skip(1);
    let archives = links.filter_map(|link| Archive::parse(link.split_once('"')?.0));
    archives
        .max()
        .context("it has no link to an archive such as docker-29.0.0.tgz")
}

fn newest_known(table: &str) -> Result<Version> {
    let table: toml::Table = table.parse()?;
    let version = table.get(KEY).and_then(toml::Value::as_str);
    version
        .and_then(Version::parse)
        .with_context(|| format!("it needs a top-level key such as {KEY} = \"29.0.0\""))
}

fn ensure_known(newest: Version, known: Version) -> Result<()> {
    ensure!(
        newest <= known,
        "Docker has released engine {newest}, but our tables end at {known}. \
         Update them from the release notes as docs/dev/releasing.md describes, and raise {KEY} in {TABLE}"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Written in the form of Docker's index, in its alphabetical order. The dates and sizes are made up.
    const LIST: &str = include_str!("newest_engine/list.html");

    #[test]
    fn the_newest_archive_is_a_release_with_the_highest_numbers() {
        let newest = newest_archive(LIST).unwrap();
        assert_eq!(newest.file_name, "docker-29.10.2.tgz");
    }

    #[test]
    fn a_second_build_is_the_same_release_and_the_one_to_fetch() {
        let list = LIST.replace("docker-29.4.2", "docker-30.4.2");
        let newest = newest_archive(&list).unwrap();
        assert_eq!(newest.file_name, "docker-30.4.2-2.tgz");
        assert_eq!(newest.version.to_string(), "30.4.2");
    }

    #[test]
    fn only_an_engine_beyond_the_tables_fails() {
        let newest = newest_archive(LIST).unwrap().version;
        let compare = |known| ensure_known(newest, Version::parse(known).unwrap());
        for known in ["29.10.2", "29.10.10", "30.0.0"] {
            assert!(compare(known).is_ok(), "{known}");
        }
        for known in ["29.10.1", "29.9.3", "28.11.5"] {
            let error = compare(known).unwrap_err().to_string();
            let expected = format!("engine 29.10.2, but our tables end at {known}.");
            assert!(error.contains(&expected), "{error}");
        }
    }

    #[test]
    fn a_list_without_a_release_is_an_error() {
        let error = |list| newest_archive(list).unwrap_err().to_string();
        assert_eq!(error(" \n"), "it is empty");
        for list in [
            "<Error><Code>AccessDenied</Code></Error>",
            r#"<a href="docker-30.0.0-rc.1.tgz"> <a href="docker-rootless-extras-29.0.0.tgz">"#,
            r#"<a href="docker-29.0.0.tgz"#,
        ] {
            assert!(error(list).contains("no link"), "{list}");
        }
    }

    #[test]
    fn an_unreadable_list_is_named() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("binary"), [0x1f, 0x8b, 0xff]).unwrap();
        for name in ["absent", "binary"] {
            let list = folder.path().join(name);
            let expected = format!("cannot use the list {}", list.display());
            let archive = true;
            let error = NewestEngine { list, archive }.run().unwrap_err();
            assert_eq!(error.to_string(), expected);
        }
    }

    #[test]
    fn the_tables_name_their_newest_release_at_the_top_level() {
        newest_known(&read(&xtask::root().join(TABLE)).unwrap()).unwrap();

        let known = newest_known("newest-release = '29.10.2' # Read in full.");
        assert_eq!(known.unwrap(), Version([29, 10, 2]));
        assert!(newest_known("newest-release = '29.10'").is_err());
        assert!(newest_known("[[regression]]\nnewest-release = '29.10.2'").is_err());
    }
}
