//! Finds the end of a manager's raft log. Terms and indexes are stored in the clear. The entries' data is encrypted, and is not read.

use crate::engine::settings;
use crate::{Artifact, ArtifactLocation, Session, io_gap, millis, spawn_detached};
use std::fs::{self, File};
use std::io::{self, BufReader, Read as _};
use std::path::Path;
use std::time::Duration;
use swarm_facts::raft_frame::{ENTRY, Frame, SNAPSHOT_MARK};
use swarm_facts::swarm::RaftLog;
use swarm_facts::{GapReason, artifact};

/// The log's folder, relative to the swarm's state.
const WAL_FOLDER: &str = "raft/wal-v3-encrypted";
/// A slow log must not hold up the other artifacts of its fact group.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Only this much of a record is read, because the term and the index come first.
const HEAD_BYTES: u64 = 64;

pub(crate) async fn collect_log_end(session: &Session) -> Vec<Artifact> {
    let swarm = settings::data_root(session).await.join("swarm");
    let place =
        ArtifactLocation::of::<artifact::RaftLog>(swarm.join(WAL_FOLDER).display().to_string());
    if let Some(why) = session.api_only_gap() {
        return vec![place.unavailable(why)];
    }

    let path = session.path(&swarm);
    let doing = format!("read {}", place.origin);
    let read = spawn_detached(move || raft_log(&path).map_err(|error| io_gap(&error, &doing)));
    vec![match tokio::time::timeout(READ_TIMEOUT, read).await {
        Ok(Ok(Some(log))) => place.collected_as_json(&log),
        Ok(Ok(None)) => place.absent(),
        Ok(Err(why)) => place.unavailable(why),
        Err(_) => place.unavailable(GapReason::TimedOut {
            after_ms: millis(READ_TIMEOUT),
        }),
    }]
}

/// Finds the end of the raft log in a swarm's state folder. Returns `None` if there is no log, as on a worker.
pub fn raft_log(swarm: &Path) -> io::Result<Option<RaftLog>> {
    let listed = match fs::read_dir(swarm.join(WAL_FOLDER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        listed => listed?,
    };
    let mut paths = listed
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
    // The file names begin with a sequence number.
    paths.sort();

    let mut end = None;
    for path in paths {
        let mut file = BufReader::new(File::open(path)?);
        while let Some(record) = read_record_head(&mut file)? {
            end = apply_record(&record, end);
        }
    }
    Ok(end)
}

/// Reads the start of the next record and skips its rest (etcd `wal/decoder.go`). Returns `None` at the end of the written data.
fn read_record_head(file: &mut BufReader<File>) -> io::Result<Option<Vec<u8>>> {
    let mut frame = Frame::UNWRITTEN;
    match file.read_exact(&mut frame.0) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    if frame == Frame::UNWRITTEN {
        return Ok(None);
    }

    let head_length = frame.length().min(HEAD_BYTES);
    let mut head = Vec::new();
    file.by_ref().take(head_length).read_to_end(&mut head)?;
    // The file ends in the middle of this record, so the record was not written completely.
    if (head.len() as u64) < head_length {
        return Ok(None);
    }

    let rest = frame.length() + frame.padding() - head_length;
    file.seek_relative(i64::try_from(rest).map_err(io::Error::other)?)?;
    Ok(Some(head))
}

/// Returns the log's end after one more record. An entry replaces all earlier ones with the same or a higher index.
fn apply_record(record: &[u8], end: Option<RaftLog>) -> Option<RaftLog> {
    // The arrays are indexed by protobuf field number, which starts at 1.
    let ([_, kind, ..], data) = parse_varint_fields(record);
    let (fields, _) = parse_varint_fields(data);
    match (kind, fields) {
        (ENTRY, [_, _, term, index]) => Some(RaftLog { term, index }),
        // A snapshot moves the end only if it lies beyond the last entry.
        (SNAPSHOT_MARK, [_, index, term, _]) if end.is_none_or(|end| end.index < index) => {
            Some(RaftLog { term, index })
        }
        _ => end,
    }
}

/// Parses the leading varints of a protobuf message, indexed by field number. Also returns the content of the first other field.
fn parse_varint_fields(mut bytes: &[u8]) -> ([u64; 4], &[u8]) {
    let mut numbers = [0; 4];
    while let Some(key) = read_varint(&mut bytes) {
        let Some(value) = read_varint(&mut bytes) else {
            break;
        };
        // A key has the wire type in its lowest three bits, and the field number above them. For a field of bytes, `value`
        // was its length, so its content comes next.
        let is_varint = key & 7 == 0;
        if !is_varint {
            return (numbers, bytes);
        }
        if let Ok(field) = usize::try_from(key >> 3)
            && let Some(slot) = numbers.get_mut(field)
        {
            *slot = value;
        }
    }
    (numbers, &[])
}

fn read_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let (first, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(first & 0x7f) << shift;
        if first & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{WAL_FOLDER, raft_log};
    use std::fs;
    use swarm_facts::swarm::RaftLog;

    /// A record as etcd frames it: its kind, a checksum, and its data.
    fn record(kind: u8, data: &[u8]) -> Vec<u8> {
        let mut bytes = vec![8, kind, 16, 0x92, 0x8f, 0xa7, 0x0b, 26, data.len() as u8];
        bytes.extend(data);
        let filling = (8 - bytes.len() % 8) % 8;
        let mut frame = bytes.len() as u64;
        if filling > 0 {
            frame |= (0x80 | filling as u64) << 56;
        }
        bytes.resize(bytes.len() + filling, 0);
        [&frame.to_le_bytes()[..], &bytes].concat()
    }

    fn entry(term: u8, index: u8) -> Vec<u8> {
        let data = [&[8, 0, 16, term, 24, index, 34, 100][..], &[7; 100]].concat();
        record(2, &data)
    }

    #[test]
    fn the_last_entry_counts_and_a_snapshot_beyond_it() {
        let swarm = tempfile::tempdir().unwrap();
        assert_eq!(raft_log(swarm.path()).unwrap(), None);
        let place = swarm.path().join(WAL_FOLDER);
        fs::create_dir_all(&place).unwrap();
        let file = |name: &str, records: &[Vec<u8>]| {
            fs::write(place.join(name), [records.concat(), vec![0; 64]].concat()).unwrap();
        };
        let end = || raft_log(swarm.path()).unwrap();
        file(
            "0-0.wal",
            &[
                record(4, &[]),
                entry(2, 7),
                entry(2, 8),
                record(3, &[8, 2, 24, 8]),
                entry(3, 7),
            ],
        );
        assert_eq!(end(), Some(RaftLog { term: 3, index: 7 }));
        file("1-8.wal", &[record(4, &[]), record(5, &[8, 5, 16, 2])]);
        assert_eq!(end(), Some(RaftLog { term: 3, index: 7 }));
        file("2-8.wal", &[record(5, &[8, 90, 16, 4])]);
        assert_eq!(end(), Some(RaftLog { term: 4, index: 90 }));
        // Torn in the middle of a record.
        fs::write(place.join("3-9.wal"), &entry(9, 91)[..40]).unwrap();
        assert_eq!(end(), Some(RaftLog { term: 4, index: 90 }));
        assert!(RaftLog { term: 4, index: 1 } > RaftLog { term: 3, index: 9 });
    }
}
