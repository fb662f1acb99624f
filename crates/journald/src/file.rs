//! Reads one journal file, in the format of <https://systemd.io/JOURNAL_FILE_FORMAT>.
//!
//! Nothing in the file is trusted, because journald may be writing to it or may have died doing so. A number beyond the end of
//! its object reads as zero, which means "none" in this format. Objects are only ever appended, so a chain that points backwards
//! is broken.

use super::hash;
use super::payload::decompress;
use std::cell::RefCell;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// Only the entry arrays of huge journals come near this limit.
const MAX_OBJECT_BYTES: u64 = 32 << 20;

/// Most objects are smaller than this, and then one read is enough.
const USUAL_OBJECT_BYTES: usize = 512;

/// How much is read at a time.
const BLOCK_BYTES: u64 = 32 << 10;

/// The types of objects.
const DATA: u8 = 1;
const ENTRY: u8 = 3;
const ENTRY_ARRAY: u8 = 6;

/// The incompatible flags of the header. A file with an unknown one cannot be read.
const KEYED_HASH: u32 = 1 << 2;
const COMPACT: u32 = 1 << 4;
const KNOWN_FLAGS: u32 = (1 << 5) - 1;

// The offsets of fields, in the file's header and in each type of object.
const HEADER_FLAGS: usize = 8;
const HEADER_INCOMPATIBLE_FLAGS: u64 = 12;
const HEADER_FILE_ID: Range<usize> = 24..40;
const HEADER_HASH_TABLE_OFFSET: usize = 104;
const HEADER_HASH_TABLE_SIZE: usize = 112;
const HEADER_NEWEST_TIME: usize = 192;
const OBJECT_FLAGS: usize = 1;
const OBJECT_SIZE: usize = 8;
const DATA_HASH: usize = 16;
const DATA_NEXT_IN_BUCKET: usize = 24;
const DATA_FIRST_ENTRY: usize = 40;
const DATA_ENTRY_ARRAY: usize = 48;
const DATA_PAYLOAD: usize = 64;
const DATA_PAYLOAD_IF_COMPACT: usize = 72;
const ENTRY_TIME: usize = 24;
const ENTRY_ITEMS: usize = 64;
const ARRAY_NEXT: usize = 16;
const ARRAY_ITEMS: usize = 24;

const SIGNATURE: &[u8] = b"LPKSHHRH";
/// The part of the file's header that is read.
const HEADER_BYTES: usize = 208;
const BUCKET_BYTES: u64 = 16;
/// Each object begins with its type, its flags and its size.
const OBJECT_HEADER_BYTES: usize = 16;
const OBJECT_ALIGNMENT: u64 = 8;
/// The size of an entry without any fields.
const MIN_ENTRY_BYTES: usize = ENTRY_ITEMS;

/// The block index of an empty cache.
const NO_BLOCK: u64 = u64::MAX;

/// One file of the journal.
#[derive(Debug)]
pub struct JournalFile {
    file: File,
    size: u64,
    /// The unique ID of the file.
    pub id: [u8; 16],
    /// When its newest entry was written, in microseconds.
    pub newest: u64,
    flags: u32,
    hash_table: u64,
    buckets: u64,
    /// The index and the content of the block that was read last.
    cached_block: RefCell<(u64, Vec<u8>)>,
}

impl JournalFile {
    /// Reads the header. Fails if the file is not a journal, or has a newer format.
    pub fn open(file: File) -> io::Result<Self> {
        let size = file.metadata()?.len();
        let mut header = [0; HEADER_BYTES];
        file.read_exact_at(&mut header, 0)?;
        if !header.starts_with(SIGNATURE) {
            return Err(invalid_data("it is no journal", 0));
        }

        // The compatible flags are in the low half, and the incompatible ones in the high half.
        let flags = read_number(&header, HEADER_FLAGS) >> 32;
        let flags = u32::try_from(flags).unwrap_or(u32::MAX);
        if flags & !KNOWN_FLAGS != 0 {
            return Err(invalid_data(
                "it is of a kind that this program does not know",
                HEADER_INCOMPATIBLE_FLAGS,
            ));
        }

        let mut id = [0; 16];
        id.copy_from_slice(&header[HEADER_FILE_ID]);
        let buckets = read_number(&header, HEADER_HASH_TABLE_SIZE) / BUCKET_BYTES;
        let newest = read_number(&header, HEADER_NEWEST_TIME);
        let cached_block = RefCell::new((NO_BLOCK, Vec::new()));
        Ok(Self {
            file,
            size,
            id,
            newest,
            flags,
            hash_table: read_number(&header, HEADER_HASH_TABLE_OFFSET),
            buckets,
            cached_block,
        })
    }

    /// Appends the offsets of the entries that have `FIELD=value`, from the oldest to the newest.
    ///
    /// If the file is damaged, `entries` keeps those that were found before the error.
    pub fn entries_with(&self, value: &str, entries: &mut Vec<u64>) -> io::Result<()> {
        let Some(data) = self.find_data_object(value.as_bytes())? else {
            return Ok(());
        };

        // The data object holds its first entry itself, and points to a chain of arrays with the others.
        entries.push(read_number(&data, DATA_FIRST_ENTRY));
        let mut offset = read_number(&data, DATA_ENTRY_ARRAY);
        while offset != 0 {
            let array = self.read_object(offset, ENTRY_ARRAY)?;
            // Each item is the offset of an entry. The unused items at the end of an array are zero.
            let width = if self.has_flag(COMPACT) { 4 } else { 8 };
            let items = array
                .get(ARRAY_ITEMS..)
                .unwrap_or_default()
                .chunks_exact(width)
                .map(|item| read_number(item, 0));
            entries.extend(items.take_while(|entry| *entry != 0));

            let max_entries = self.size / MIN_ENTRY_BYTES as u64;
            if entries.len() as u64 > max_entries {
                return Err(invalid_data(
                    "more entries are listed than the file can hold",
                    offset,
                ));
            }
            offset = follow_link(offset, read_number(&array, ARRAY_NEXT))?;
        }
        Ok(())
    }

