//! Reads and writes a raft log: the newest snapshot and the entries after it. Verifying their checksums needs no key.

use super::messages::{
    Entry, HardState, MEMBER_CHANGE, Member, MemberChange, Record, Snapshot, SnapshotContent,
    SnapshotFile, SnapshotMark,
};
use super::{RaftKeys, damaged, segment};
use prost::Message;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use swarm_facts::swarm::RaftLog;

const SEGMENTS: &str = "raft/wal-v3-encrypted";
const SNAPSHOTS: &str = "raft/snap-v3-encrypted";
/// The most bytes that are loaded. The engine holds the same data in memory.
const MAX_BYTES: u64 = 4 << 30;
const WRONG_TYPE: &str = "a record has a wrong type";

/// A raft log whose checksums are right and that has no gap.
#[derive(Default)]
pub(crate) struct Log {
    /// The manager that wrote the log.
    pub(crate) owner: Member,
    /// The files that were read, each with its verified length. The engine only appends, so those bytes do not change.
    pub(crate) files: BTreeMap<PathBuf, u64>,
    pub(super) snapshot: Option<Snapshot>,
    pub(super) entries: Vec<Entry>,
    hard_state: HardState,
}

impl Log {
    /// Reads and verifies the log below a swarm state.
    pub(crate) fn read(state: &Path) -> io::Result<Self> {
        let mut log = Self::default();
        if let Some((path, _)) = numbered_files(state, SNAPSHOTS, ".snap")?.last() {
            log.read_snapshot(state, path)
                .map_err(|error| with_path(path, error))?;
        }

        // Start with the segment in which the snapshot ends.
        let segments = numbered_files(state, SEGMENTS, ".wal")?;
        let first = segments
            .iter()
            .rposition(|(_, index)| *index <= log.snapshot_end().index);
        let first = first.ok_or_else(|| damaged("the beginning of the raft log is missing"))?;
        let mut crc = 0;
        for (path, _) in &segments[first..] {
            log.read_segment(state, path, &mut crc)
                .map_err(|error| with_path(path, error))?;
        }

        let has_owner = log.owner.raft_id != 0;
        // Entries are numbered from 1, and even a new log has at least one.
        let reaches_commit = log.end().index >= log.commit().max(1);
        if !has_owner || !reaches_commit {
            return Err(damaged("committed entries are missing from the raft log"));
        }
        Ok(log)
    }

    /// The last entry.
    pub(crate) fn end(&self) -> RaftLog {
        self.entries
            .last()
            .map_or(self.snapshot_end(), |entry| RaftLog {
                term: entry.term,
                index: entry.index,
            })
    }

    /// The last entry that the files mark as committed. `--force-new-cluster` drops the later ones.
    pub(crate) fn commit(&self) -> u64 {
        self.hard_state.commit.max(self.snapshot_end().index)
    }

    /// Marks all entries as committed, as this manager would after winning an election. The engine writes that mark only with
    /// the next entry, so the last acknowledged change usually lacks it.
    pub(crate) fn commit_all(&mut self) {
        self.hard_state.commit = self.end().index;
        self.hard_state.term = self.hard_state.term.max(self.end().term);
    }

    /// Gives the owner another address, which no request to the engine can do. Each mention is replaced, because a manager
    /// that joins later replays the log and dials the addresses that it finds.
    pub(crate) fn move_owner(&mut self, addr: SocketAddr, keys: &RaftKeys) -> io::Result<()> {
        let owner = self.owner.raft_id;
        let relocate = |member: &mut Member| {
            if member.raft_id == owner {
                member.addr = addr.to_string();
            }
        };

        relocate(&mut self.owner);
        if let Some(snapshot) = &mut self.snapshot {
            keys.edit(&mut snapshot.data, |content: &mut SnapshotContent| {
                content.membership.members.iter_mut().for_each(relocate);
            })?;
        }
        for entry in self
            .entries
            .iter_mut()
            .filter(|entry| entry.kind == MEMBER_CHANGE)
        {
            keys.edit(&mut entry.data, |change: &mut MemberChange| {
                if let Some(member) = &mut change.member {
                    relocate(member);
                }
            })?;
        }
        Ok(())
    }

    /// Replaces the log in an unpacked backup with this one.
    pub(crate) fn write(&self, state: &Path) -> io::Result<()> {
        fs::remove_dir_all(state.join("raft"))?;
        fs::create_dir_all(state.join(SEGMENTS))?;
        self.write_snapshot(state)?;
        self.write_segment(state)
    }

    fn write_snapshot(&self, state: &Path) -> io::Result<()> {
        let Some(snapshot) = &self.snapshot else {
            return Ok(());
        };
        let data = snapshot.encode_to_vec();
        let file = SnapshotFile {
            crc: crc32c::crc32c(&data),
            data,
        };

        let RaftLog { term, index } = self.snapshot_end();
        let path = state.join(format!("{SNAPSHOTS}/{term:016x}-{index:016x}.snap"));
        fs::create_dir_all(state.join(SNAPSHOTS))?;
        fs::write(path, file.encode_to_vec())
    }

