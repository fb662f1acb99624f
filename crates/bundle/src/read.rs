//! Reading a bundle from an untrusted source. Nothing is unpacked to disk, so no name in it can traverse directories. At most
//! the artifacts of one host are in memory at a time.

use super::{
    FOLDER, MANIFEST, MAX_ARTIFACT_BYTES, MAX_ARTIFACTS, MAX_MACHINE_BYTES, MERGED, Merged, NODES,
    SUMS, folder, sums, upgrade,
};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::{Component, Path};
use swarm_facts::bundle::{Bundle, Manifest, SCHEMA};
use swarm_terminal::error::ExpectedError;

/// The limit for the unpacked size of a bundle, with all its machines.
const MAX_BYTES: u64 = 8 << 30;
const MAX_MACHINES: usize = 10_000;
const MAX_MANIFEST_BYTES: u64 = 4 << 20;
/// The highest compression ratio that is accepted. Real bundles reach about 50.
const MAX_RATIO: u64 = 1_000;
/// The ratio only counts above this unpacked size, because a small bundle may well be very repetitive.
const MIN_BYTES_FOR_RATIO: u64 = 64 << 20;

/// Reads the bundle of one machine.
pub fn read(path: &Path) -> Result<Bundle, ExpectedError> {
    let mut single = SingleMachine::default();
    each(path, &mut |bundle| single.add(bundle))?;
    single
        .finish()
        .map_err(|message| ExpectedError::bundle(path, &message))
}

/// Reads the bundle of one machine from a stream.
pub fn read_from(bytes: impl Read) -> Result<Bundle, String> {
    let mut single = SingleMachine::default();
    each_from(bytes, &mut |bundle| single.add(bundle))?;
    single.finish()
}

/// Reads a bundle that is part of the program.
pub fn embedded(bytes: &[u8]) -> Result<Bundle, ExpectedError> {
    read_from(bytes).map_err(|message| {
        ExpectedError::usage(format!("failed to read the embedded bundle: {message}"))
    })
}

/// Keeps the first machine of a bundle, and counts all of them.
#[derive(Default)]
struct SingleMachine {
    first: Option<Bundle>,
    count: usize,
}

impl SingleMachine {
    fn add(&mut self, bundle: Bundle) {
        self.count += 1;
        self.first.get_or_insert(bundle);
    }

    fn finish(self) -> Result<Bundle, String> {
        match (self.first, self.count) {
            (Some(bundle), 1) => Ok(bundle),
            (_, number) => Err(format!("it is of {number} machines, and one is wanted")),
        }
    }
}

/// Reads a bundle, one machine after the other.
pub fn each(path: &Path, each: &mut dyn FnMut(Bundle)) -> Result<(), ExpectedError> {
    read_path(path, Assembler::default(), each)
}

/// Like [`each`], but verifies only the digests of the first machine. A bundle of several must then be read again with [`each`].
pub fn skim(path: &Path, each: &mut dyn FnMut(Bundle)) -> Result<(), ExpectedError> {
    read_path(
        path,
        Assembler {
            only_first_is_verified: true,
            ..Assembler::default()
        },
        each,
    )
}

fn read_path(
    path: &Path,
    assembler: Assembler,
    each: &mut dyn FnMut(Bundle),
) -> Result<(), ExpectedError> {
    let read_error = |error: io::Error| ExpectedError::file("read the bundle", path, &error);
    let file = File::open(path).map_err(read_error)?;
    let metadata = file.metadata().map_err(read_error)?;

    if metadata.is_dir() {
        let packed = folder::pack(path).map_err(read_error)?;
        return read_archive(packed.as_slice(), assembler, each)
            .map_err(|message| ExpectedError::bundle(path, &message));
    }
    if !metadata.is_file() {
        return Err(ExpectedError::bundle(
            path,
            "it is neither a regular file nor a folder",
        ));
    }
    read_archive(file, assembler, each).map_err(|message| ExpectedError::bundle(path, &message))
}

/// Reads a bundle from a stream, one machine after the other.
pub fn each_from(bytes: impl Read, each: &mut dyn FnMut(Bundle)) -> Result<(), String> {
    read_archive(bytes, Assembler::default(), each)
}