    /// Looks up the data object of a value in the hash table.
    fn find_data_object(&self, value: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let hash = if self.has_flag(KEYED_HASH) {
            hash::keyed(self.id, value)
        } else {
            hash::unkeyed(value)
        };
        // A hash table without buckets has no values.
        let Some(bucket) = hash.checked_rem(self.buckets) else {
            return Ok(None);
        };

        let mut head = [0; 8];
        self.file.read_exact_at(
            &mut head,
            self.hash_table.saturating_add(bucket * BUCKET_BYTES),
        )?;
        let mut offset = u64::from_le_bytes(head);
        while offset != 0 {
            let data = self.read_object(offset, DATA)?;
            if read_number(&data, DATA_HASH) == hash && *self.payload(&data)? == *value {
                return Ok(Some(data));
            }
            offset = follow_link(offset, read_number(&data, DATA_NEXT_IN_BUCKET))?;
        }
        Ok(None)
    }

    /// When the entry was written, in microseconds.
    pub fn time(&self, entry: u64) -> io::Result<u64> {
        let mut object = [0; MIN_ENTRY_BYTES];
        let read = self.read_at(&mut object, entry)?;
        if object[0] != ENTRY || read < object.len() {
            return Err(invalid_data("there is no entry where one should be", entry));
        }
        Ok(read_number(&object, ENTRY_TIME))
    }

    /// The offsets of an entry's fields, for [`Self::field`].
    pub fn fields(&self, entry: u64) -> io::Result<Vec<u64>> {
        let object = self.read_object(entry, ENTRY)?;
        let items = object.get(ENTRY_ITEMS..).unwrap_or_default();
        // In the regular format, each offset is followed by a hash.
        let width = if self.has_flag(COMPACT) { 4 } else { 16 };
        Ok(items
            .chunks_exact(width)
            .map(|item| read_number(item, 0))
            .collect())
    }

    /// Reads a field, as `FIELD=value`.
    pub fn field(&self, offset: u64) -> io::Result<Vec<u8>> {
        let object = self.read_object(offset, DATA)?;
        Ok(self.payload(&object)?.into_owned())
    }

    fn payload<'a>(&self, data: &'a [u8]) -> io::Result<std::borrow::Cow<'a, [u8]>> {
        let start = if self.has_flag(COMPACT) {
            DATA_PAYLOAD_IF_COMPACT
        } else {
            DATA_PAYLOAD
        };
        decompress(
            data.get(OBJECT_FLAGS).copied().unwrap_or_default(),
            data.get(start..).unwrap_or_default(),
        )
    }

    /// Reads a whole object, which has to be of this type.
    fn read_object(&self, offset: u64, kind: u8) -> io::Result<Vec<u8>> {
        let mut object = vec![0; USUAL_OBJECT_BYTES];
        let read = self.read_at(&mut object, offset)?;
        let size = read_number(&object, OBJECT_SIZE);
        if !offset.is_multiple_of(OBJECT_ALIGNMENT)
            || object[0] != kind
            || read < OBJECT_HEADER_BYTES
        {
            return Err(invalid_data("there is no such object", offset));
        }

        let has_possible_size = (OBJECT_HEADER_BYTES as u64..=MAX_OBJECT_BYTES).contains(&size);
        let ends_in_file = offset.checked_add(size).is_some_and(|end| end <= self.size);
        if !has_possible_size || !ends_in_file {
            return Err(invalid_data("an object has an impossible size", offset));
        }

        let size = size as usize;
        object.resize(size, 0);
        if size > read {
            self.file.read_exact_at(&mut object, offset)?;
        }
        Ok(object)
    }

    /// Reads through a cache of one block. The objects of an entry are mostly near it, so one system call serves many reads.
    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut cached_block = self.cached_block.borrow_mut();
        let (block_index, block) = &mut *cached_block;
        if *block_index != offset / BLOCK_BYTES {
            // The cache must be invalid if the read fails.
            *block_index = NO_BLOCK;
            block.resize(BLOCK_BYTES as usize, 0);
            let read = self.file.read_at(block, offset - offset % BLOCK_BYTES)?;
            block.truncate(read);
            *block_index = offset / BLOCK_BYTES;
        }

        match block
            .get((offset % BLOCK_BYTES) as usize..)
            .and_then(|rest| rest.get(..into.len()))
        {
            Some(bytes) => into.copy_from_slice(bytes),
            // The range reaches beyond the block, so it is read without the cache.
            None => return self.file.read_at(into, offset),
        }
        Ok(into.len())
    }

    fn has_flag(&self, flag: u32) -> bool {
        self.flags & flag != 0
    }
}

/// Returns the offset `to` of the next object in a chain, unless it points backwards. Zero ends the chain.
fn follow_link(from: u64, to: u64) -> io::Result<u64> {
    if to != 0 && to <= from {
        return Err(invalid_data("a chain of objects leads back", from));
    }
    Ok(to)
}

/// Reads a little-endian number of eight bytes, or of fewer if no more are left.
pub(super) fn read_number(bytes: &[u8], offset: usize) -> u64 {
    let bytes = bytes.get(offset..).unwrap_or_default();
    bytes
        .iter()
        .take(8)
        .rev()
        .fold(0, |value, byte| (value << 8) | u64::from(*byte))
}

fn invalid_data(what: &str, offset: u64) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("{what}, at byte {offset}"),
    )
}
