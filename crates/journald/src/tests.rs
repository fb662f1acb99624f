//! Reads journals that journald's own code wrote, and compares the result with that of `journalctl`.

use super::JournalFile;
use flate2::read::GzDecoder;
use serde_json::Value;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::FileExt as _;
use swarm_fuzz::{Mutator, fuzz};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fixtures/journal");
const IDENTIFIER: &str = "SYSLOG_IDENTIFIER=dockerd";
const MAX_CHANGED_BYTES: usize = 100;

fn unpack_fixture(kind: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let packed = File::open(format!("{FIXTURES}/{kind}.journal.gz")).unwrap();
    GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
    bytes
}

fn temporary_file_with(bytes: &[u8]) -> File {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    file
}

struct EntrySummary {
    time: u64,
    readable_fields: usize,
}

fn read_engine_entries(journal: &JournalFile) -> Vec<EntrySummary> {
    // A damaged journal still yields the entries before the damage.
    let mut entries = Vec::new();
    let _damage = journal.entries_with(IDENTIFIER, &mut entries);

    let mut summaries = Vec::new();
    for entry in entries {
        let Ok(time) = journal.time(entry) else {
            continue;
        };
        let fields = journal.fields(entry).unwrap_or_default();
        let readable_fields = fields
            .into_iter()
            .filter(|offset| journal.field(*offset).is_ok())
            .count();
        summaries.push(EntrySummary {
            time,
            readable_fields,
        });
    }
    summaries
}

fn engine_times_from_journalctl() -> Vec<u64> {
    let text = std::fs::read_to_string(format!("{FIXTURES}/journalctl.json")).unwrap();

    let mut times = Vec::new();
    for line in text.lines() {
        let record: Value = serde_json::from_str(line).unwrap();
        if record["SYSLOG_IDENTIFIER"] == "dockerd" {
            let time = record["__REALTIME_TIMESTAMP"].as_str().unwrap();
            times.push(time.parse().unwrap());
        }
    }
    times
}

#[test]
fn finds_the_entries_that_journalctl_finds() {
    let expected_times = engine_times_from_journalctl();

    for kind in ["compact-zstd", "keyed-zstd", "plain-lz4", "plain-xz"] {
        let journal = JournalFile::open(temporary_file_with(&unpack_fixture(kind))).unwrap();
        let entries = read_engine_entries(&journal);

        let times: Vec<u64> = entries.iter().map(|entry| entry.time).collect();
        assert_eq!(times, expected_times, "{kind}");
        assert!(
            entries.iter().all(|entry| entry.readable_fields > 2),
            "{kind}"
        );
    }
}

/// A journal file that the fuzzer damages and restores in place.
struct FuzzedJournal {
    original: Vec<u8>,
    /// Most of a journal is unused space, in which a change would have no effect.
    nonzero_offsets: Vec<usize>,
    file: File,
}

impl FuzzedJournal {
    fn new(kind: &str) -> Self {
        let original = unpack_fixture(kind);
        let nonzero_offsets = (0..original.len())
            .filter(|offset| original[*offset] != 0)
            .collect();
        let file = temporary_file_with(&original);
        Self {
            original,
            nonzero_offsets,
            file,
        }
    }

    /// Each four bytes of `input` are one change: three choose the offset, and the last is the new value.
    fn read_with_damage(&self, input: &[u8]) {
        let mut changed_offsets = Vec::new();
        let (changes, _) = input.as_chunks::<4>();
        for &[low, middle, high, value] in changes.iter().take(MAX_CHANGED_BYTES) {
            let index = u32::from_le_bytes([low, middle, high, 0]) as usize;
            let offset = self.nonzero_offsets[index % self.nonzero_offsets.len()];
            self.write_byte(offset, value);
            changed_offsets.push(offset);
        }

        if let Ok(journal) = JournalFile::open(self.file.try_clone().unwrap()) {
            // The damage must not cause a panic, or make the reader loop and list entries without end.
            assert!(read_engine_entries(&journal).len() < 100_000);
        }

        for offset in changed_offsets {
            self.write_byte(offset, self.original[offset]);
        }
    }

    fn write_byte(&self, offset: usize, value: u8) {
        self.file.write_all_at(&[value], offset as u64).unwrap();
    }
}

#[test]
fn fuzz_journald() {
    let journals = ["compact-zstd", "plain-lz4"].map(FuzzedJournal::new);
    let mut dice = Mutator::new(42);
    let seeds: Vec<Vec<u8>> = (0..50)
        .map(|_| (0..60).map(|_| dice.below(256) as u8).collect())
        .collect();

    fuzz("journald", 500, &seeds, |input| {
        journals[input.len() % journals.len()].read_with_damage(input);
    });
}
