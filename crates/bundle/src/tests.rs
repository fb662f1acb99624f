mod hostile;

use super::{read_from, write};
use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry, Manifest, SCHEMA};
use swarm_facts::{FactGroup, GapReason, Timestamp};

fn bundle() -> Bundle {
    let entry = |need, artifact: &str, status| Entry {
        need,
        artifact: artifact.into(),
        origin: "somewhere".into(),
        status,
        written: Some(Timestamp::UNIX_EPOCH),
        took_us: 7,
    };
    let why = GapReason::TimedOut { after_ms: 1000 };
    let manifest = Manifest {
        schema: SCHEMA.into(),
        tool: "0.1.0".into(),
        host: "node1".into(),
        taken: Timestamp::UNIX_EPOCH,
        took_ms: 12,
        utc_offset_seconds: 3600,
        unprivileged: false,
        root: None,
        entries: vec![
            entry(
                FactGroup::Info,
                "engine/info.json",
                ArtifactStatus::Collected,
            ),
            entry(
                FactGroup::DaemonJson,
                "files/daemon.json",
                ArtifactStatus::Absent,
            ),
            entry(
                FactGroup::Nodes,
                "engine/nodes.json",
                ArtifactStatus::Failed { why },
            ),
        ],
    };
    Bundle {
        manifest,
        artifacts: [("engine/info.json".to_owned(), b"{}".to_vec())].into(),
    }
}

/// Packs these entries without checking their names or types.
fn archive(entries: &[(&str, tar::EntryType, &[u8])]) -> Vec<u8> {
    let mut builder = tar::Builder::new(zstd::Encoder::new(Vec::new(), 0).unwrap());
    for (name, kind, content) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_entry_type(*kind);
        // `set_path` would refuse the names in a hostile archive, so the bytes are written directly.
        header.as_mut_bytes()[..name.len()].copy_from_slice(name.as_bytes());
        header.set_cksum();
        builder.append(&header, *content).unwrap();
    }
    builder.into_inner().unwrap().finish().unwrap()
}

#[test]
fn reads_back_what_it_wrote() {
    let path = std::env::temp_dir().join(format!("swarm-doctor-{}.tar.zst", std::process::id()));
    write(&bundle(), &path).unwrap();
    let read = super::read(&path).unwrap();
    std::fs::remove_file(&path).unwrap();
    assert_eq!(read, bundle());
}

#[test]
fn reads_an_unpacked_bundle_and_follows_no_link() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("bundle.tar.zst");
    write(&bundle(), &path).unwrap();
    let packed = zstd::Decoder::new(std::fs::File::open(&path).unwrap()).unwrap();
    tar::Archive::new(packed).unpack(folder.path()).unwrap();

    for unpacked in [folder.path().to_owned(), folder.path().join("swarm-doctor")] {
        assert_eq!(super::read(&unpacked).unwrap(), bundle());
    }

    std::os::unix::fs::symlink("/etc/passwd", folder.path().join("swarm-doctor/files")).unwrap();
    assert!(
        super::read(folder.path())
            .unwrap_err()
            .to_string()
            .contains("neither a file nor a folder")
    );
    assert!(
        super::read(&std::env::temp_dir())
            .unwrap_err()
            .to_string()
            .contains("no manifest.json")
    );
}

#[test]
fn refuses_paths_outside_the_bundle() {
    for name in [
        "../etc/passwd",
        "swarm-doctor/../../x",
        "/etc/passwd",
        "other/x",
    ] {
        let error = read_from(&archive(&[(name, tar::EntryType::Regular, b"x")])[..]).unwrap_err();
        assert!(
            error.contains("outside") || error.contains("plain relative"),
            "{name}: {error}"
        );
    }
}

#[test]
fn refuses_links_and_devices() {
    for kind in [
        tar::EntryType::Symlink,
        tar::EntryType::Link,
        tar::EntryType::Char,
    ] {
        let error = read_from(&archive(&[("swarm-doctor/x", kind, b"")])[..]).unwrap_err();
        assert!(error.contains("other than plain files"), "{error}");
    }
}

#[test]
fn refuses_a_truncated_archive_and_other_data() {
    let whole = archive(&[(
        "swarm-doctor/manifest.json",
        tar::EntryType::Regular,
        &[b' '; 4096],
    )]);
    for length in [0, 3, whole.len() / 2, whole.len() - 3] {
        assert!(
            read_from(&whole[..length]).is_err(),
            "{length} of {} bytes",
            whole.len()
        );
    }
    assert!(read_from(&b"no archive at all"[..]).is_err());
}

