//! The file of a backup: a tar archive, compressed with zstd, of `swarm/` and then `manifest.json`.

use crate::raft::{Log, damaged};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;
use swarm_collect::raft_log;
use swarm_facts::Timestamp;
use swarm_facts::swarm::RaftLog;
use swarm_os::sha256;

const FORMAT: u32 = 1;
const MANIFEST: &str = "manifest.json";
const STATE: &str = "swarm";
const COMPRESSION_LEVEL: i32 = 1;
/// Limits on what is unpacked: the size and file count of the swarm state, and the size of the manifest.
const MAX_BYTES: u64 = 16 << 30;
const MAX_FILES: usize = 10_000;
const MAX_MANIFEST: u64 = 4 << 20;
/// The most bytes that are read after the last entry of the archive.
const MAX_TRAILING_BYTES: u64 = 4 << 20;

/// The content of `manifest.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Manifest {
    format: u32,
    #[serde(flatten)]
    pub(super) origin: Origin,
    /// The end of the raft log.
    pub(super) raft: RaftLog,
    /// The SHA-256 digest of each file, by its path in the archive.
    files: BTreeMap<PathBuf, String>,
}

/// Where and when a backup was taken.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Origin {
    pub(super) taken: Timestamp,
    pub(super) host: String,
    /// The version of the engine; empty if it did not answer.
    pub(super) engine: String,
    /// No leader confirmed that the manager was up to date.
    #[serde(default)]
    pub(super) unconfirmed: bool,
}

/// The files of a swarm state that a backup needs besides the raft log, each with its size and the time of its last change.
fn list_other_files(
    state: &Path,
    folder: &Path,
) -> io::Result<BTreeMap<PathBuf, (u64, SystemTime)>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(state.join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        let metadata = entry.metadata()?;

        // The log in `raft` is packed separately. `worker` holds the task database, which the engine creates again, and
        // `lost+found` belongs to the file system.
        if matches!(path.to_str(), Some("raft" | "worker" | "lost+found")) {
            continue;
        }
        if metadata.is_dir() {
            files.append(&mut list_other_files(state, &path)?);
        } else if metadata.is_file() {
            files.insert(path, (metadata.len(), metadata.modified()?));
        }
    }
    Ok(files)
}

/// Computes the digest of what is read through it.
struct Digesting<R> {
    reader: R,
    digest: sha256::Context,
}

impl<R> Digesting<R> {
    fn new(reader: R) -> Self {
        Self {
            reader,
            digest: sha256::start(),
        }
    }

    fn finish(self) -> String {
        sha256::hex(self.digest.finish())
    }
}

impl<R: Read> Read for Digesting<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(buffer)?;
        self.digest.update(&buffer[..count]);
        Ok(count)
    }
}

/// Packs the verified part of the raft log, with the keys of that moment. The engine may append to the log meanwhile.
pub(super) fn pack(state: &Path, origin: &Origin, out: impl Write) -> io::Result<()> {
    let files_at_start = list_other_files(state, Path::new(""))?;
    let log = Log::read(state)?;

    let mut encoder = zstd::Encoder::new(out, COMPRESSION_LEVEL)?;
    encoder.include_checksum(true)?;
    let mut tar = tar::Builder::new(encoder);

    let mut files = BTreeMap::new();
    let other_files = files_at_start.iter().map(|(path, (size, _))| (path, size));
    for (path, size) in other_files.chain(&log.files) {
        let file = File::open(state.join(path))?;
        let name = Path::new(STATE).join(path);
        // A log file may have grown since it was verified, so only its size at that time is read.
        let mut content = Digesting::new(file.take(*size));
        tar.append_data(&mut tar_header(*size, origin), &name, &mut content)?;
        files.insert(name, content.finish());
    }

    // If a key has changed meanwhile, the packed keys may not fit the packed log.
    if list_other_files(state, Path::new(""))? != files_at_start {
        return Err(io::Error::other(
            "its keys or settings changed during each copy, which --stop prevents",
        ));
    }

    let manifest = Manifest {
        format: FORMAT,
        origin: origin.clone(),
        raft: log.end(),
        files,
    };
    let text = serde_json::to_vec_pretty(&manifest)?;
    let mut header = tar_header(text.len() as u64, origin);
    tar.append_data(&mut header, MANIFEST, text.as_slice())?;
    tar.into_inner()?.finish()?.flush()
}

fn tar_header(size: u64, origin: &Origin) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_size(size);
    header.set_mode(0o600);
    header.set_mtime(origin.taken.as_second().unsigned_abs());
    header
}

/// A verified backup in a directory that only root can read. Dropping it removes the directory.
pub(super) struct Unpacked {
    directory: PathBuf,
    pub(super) manifest: Manifest,
}

impl Unpacked {
    /// Unpacks a backup below `scratch`, compares each file with the manifest, and verifies the checksums of the raft log.
    pub(super) fn read(archive: impl Read, scratch: &Path) -> io::Result<Self> {
        let directory = scratch.join("unpacked");
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }

        let unpacked = unpack(archive, &directory);
        // A failed clean-up must not hide why the unpacking failed.
        let manifest = unpacked.inspect_err(|_| drop(fs::remove_dir_all(&directory)))?;
        Ok(Self {
            directory,
            manifest,
        })
    }

    /// The folder with the swarm state.
    pub(super) fn state(&self) -> PathBuf {
        self.directory.join(STATE)
    }
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        // If this fails, only root can read the leftovers, and the next use removes them.
        let _ = fs::remove_dir_all(&self.directory);
    }
}

