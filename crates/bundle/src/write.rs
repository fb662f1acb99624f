//! Writing a bundle. Values that may be secrets are withheld here.

use super::{FOLDER, MANIFEST, MERGED, Merged, NODES, SUMS, sums, withheld};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use swarm_facts::bundle::Bundle;
use swarm_os::watchdog::Guard;
use swarm_terminal::error::ExpectedError;

/// The bundle of a single machine has its files at the top, without a folder for the machine.
const NO_FOLDER: &str = "";

/// A longer host name is cut to this many characters in the name of its folder.
const MAX_FOLDER_NAME_LENGTH: usize = 64;

/// Writes the bundle of one machine.
pub fn write(bundle: &Bundle, path: &Path) -> Result<(), ExpectedError> {
    let mut writer = Writer::begin(path)?;
    writer
        .write_machine(NO_FOLDER, bundle)
        .map_err(|error| writer.abort(&error))?;
    writer.end()
}

/// Writes the bundle of one machine to a stream.
pub fn write_to(bundle: &Bundle, out: impl Write) -> io::Result<()> {
    send_to(&withheld(bundle), out)
}

/// Sends the bundle of one machine with all its values, to the run on another node that judges it.
pub fn send_to(bundle: &Bundle, out: impl Write) -> io::Result<()> {
    let mut archive = Archive::begin(out)?;
    archive.machine(NO_FOLDER, bundle)?;
    archive.end()?.flush()
}

/// Writes a bundle to a temporary file and renames that at the end, so that a half-written bundle is never visible.
pub struct Writer {
    /// `None` before the file is created, and after it is finished.
    archive: Option<Archive<File>>,
    path: PathBuf,
    partial: PathBuf,
    folders: BTreeSet<String>,
    /// Makes the watchdog remove the temporary file if it ends the program.
    _guard: Guard,
}

impl Writer {
    fn begin(path: &Path) -> Result<Self, ExpectedError> {
        let mut partial = path.as_os_str().to_owned();
        partial.push(format!(".{}.partial", std::process::id()));
        let partial = PathBuf::from(partial);
        let _guard = Guard::file(&partial);
        let mut writer = Self {
            _guard,
            archive: None,
            path: path.to_owned(),
            partial,
            folders: BTreeSet::new(),
        };

        let archive = create_private_file(&writer.partial).and_then(Archive::begin);
        writer.archive = Some(archive.map_err(|error| writer.abort(&error))?);
        Ok(writer)
    }

    /// Begins a bundle of several machines.
    pub fn of_several(path: &Path) -> Result<Self, ExpectedError> {
        let mut writer = Self::begin(path)?;
        writer
            .write_merged_manifest()
            .map_err(|error| writer.abort(&error))?;
        Ok(writer)
    }

    fn write_merged_manifest(&mut self) -> io::Result<()> {
        let merged = Merged {
            schema: MERGED.into(),
            tool: env!("CARGO_PKG_VERSION").into(),
        };
        let manifest = serde_json::to_vec_pretty(&merged)?;
        let mtime = 0;
        match &mut self.archive {
            Some(archive) => archive.append_file(MANIFEST, &manifest, mtime),
            None => Ok(()),
        }
    }

    /// Adds the bundle of one machine.
    pub fn machine(&mut self, bundle: &Bundle) -> Result<(), ExpectedError> {
        let folder = format!(
            "{NODES}/{}/",
            self.reserve_folder(bundle.manifest.host.as_str())
        );
        self.write_machine(&folder, bundle)
            .map_err(|error| self.abort(&error))
    }

    /// Finishes the archive and moves it to its final path.
    pub fn end(mut self) -> Result<(), ExpectedError> {
        self.commit().map_err(|error| self.abort(&error))
    }

    fn commit(&mut self) -> io::Result<()> {
        let Some(archive) = self.archive.take() else {
            return Ok(());
        };
        archive.end()?.sync_all()?;
        std::fs::rename(&self.partial, &self.path)
    }

    /// Picks a folder name for a host that is unique in the bundle and needs no shell quoting.
    fn reserve_folder(&mut self, host: &str) -> String {
        let is_safe = |char: char| char.is_ascii_alphanumeric() || "-_.".contains(char);
        let mut name: String = host
            .chars()
            .take(MAX_FOLDER_NAME_LENGTH)
            .map(|char| if is_safe(char) { char } else { '_' })
            .collect();
        // An empty name, `.` and `..` cannot name a folder.
        if name.trim_matches('.').is_empty() {
            name = "unknown".to_owned();
        }

        let mut folder = name.clone();
        let mut number = 1;
        while !self.folders.insert(folder.clone()) {
            number += 1;
            folder = format!("{name}.{number}");
        }
        folder
    }

    fn write_machine(&mut self, folder: &str, bundle: &Bundle) -> io::Result<()> {
        self.archive
            .as_mut()
            .map_or(Ok(()), |archive| archive.machine(folder, &withheld(bundle)))
    }

    /// Removes the temporary file and wraps the error. If the removal fails too, the file was probably never created.
    fn abort(&self, error: &io::Error) -> ExpectedError {
        drop(std::fs::remove_file(&self.partial));
        ExpectedError::file("write the bundle", &self.path, error)
    }
}

impl Drop for Writer {
    /// Removes the temporary file of an incomplete bundle.
    fn drop(&mut self) {
        if self.archive.is_some() {
            drop(std::fs::remove_file(&self.partial));
        }
    }
}

/// Creates the file, readable by its owner only.
fn create_private_file(path: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

/// A packed archive that is being written.
struct Archive<W: Write>(tar::Builder<zstd::Encoder<'static, W>>);

impl<W: Write> Archive<W> {
    fn begin(out: W) -> io::Result<Self> {
        let default_level = 0;
        let mut packed = zstd::Encoder::new(out, default_level)?;
        packed.include_checksum(true)?;
        Ok(Self(tar::Builder::new(packed)))
    }

    fn machine(&mut self, folder: &str, bundle: &Bundle) -> io::Result<()> {
        let mtime = u64::try_from(bundle.manifest.taken.as_second()).unwrap_or_default();
        let manifest = serde_json::to_vec_pretty(&bundle.manifest)?;
        let artifacts = bundle
            .artifacts
            .iter()
            .map(|(name, content)| (name.as_str(), content.as_slice()));
        let sums =
            sums::list_digests(std::iter::once((MANIFEST, manifest.as_slice())).chain(artifacts));

        self.append_file(&format!("{folder}{MANIFEST}"), &manifest, mtime)?;
        self.append_file(&format!("{folder}{SUMS}"), sums.as_bytes(), mtime)?;
        for (name, content) in &bundle.artifacts {
            self.append_file(&format!("{folder}{name}"), content, mtime)?;
        }
        Ok(())
    }

    fn append_file(&mut self, name: &str, content: &[u8], mtime: u64) -> io::Result<()> {
        // A ustar header has room for long names, without an additional entry for the name.
        let mut header = tar::Header::new_ustar();
        header.set_path(format!("{FOLDER}/{name}"))?;
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(mtime);
        header.set_cksum();
        self.0.append(&header, content)
    }

    fn end(self) -> io::Result<W> {
        self.0.into_inner().and_then(zstd::Encoder::finish)
    }
}
