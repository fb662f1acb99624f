//! The recent upgrades in the logs of dpkg and dnf. A log that was not written lately is not opened.

use crate::{Artifact, Session};
use jiff::tz::Offset;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::time::SystemTime;
use swarm_facts::upgrade::Upgrade;
use swarm_facts::{GapReason, SignedDuration, Timestamp, artifact};

const MAX_AGE: SignedDuration = SignedDuration::from_hours(48);
/// How much of the end of each file is read. dpkg writes about 600 bytes for a package.
const MAX_BYTES: u64 = 512 << 10;

pub(crate) async fn collect_upgrades(session: &Session) -> Vec<Artifact> {
    let local = Offset::from_seconds(session.utc_offset_seconds).unwrap_or(Offset::UTC);
    let read = move || upgrades_since(Timestamp::now() - MAX_AGE, Path::new("/var/log"), local);
    session
        .collect_from_network::<artifact::Upgrades>("the log of the package manager", read)
        .await
}

/// Fails if no upgrade was found and a part of the logs was not read.
fn upgrades_since(
    start: Timestamp,
    folder: &Path,
    local: Offset,
) -> Result<Vec<Upgrade>, GapReason> {
    let mut found = Vec::new();
    let mut why_incomplete = None;
    for name in [
        "dpkg.log.1.gz",
        "dpkg.log.1",
        "dpkg.log",
        "dnf.rpm.log.1.gz",
        "dnf.rpm.log.1",
        "dnf.rpm.log",
    ] {
        let path = folder.join(name);
        let Ok(metadata) = path.metadata() else {
            continue;
        };
        let is_stale = metadata
            .modified()
            .is_ok_and(|written| written < SystemTime::from(start));
        if !metadata.is_file() || is_stale {
            continue;
        }

        if path.extension().is_some_and(|extension| extension == "gz") {
            why_incomplete = Some(format!("{name} is compressed"));
            continue;
        }
        if metadata.len() > MAX_BYTES {
            why_incomplete = Some(format!("only the end of {name} was read"));
        }
        match read_tail(&path, metadata.len()) {
            Ok(text) => found.extend(
                text.lines()
                    .filter_map(|line| Upgrade::from_line(line, local)),
            ),
            Err(error) => why_incomplete = Some(format!("{name}: {error}")),
        }
    }

    found.retain(|upgrade| upgrade.at >= start);
    found.sort();
    match why_incomplete {
        Some(what) if found.is_empty() => Err(GapReason::Undecidable { what }),
        _ => Ok(found),
    }
}

fn read_tail(path: &Path, length: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(length.saturating_sub(MAX_BYTES)))?;
    file.take(MAX_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileExt as _;

    const DPKG: &str =
        "\n2020-05-01 14:00:00 upgrade docker-ce:amd64 5:28.5.2-1~debian.12 5:29.0.0-1~debian.12\n";
    const DNF: &str = "2020-05-01T14:00:00+0200 SUBDEBUG Upgrade: docker-ce-3:29.0.0-1.el9.x86_64
2020-05-01T14:00:01+0200 SUBDEBUG Upgrade: docker-ce-cli-1:29.0.0-1.el9.x86_64
2020-05-01T14:00:02+0200 SUBDEBUG Upgraded: docker-ce-3:28.5.2-1.el9.x86_64\n";

    /// The file has a hole of `offset` bytes before its content.
    fn read(name: &str, offset: u64, content: &[u8]) -> Result<Vec<Upgrade>, GapReason> {
        let folder = tempfile::tempdir().unwrap();
        File::create(folder.path().join(name))
            .unwrap()
            .write_all_at(content, offset)
            .unwrap();
        upgrades_since(Timestamp::UNIX_EPOCH, folder.path(), Offset::constant(2))
    }

    #[test]
    fn a_rotated_huge_or_damaged_log_still_gives_its_last_upgrade() {
        let at = "2020-05-01T12:00:00Z".parse().unwrap();
        let wanted = Ok(vec![Upgrade {
            at,
            package: "docker-ce".into(),
            version: "29.0.0".into(),
        }]);
        assert_eq!(read("dnf.rpm.log", 0, DNF.as_bytes()), wanted);
        assert_eq!(read("dpkg.log.1", 0, DPKG.as_bytes()), wanted);
        assert_eq!(read("dpkg.log", 1 << 31, DPKG.as_bytes()), wanted);
        assert_eq!(
            read(
                "dpkg.log",
                0,
                &[b"\xff\0 x upgrade runc 1 2", DPKG.as_bytes()].concat()
            ),
            wanted
        );
    }

    #[test]
    fn a_downgrade_and_red_hats_iptables_count() {
        let log = "2020-05-01T14:00:00+0200 SUBDEBUG Downgrade: iptables-nft-1.8.8-6.el9.x86_64\n";
        let found = read("dnf.rpm.log", 0, log.as_bytes()).unwrap();
        assert_eq!(
            (&*found[0].package, &*found[0].version),
            ("iptables-nft", "1.8.8")
        );
    }

    #[test]
    fn what_was_not_read_is_unknown() {
        assert!(
            read("dpkg.log.1.gz", 0, b"\x1f\x8b").is_err()
                && read("dpkg.log", 1 << 31, b"\n").is_err()
        );
        assert_eq!(read("dpkg.log", 0, b"\n"), Ok(Vec::new()));
    }
}