fn unpack(archive: impl Read, directory: &Path) -> io::Result<Manifest> {
    let mut tar = tar::Archive::new(zstd::Decoder::new(archive)?);
    let mut files = BTreeMap::new();
    let mut manifest = Vec::new();
    let mut bytes = 0_u64;

    // With raw entries, tar does not read extended headers of unlimited length into memory.
    for entry in tar.entries()?.raw(true) {
        let entry = entry?;
        let path = entry.path()?.into_owned();
        bytes = bytes.saturating_add(entry.size());
        if bytes > MAX_BYTES || files.len() > MAX_FILES {
            return Err(damaged("it is larger than a swarm state can be"));
        }
        // A second manifest is not read. It is refused below, like any other file outside the state folder.
        if path == Path::new(MANIFEST) && manifest.is_empty() {
            entry.take(MAX_MANIFEST).read_to_end(&mut manifest)?;
            continue;
        }

        let is_inside_state = path.starts_with(STATE)
            && path
                .components()
                .all(|part| matches!(part, Component::Normal(_)));
        if !is_inside_state || !entry.header().entry_type().is_file() {
            return Err(damaged(format!(
                "it is not a backup of a swarm: it has {path:?}"
            )));
        }
        let digest = extract_file(entry, directory, &path)?;
        files.insert(path, digest);
    }

    // zstd verifies its checksum only when the end of the stream is read.
    io::copy(
        &mut tar.into_inner().take(MAX_TRAILING_BYTES),
        &mut io::sink(),
    )?;

    let manifest = parse_manifest(&manifest)?;
    verify(directory, &files, &manifest)?;
    Ok(manifest)
}

/// Writes a new private file at `path` below `directory`, and returns its digest.
fn extract_file(content: impl Read, directory: &Path, path: &Path) -> io::Result<String> {
    let target = directory.join(path);
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(target.parent().unwrap_or(directory))?;
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(target)?;

    let mut content = Digesting::new(content);
    io::copy(&mut content, &mut file)?;
    Ok(content.finish())
}

fn parse_manifest(text: &[u8]) -> io::Result<Manifest> {
    let json: serde_json::Value =
        serde_json::from_slice(text).map_err(|_| damaged("it has no manifest"))?;
    if json["format"] != FORMAT {
        return Err(damaged(format!(
            "it has format {}; use the swarm-doctor that wrote it",
            json["format"]
        )));
    }
    Ok(serde_json::from_value(json)?)
}

/// Compares the digests of the unpacked files and the end of the raft log with the manifest.
fn verify(
    directory: &Path,
    files: &BTreeMap<PathBuf, String>,
    manifest: &Manifest,
) -> io::Result<()> {
    let differs = |path: &&PathBuf| files.get(*path) != manifest.files.get(*path);
    if let Some(path) = files.keys().chain(manifest.files.keys()).find(differs) {
        return Err(damaged(format!(
            "{} differs from the manifest",
            path.display()
        )));
    }

    // Reading the log verifies its checksums.
    Log::read(&directory.join(STATE))?;
    if raft_log(&directory.join(STATE))? != Some(manifest.raft) {
        return Err(damaged("its raft log does not end where the manifest says"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::tests::{OLD_BACKUP, SEGMENT, saved_state};

    fn packed(state: &Path) -> io::Result<Vec<u8>> {
        let origin = Origin {
            taken: Timestamp::UNIX_EPOCH,
            host: "node1".into(),
            engine: String::new(),
            unconfirmed: false,
        };
        let mut archive = Vec::new();
        pack(state, &origin, &mut archive).map(|()| archive)
    }

    #[test]
    fn a_backup_comes_back_without_what_the_engine_creates_again() {
        let folder = tempfile::tempdir().unwrap();
        let old = Unpacked::read(OLD_BACKUP, folder.path()).unwrap();
        fs::create_dir(old.state().join("worker")).unwrap();
        fs::write(old.state().join("worker/tasks.db"), [1]).unwrap();
        fs::write(old.state().join(SEGMENT).with_file_name("0.tmp"), [0]).unwrap();
        let scratch = tempfile::tempdir().unwrap();
        let new = Unpacked::read(packed(&old.state()).unwrap().as_slice(), scratch.path()).unwrap();
        assert_eq!(new.manifest.raft, old.manifest.raft);
        assert!(new.manifest.files.keys().eq(old.manifest.files.keys()));
        drop(new);
        assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_backup_that_is_cut_is_refused_and_leaves_nothing() {
        let (_folder, state) = saved_state();
        let (archive, scratch) = (packed(&state).unwrap(), tempfile::tempdir().unwrap());
        for length in (0..archive.len())
            .step_by(97)
            .chain(archive.len() - 16..archive.len())
        {
            assert!(
                Unpacked::read(&archive[..length], scratch.path()).is_err(),
                "{length} of {}",
                archive.len()
            );
            assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 0);
        }
    }

    #[test]
    fn a_changed_file_and_a_foreign_path_are_refused() {
        let (folder, state) = saved_state();
        let tar = zstd::decode_all(packed(&state).unwrap().as_slice()).unwrap();
        let error = |tar: &[u8]| {
            let archive = zstd::encode_all(tar, 1).unwrap();
            Unpacked::read(archive.as_slice(), folder.path())
                .err()
                .unwrap()
                .to_string()
        };
        let mut changed = tar.clone();
        changed[tar
            .windows(7)
            .position(|bytes| bytes == b"node_id")
            .unwrap()] = b'{';
        assert_eq!(
            error(&changed),
            "swarm/state.json differs from the manifest"
        );
        let mut foreign = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_size(0);
        foreign
            .append_data(&mut header, "etc/passwd", io::empty())
            .unwrap();
        assert!(error(&foreign.into_inner().unwrap()).contains("not a backup"));
    }
}