fn read_archive(
    bytes: impl Read,
    mut assembler: Assembler,
    each: &mut dyn FnMut(Bundle),
) -> Result<(), String> {
    let packed = Cell::new(0);
    let bytes = zstd::Decoder::new(CountingReader {
        bytes,
        read: &packed,
    })
    .map_err(describe_io_error)?;
    let mut archive = tar::Archive::new(LimitedReader {
        bytes,
        packed: &packed,
        read: 0,
    });

    // Our bundles have no extension entries for long names. Raw mode keeps the tar crate from loading such entries into memory.
    for entry in archive.entries().map_err(describe_io_error)?.raw(true) {
        let mut entry = entry.map_err(describe_io_error)?;
        if entry.header().entry_type().is_dir() {
            continue;
        }
        if !entry.header().entry_type().is_file() {
            return Err("it holds something other than plain files".into());
        }

        let (machine, name) = split_path(&entry.path().map_err(describe_io_error)?)?;
        assembler.switch_to(machine, each)?;
        let content = read_entry(&mut entry, &name)?;
        assembler.add_file(name, content)?;
    }

    // After the end of the archive, read to the end of the compressed file to verify its checksum.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(describe_io_error)?;
    assembler.finish_machine(each)
}

fn read_entry(entry: &mut tar::Entry<'_, impl Read>, name: &str) -> Result<Vec<u8>, String> {
    let max_bytes = if name == MANIFEST {
        MAX_MANIFEST_BYTES
    } else {
        MAX_ARTIFACT_BYTES
    };
    let size = entry.header().entry_size().map_err(describe_io_error)?;
    if size > max_bytes {
        return Err(format!(
            "{name} has {size} bytes, and {} MiB are the most",
            max_bytes >> 20
        ));
    }

    let mut content = Vec::with_capacity(size as usize);
    entry
        .by_ref()
        .take(max_bytes)
        .read_to_end(&mut content)
        .map_err(describe_io_error)?;
    if content.len() as u64 != size {
        return Err("it is not a whole .tar.zst: it ends too early".into());
    }
    Ok(content)
}

fn describe_io_error(error: io::Error) -> String {
    match error.kind() {
        // This kind comes from `LimitedReader`, whose message is complete.
        io::ErrorKind::FileTooLarge => error.to_string(),
        _ => format!("it is not a whole .tar.zst: {error}"),
    }
}

/// Counts the compressed bytes that were read.
struct CountingReader<'a, R> {
    bytes: R,
    read: &'a Cell<u64>,
}

impl<R: Read> Read for CountingReader<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.bytes.read(into)?;
        self.read.set(self.read.get() + read as u64);
        Ok(read)
    }
}

/// Fails when the decompressed bytes exceed the limit for the size or for the compression ratio.
struct LimitedReader<'a, R> {
    bytes: R,
    packed: &'a Cell<u64>,
    read: u64,
}

impl<R: Read> Read for LimitedReader<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.bytes.read(into)?;
        self.read += read as u64;

        let too_large = |message: String| Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
        if self.read > MAX_BYTES {
            return too_large(format!("it unpacks to more than {} GiB", MAX_BYTES >> 30));
        }
        if self.read > MIN_BYTES_FOR_RATIO && self.read / MAX_RATIO > self.packed.get() {
            return too_large(format!(
                "it unpacks to more than {MAX_RATIO} times its size: it is a bomb"
            ));
        }
        Ok(read)
    }
}

/// Gathers the files of an archive into one [`Bundle`] for each machine.
#[derive(Default)]
struct Assembler {
    /// The folder of the machine that is being read; empty at the top.
    machine: String,
    files: BTreeMap<String, Vec<u8>>,
    /// The total size of `files`.
    bytes: u64,
    /// The folders that are complete, including the top folder.
    finished: BTreeSet<String>,
    /// Whether the top manifest announces several machines.
    merged: bool,
    /// Whether only the digests of the first machine are verified, as in [`skim`].
    only_first_is_verified: bool,
}

impl Assembler {
    /// The files of a machine are adjacent, so a file in another folder completes the previous machine.
    fn switch_to(&mut self, machine: String, each: &mut dyn FnMut(Bundle)) -> Result<(), String> {
        if machine == self.machine {
            return Ok(());
        }
        self.finish_machine(each)?;

        let previous = std::mem::replace(&mut self.machine, machine);
        if !self.finished.insert(previous) {
            return Err("it holds a machine in two places".into());
        }
        if self.finished.contains(&self.machine) {
            return Err(format!("it holds {} in two places", self.machine));
        }
        if self.finished.len() > MAX_MACHINES {
            return Err(format!("it holds more than {MAX_MACHINES} machines"));
        }
        Ok(())
    }

