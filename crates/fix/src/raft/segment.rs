//! One file of the raft log: framed records, each with the CRC-32C of all data up to it (etcd `storage/wal`).

use super::damaged;
use super::messages::Record;
use crc32c::crc32c_append;
use prost::Message;
use std::io::{self, Write};
pub(super) use swarm_facts::raft_frame::{CHECKSUM, ENTRY, HARD_STATE, MEMBER, SNAPSHOT_MARK};
use swarm_facts::raft_frame::{FRAME, Frame};

/// The most bytes that come before the data of a record.
const RECORD_HEAD: usize = 16;
/// A disk writes this many bytes completely or not at all.
const SECTOR: usize = 512;

/// The verified records of a file, and the number of bytes that they take. `crc` is carried from one file to the next.
pub(super) fn read(bytes: &[u8], crc: &mut u32) -> io::Result<(Vec<Record>, usize)> {
    let mut records = Vec::new();
    let mut offset = 0;

    // The engine allocates the file in advance, so it ends in zeros.
    let written = length_without_trailing_zeros(bytes);
    while offset < written {
        let broken = |how: &str| damaged(format!("the record at byte {offset} {how}"));
        let body = strip_frame(&bytes[offset..]).ok_or_else(|| broken("has a wrong length"))?;
        let end = offset + FRAME + body.len();

        // A crash in the middle of a write leaves the last sectors empty. Such a record was never acknowledged.
        let is_torn = written.next_multiple_of(SECTOR) < end;
        let record = match Record::decode(body) {
            Ok(record) => record,
            // A torn record ends the log. If only its data were zeroed, it would still decode. So a tear explains this error
            // only if the zeros begin within the head of the record.
            Err(_) if is_torn && written <= offset + FRAME + RECORD_HEAD => break,
            Err(_) => return Err(broken("cannot be decoded")),
        };

        // The first file continues the checksum of files that the engine has deleted, so its first value cannot be verified.
        let starts_chain = record.kind == CHECKSUM && *crc == 0;
        if !starts_chain && record.crc != crc32c_append(*crc, &record.data) {
            if is_torn {
                break;
            }
            return Err(broken("has a wrong checksum"));
        }

        *crc = record.crc;
        records.push(record);
        offset = end.next_multiple_of(FRAME);
    }
    Ok((records, offset))
}

/// Appends a record to a file.
pub(super) fn write(
    out: &mut impl Write,
    kind: u64,
    data: Vec<u8>,
    crc: &mut u32,
) -> io::Result<()> {
    *crc = crc32c_append(*crc, &data);
    let mut body = Record {
        kind,
        crc: *crc,
        data,
    }
    .encode_to_vec();

    out.write_all(&Frame::for_length(body.len()).0)?;
    body.resize(body.len().next_multiple_of(FRAME), 0);
    out.write_all(&body)
}

/// The record at the start of these bytes, without its frame and padding.
fn strip_frame(bytes: &[u8]) -> Option<&[u8]> {
    let (head, rest) = bytes.split_first_chunk::<FRAME>()?;
    let frame = Frame(*head);
    let length = usize::try_from(frame.length()).ok()?;
    // A frame also states the padding, which has to be the one that its length implies.
    let is_valid_frame = length > 0 && frame == Frame::for_length(length);
    let fits = is_valid_frame && length.next_multiple_of(FRAME) <= rest.len();
    fits.then(|| &rest[..length])
}

fn length_without_trailing_zeros(mut bytes: &[u8]) -> usize {
    // Most of a file can be zeros, so skip whole blocks before looking at single bytes.
    while let Some(shorter) = bytes.strip_suffix(&[0; 4096]) {
        bytes = shorter;
    }
    bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1)
}