#[test]
fn an_oversized_artifact_becomes_a_gap() {
    let mut large = bundle();
    large
        .artifacts
        .insert("engine/info.json".into(), vec![b' '; 100]);
    super::fit::fit_into(&mut large, 99, 1000);
    assert!(large.artifacts.is_empty());
    let ArtifactStatus::Failed { why } = &large.manifest.entries[0].status else {
        unreachable!()
    };
    assert!(why.to_string().contains("100 bytes were left out"), "{why}");

    let mut whole = bundle();
    whole
        .artifacts
        .insert("log/messages".into(), vec![b' '; 10]);
    whole
        .artifacts
        .insert("engine/info.json".into(), vec![b' '; 100]);
    whole.manifest.entries[1].artifact = "log/messages".into();
    whole.manifest.entries[1].need = FactGroup::EngineLog;
    super::fit::fit_into(&mut whole, 1000, 105);
    assert_eq!(
        whole.artifacts.keys().collect::<Vec<_>>(),
        ["engine/info.json"]
    );
}

#[test]
fn one_bundle_holds_several_machines() {
    let path = std::env::temp_dir().join(format!(
        "swarm-doctor-merged-{}.tar.zst",
        std::process::id()
    ));
    let mut writer = super::Writer::of_several(&path).unwrap();
    let mut second = bundle();
    // The second host's name is an unsafe path, and the third repeats the first.
    second.manifest.host = "../node1".into();
    for machine in [&bundle(), &second, &bundle()] {
        writer.machine(machine).unwrap();
    }
    writer.end().unwrap();

    let mut read = Vec::new();
    super::each(&path, &mut |bundle| read.push(bundle)).unwrap();
    let one = super::read(&path).unwrap_err().to_string();
    std::fs::remove_file(&path).unwrap();

    assert_eq!(read, [bundle(), second, bundle()]);
    assert!(one.contains("of 3 machines"), "{one}");
}

#[test]
fn refuses_a_bomb() {
    let path = "swarm-doctor/bomb";
    let bomb = archive(&[(path, tar::EntryType::Regular, &vec![0; (512 << 20) + 1])]);
    assert!(bomb.len() < 100_000);
    assert!(read_from(&bomb[..]).is_err());
}

#[test]
fn names_an_unknown_schema() {
    let manifest = br#"{"schema":"swarm-doctor.bundle/v9","more":1}"#;
    let error = read_from(
        &archive(&[(
            "swarm-doctor/manifest.json",
            tar::EntryType::Regular,
            manifest,
        )])[..],
    );
    assert!(error.unwrap_err().contains("v9"));
}

#[test]
fn refuses_a_name_that_comes_twice() {
    let twice = ("swarm-doctor/x", tar::EntryType::Regular, &b"1"[..]);
    assert!(
        read_from(&archive(&[twice, twice])[..])
            .unwrap_err()
            .contains("twice")
    );
}

fn shorten_log(text: &str, lines: usize) -> String {
    let mut bundle = bundle();
    bundle.manifest.entries[0].need = FactGroup::EngineLog;
    bundle
        .artifacts
        .insert("engine/info.json".into(), text.into());

    super::shorten_logs(&mut bundle, lines);
    String::from_utf8(bundle.artifacts["engine/info.json"].clone()).unwrap()
}

#[test]
fn the_last_lines_of_a_log_stay() {
    assert_eq!(shorten_log("a\nb\nc\n", 2), "b\nc\n");
    assert_eq!(shorten_log("a\nb\nc", 2), "b\nc");
    assert_eq!(shorten_log("a\nb\n", 2), "a\nb\n");
    assert_eq!(shorten_log("a\nb\n", 9), "a\nb\n");
    assert_eq!(shorten_log("a\nb", 0), "");
    assert_eq!(shorten_log("", 1), "");
}

fn json_report_of_fixture(file: &str) -> String {
    let fixtures = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures");
    let bundle = super::read(&fixtures.join(file)).unwrap();
    let diagnosis = swarm_diagnosis::diagnose(&bundle);

    let mut out = Vec::new();
    swarm_report::Format::render(&swarm_report::Json, &diagnosis, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

/// The two fixtures hold the same facts, in format 1 and in the present format.
#[test]
fn a_bundle_of_format_1_gives_the_report_of_today() {
    assert_eq!(
        json_report_of_fixture("format-1/demo.tar.zst"),
        json_report_of_fixture("no-leader.tar.zst")
    );
}

#[test]
fn fuzz_bundles() {
    let mut packed = Vec::new();
    super::write_to(&bundle(), &mut packed).unwrap();
    let seeds = [zstd::decode_all(&packed[..]).unwrap(), packed];
    swarm_fuzz::fuzz("bundles", 2_000, &seeds, |bytes| {
        drop(read_from(bytes));
        drop(read_from(&zstd::encode_all(bytes, 1).unwrap()[..]));
    });
}