    /// Writes all entries into a single segment.
    fn write_segment(&self, state: &Path) -> io::Result<()> {
        let RaftLog { term, index } = self.snapshot_end();
        // The name of a segment is its sequence number and its first index. Both are 0 for the first segment of a log.
        let path = state.join(format!("{SEGMENTS}/{0:016x}-{0:016x}.wal", 0));
        let mut out = BufWriter::new(File::create(path)?);
        let mut crc = 0;
        let mut append = |kind, data| segment::write(&mut out, kind, data, &mut crc);

        append(segment::CHECKSUM, Vec::new())?;
        append(segment::MEMBER, self.owner.encode_to_vec())?;
        append(
            segment::SNAPSHOT_MARK,
            SnapshotMark { index, term }.encode_to_vec(),
        )?;
        for entry in &self.entries {
            append(segment::ENTRY, entry.encode_to_vec())?;
        }
        append(segment::HARD_STATE, self.hard_state.encode_to_vec())?;
        out.flush()
    }

    /// The last entry that the snapshot includes.
    fn snapshot_end(&self) -> RaftLog {
        match &self.snapshot {
            Some(Snapshot { position, .. }) => RaftLog {
                term: position.term,
                index: position.index,
            },
            None => RaftLog { term: 0, index: 0 },
        }
    }

    fn read_within_limit(&self, path: &Path) -> io::Result<Vec<u8>> {
        if self.files.values().sum::<u64>() + path.metadata()?.len() > MAX_BYTES {
            return Err(io::Error::other(format!(
                "the raft log is larger than {} GiB",
                MAX_BYTES >> 30
            )));
        }
        fs::read(path)
    }

    fn read_snapshot(&mut self, state: &Path, path: &Path) -> io::Result<()> {
        let bytes = self.read_within_limit(&state.join(path))?;
        let file = SnapshotFile::decode(bytes.as_slice())?;
        if file.data.is_empty() || file.crc != crc32c::crc32c(&file.data) {
            return Err(damaged("the snapshot has a wrong checksum"));
        }

        self.snapshot = Some(Snapshot::decode(file.data.as_slice())?);
        self.files.insert(path.to_owned(), bytes.len() as u64);
        Ok(())
    }

    fn read_segment(&mut self, state: &Path, path: &Path, crc: &mut u32) -> io::Result<()> {
        let (records, length) = segment::read(&self.read_within_limit(&state.join(path))?, crc)?;
        if records.is_empty() {
            return Err(damaged("the file is empty"));
        }

        for Record { kind, data, .. } in records {
            match kind {
                segment::MEMBER => self.owner = Member::decode(data.as_slice())?,
                segment::ENTRY => self.push(decode_whole(&data)?)?,
                segment::HARD_STATE => self.hard_state = decode_whole(&data)?,
                segment::CHECKSUM | segment::SNAPSHOT_MARK => {}
                _ => return Err(damaged(WRONG_TYPE)),
            }
        }
        self.files.insert(path.to_owned(), length as u64);
        Ok(())
    }

    fn push(&mut self, entry: Entry) -> io::Result<()> {
        // Encryption gives even an empty entry some data, so a record without any is not an entry.
        if entry.data.is_empty() {
            return Err(damaged(WRONG_TYPE));
        }

        // A new leader overwrites the entries that its predecessor could not commit.
        let kept = self
            .entries
            .partition_point(|earlier| earlier.index < entry.index);
        self.entries.truncate(kept);

        // The snapshot already includes this entry.
        if entry.index <= self.snapshot_end().index {
            return Ok(());
        }
        if entry.index - 1 != self.end().index {
            return Err(damaged(format!(
                "the entries before number {} are missing",
                entry.index
            )));
        }
        self.entries.push(entry);
        Ok(())
    }
}

fn with_path(path: &Path, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Decodes a message, and fails if that leaves fields over. The checksum does not cover the type of a record, so such fields
/// show that the type is damaged.
fn decode_whole<M: Message + Default>(data: &[u8]) -> io::Result<M> {
    let message = M::decode(data)?;
    if message.encoded_len() < data.len() {
        Err(damaged(WRONG_TYPE))
    } else {
        Ok(message)
    }
}

/// The files `NUMBER-INDEX.suffix` of a folder in their order, each with its raft index. Both numbers are hexadecimal.
fn numbered_files(state: &Path, folder: &str, suffix: &str) -> io::Result<Vec<(PathBuf, u64)>> {
    let entries = match fs::read_dir(state.join(folder)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };

    let mut files = Vec::new();
    for entry in entries {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if let Some(stem) = name.strip_suffix(suffix)
            && let Some((_, index)) = stem.split_once('-')
            && let Ok(index) = u64::from_str_radix(index, 16)
        {
            files.push((Path::new(folder).join(name), index));
        }
    }
    files.sort();
    Ok(files)
}
