//! Against journals that journald's own code wrote, and what `journalctl` reads from them.

use super::JournalFile;
use flate2::read::GzDecoder;
use serde_json::Value;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::FileExt as _;
use swarm_fuzz::{Mutator, fuzz};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fixtures/journal");
const IDENTIFIER: &str = "SYSLOG_IDENTIFIER=dockerd";

fn bytes(kind: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let packed = File::open(format!("{FIXTURES}/{kind}.journal.gz")).unwrap();
    GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
    bytes
}

fn open(bytes: &[u8]) -> std::io::Result<JournalFile> {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    JournalFile::open(file)
}

/// The time of each entry of the engine, and how many fields can be read.
fn read(journal: &JournalFile) -> Vec<(u64, usize)> {
    let mut entries = Vec::new();
    let _cut = journal.entries_with(IDENTIFIER, &mut entries);
    let fields = |entry: u64| {
        let fields = journal.fields(entry).unwrap_or_default();
        fields
            .into_iter()
            .filter(|at| journal.field(*at).is_ok())
            .count()
    };
    entries
        .into_iter()
        .filter_map(|entry| Some((journal.time(entry).ok()?, fields(entry))))
        .collect()
}

#[test]
fn finds_the_entries_that_journalctl_finds() {
    let text = std::fs::read_to_string(format!("{FIXTURES}/journalctl.json")).unwrap();
    let records = text
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let of_engine = records.filter(|record| record["SYSLOG_IDENTIFIER"] == "dockerd");
    let times: Vec<u64> = of_engine
        .map(|record| {
            record["__REALTIME_TIMESTAMP"]
                .as_str()
                .unwrap()
                .parse()
                .unwrap()
        })
        .collect();
    for kind in ["compact-zstd", "keyed-zstd", "plain-lz4", "plain-xz"] {
        let journal = open(&bytes(kind)).unwrap();
        let read = read(&journal);
        assert_eq!(
            read.iter().map(|(time, _)| *time).collect::<Vec<_>>(),
            times,
            "{kind}"
        );
        assert!(read.iter().all(|(_, fields)| *fields > 2), "{kind}");
    }
}

/// The input says which bytes of a journal are changed to what.
#[test]
fn fuzz_journald() {
    let journals = ["compact-zstd", "plain-lz4"].map(|kind| {
        let whole = bytes(kind);
        let places: Vec<_> = whole
            .iter()
            .enumerate()
            .filter(|(_, b)| **b != 0)
            .map(|(at, _)| at)
            .collect();
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&whole).unwrap();
        (whole, places, file)
    });
    let mut dice = Mutator::new(42);
    let seeds: Vec<Vec<u8>> = (0..50)
        .map(|_| (0..60).map(|_| dice.below(256) as u8).collect())
        .collect();
    fuzz("journald", 500, &seeds, |input| {
        let (whole, places, file) = &journals[input.len() % 2];
        let changes = input.as_chunks::<4>().0.iter().take(100);
        let changes: Vec<_> = changes
            .map(|[a, b, c, value]| {
                (
                    places[usize::from_le_bytes([*a, *b, *c, 0, 0, 0, 0, 0]) % places.len()],
                    *value,
                )
            })
            .collect();
        changes
            .iter()
            .for_each(|(at, value)| file.write_all_at(&[*value], *at as u64).unwrap());
        if let Ok(journal) = JournalFile::open(file.try_clone().unwrap()) {
            assert!(read(&journal).len() < 100_000);
        }
        changes
            .iter()
            .for_each(|(at, _)| file.write_all_at(&whole[*at..=*at], *at as u64).unwrap());
    });
}
