//! These tests read the state of a real manager, from a backup that release f96f04d3 took in a lab.
//! The swarm had rotated its CA once and taken a snapshot. Then it removed one of two configs, and
//! created its second secret as the last change.

use super::{Log, ObjectKind, SavedManager, Store, forced_rotations, node_key, segment};
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

pub(crate) const OLD_BACKUP: &[u8] = include_bytes!("lab-backup.tar.zst");
pub(crate) const SEGMENT: &str = "raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";

/// The unpacked state, without most of the zeros at the end of its log.
pub(crate) fn saved_state() -> (TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    tar::Archive::new(zstd::Decoder::new(OLD_BACKUP).unwrap())
        .unpack(folder.path())
        .unwrap();

    let state = folder.path().join("swarm");
    fs::File::options()
        .write(true)
        .open(state.join(SEGMENT))
        .unwrap()
        .set_len(1 << 17)
        .unwrap();
    (folder, state)
}

fn read_manager(state: &Path) -> SavedManager {
    SavedManager::read(state, &node_key::read(state).unwrap()).unwrap()
}

#[test]
fn the_last_change_is_restored_although_the_engine_had_not_marked_it_as_committed() {
    let (_folder, state) = saved_state();
    let saved = read_manager(&state);
    let before = Store::replay(&Log::read(&state).unwrap(), &saved.keys).unwrap();
    assert_eq!(before.objects[&ObjectKind::Secret].len(), 1);

    saved.log.write(&state).unwrap();

    let after = Store::replay(&Log::read(&state).unwrap(), &saved.keys).unwrap();
    assert_eq!(
        after.summary(),
        "1 service, 2 networks, 2 secrets, 1 config, 1 node"
    );
    assert_eq!(forced_rotations(&state).unwrap(), 1);
}

#[test]
fn a_move_changes_only_the_address_with_and_without_a_snapshot() {
    for has_snapshot in [true, false] {
        let (_folder, state) = saved_state();
        if !has_snapshot {
            fs::remove_dir_all(state.join("raft/snap-v3-encrypted")).unwrap();
        }

        let mut saved = read_manager(&state);
        saved
            .log
            .move_owner("198.51.100.44:2377".parse().unwrap(), &saved.keys)
            .unwrap();
        saved.log.write(&state).unwrap();

        let mut expected = saved.store.unwrap();
        expected
            .managers
            .get_mut(&saved.log.owner.raft_id)
            .unwrap()
            .addr = "198.51.100.44:2377".into();
        assert_eq!(read_manager(&state).store.unwrap(), expected);
    }
}

#[test]
fn a_flipped_bit_is_found_or_changes_nothing() {
    let (_folder, state) = saved_state();
    let sound = Log::read(&state).unwrap();
    for (path, length) in &sound.files {
        let path = state.join(path);
        let length = usize::try_from(*length).unwrap();
        let bytes = fs::read(&path).unwrap();

        // Samples of the whole file, and each bit of the last records, where damage resembles a torn write.
        // The step is a prime number, so the samples hit every position within a byte.
        let bits = (0..length * 8)
            .step_by(1009)
            .chain((length - 256) * 8..length * 8);
        for bit in swarm_harness::sweep::select(bits) {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            fs::write(&path, changed).unwrap();
            if let Ok(log) = Log::read(&state) {
                assert!(
                    log.entries == sound.entries && log.snapshot == sound.snapshot,
                    "bit {bit} of {path:?}"
                );
            }
        }
        fs::write(&path, bytes).unwrap();
    }
}

#[test]
fn a_torn_last_record_is_dropped_but_a_hole_or_a_cut_is_damage() {
    let mut bytes = Vec::new();
    let mut crc = 0;
    for _ in 0..3 {
        segment::write(&mut bytes, segment::ENTRY, vec![7; 1000], &mut crc).unwrap();
    }
    assert_eq!(count_records(&bytes), Some(3));

    // Each record takes about two sectors of 512 bytes, so the sixth sector begins in the middle of the last record.
    let sixth_sector = 5 * 512;
    let cut_file = &bytes[..sixth_sector];
    assert_eq!(count_records(cut_file), None);

    // A torn write leaves zeros from the start of a sector to the end of the file.
    bytes[sixth_sector..].fill(0);
    assert_eq!(count_records(&bytes), Some(2));

    let hole = 1024..1536;
    bytes[hole].fill(0);
    assert_eq!(count_records(&bytes), None);
}

/// Returns `None` if the segment is damaged.
fn count_records(bytes: &[u8]) -> Option<usize> {
    let (records, _) = segment::read(bytes, &mut 0).ok()?;
    Some(records.len())
}

#[test]
fn a_gap_an_empty_file_and_a_foreign_key_are_damage() {
    let (_folder, state) = saved_state();
    let mut log = Log::read(&state).unwrap();
    assert!(Store::replay(&log, &super::RaftKeys(vec![vec![1; 32]])).is_err());

    log.entries.remove(0);
    log.write(&state).unwrap();
    assert!(Log::read(&state).is_err());

    fs::write(state.join(SEGMENT), []).unwrap();
    assert!(Log::read(&state).is_err());
}