    fn add_file(&mut self, name: String, content: Vec<u8>) -> Result<(), String> {
        self.bytes += content.len() as u64;
        if self.bytes > MAX_MACHINE_BYTES {
            return Err(format!(
                "a machine's artifacts have more than {} MiB",
                MAX_MACHINE_BYTES >> 20
            ));
        }
        if self.files.len() >= MAX_ARTIFACTS {
            return Err(format!("it holds more than {MAX_ARTIFACTS} artifacts"));
        }
        if self.files.contains_key(&name) {
            return Err(format!("it holds {name} twice"));
        }
        self.files.insert(name, content);
        Ok(())
    }

    /// Verifies the files of the current folder, and passes them to `each` as a bundle. In a bundle of several machines, the
    /// top folder has only a manifest, and yields nothing.
    fn finish_machine(&mut self, each: &mut dyn FnMut(Bundle)) -> Result<(), String> {
        self.bytes = 0;
        let mut files = std::mem::take(&mut self.files);

        // While the first of several machines is read, `finished` holds only the top folder.
        let is_after_first_machine = self.finished.len() > 1;
        let skips_digests = self.only_first_is_verified && is_after_first_machine;
        if let Some(listed) = files.remove(SUMS)
            && !skips_digests
        {
            sums::verify(&listed, &files)?;
        }

        let manifest = files
            .remove(MANIFEST)
            .ok_or(format!("it has no {MANIFEST}"))?;
        // A bundle of several machines may have thousands of manifests. One in the present format is parsed directly, without the
        // detour through untyped JSON that an upgrade needs.
        if self.merged
            && let Ok(manifest) = serde_json::from_slice::<Manifest>(&manifest)
            && manifest.schema == SCHEMA
        {
            each(Bundle {
                manifest,
                artifacts: files,
            });
            return Ok(());
        }

        let mut value: serde_json::Value = serde_json::from_slice(&manifest).map_err(malformed)?;
        upgrade(&mut value, &mut files);
        let is_top_folder = self.machine.is_empty();
        // The schema comes first: a manifest of another version is not malformed, only unknown.
        match value.get("schema").and_then(|schema| schema.as_str()) {
            Some(SCHEMA) if is_top_folder || self.merged => {
                let manifest: Manifest = serde_json::from_value(value).map_err(malformed)?;
                each(Bundle {
                    manifest,
                    artifacts: files,
                });
                Ok(())
            }
            // The top folder of a bundle of several machines has no artifacts of its own.
            Some(MERGED) if is_top_folder && files.is_empty() => {
                self.merged = true;
                serde_json::from_value::<Merged>(value)
                    .map(drop)
                    .map_err(malformed)
            }
            Some(SCHEMA | MERGED) => Err("its manifests and its folders disagree".into()),
            Some(other) => Err(format!(
                "it is {other}, and this version reads {SCHEMA} and {MERGED}"
            )),
            None => Err(format!("its {MANIFEST} names no schema")),
        }
    }
}

fn malformed(error: serde_json::Error) -> String {
    format!("its {MANIFEST} is malformed: {error}")
}

/// Splits a path into the machine's folder, which may be empty, and the artifact's name. Rejects paths that leave the bundle.
fn split_path(path: &Path) -> Result<(String, String), String> {
    let inside = path
        .strip_prefix(FOLDER)
        .map_err(|_| format!("{} is outside {FOLDER}/", path.display()))?;
    let is_plain = inside
        .components()
        .all(|part| matches!(part, Component::Normal(_)));
    let name = inside.to_str().filter(|name| is_plain && !name.is_empty());
    let name = name.ok_or_else(|| format!("{} is not a plain relative path", path.display()))?;

    let Some(below) = name
        .strip_prefix(NODES)
        .and_then(|name| name.strip_prefix('/'))
    else {
        return Ok((String::new(), name.to_owned()));
    };
    match below.split_once('/') {
        Some((machine, name)) => Ok((machine.to_owned(), name.to_owned())),
        None => Err(format!("{} is no machine's folder", path.display())),
    }
}
