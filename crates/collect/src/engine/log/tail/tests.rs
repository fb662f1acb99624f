use super::*;
use std::io::Write as _;
use swarm_fuzz::Mutator;

const SPAN_START: &str = "2026-08-01T12:00:00Z";

fn dates() -> Dates {
    let written = "2026-08-02T12:00:00Z".parse().unwrap();
    Dates {
        since: SPAN_START.parse().unwrap(),
        written,
        offset_seconds: 0,
    }
}

fn file(content: &[u8]) -> File {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(content).unwrap();
    file
}

/// A random log in which the engine wrote about half of the lines. It begins before the span, and may or may not reach into it.
fn log(random: &mut Mutator) -> String {
    let mut at: Timestamp = SPAN_START.parse().unwrap();
    at -= jiff::SignedDuration::from_secs(random.below(20_000) as i64);
    let mut log = String::new();
    for number in 0..random.below(200) {
        at += jiff::SignedDuration::from_secs(random.below(300) as i64);
        let padding = "é".repeat(random.below(30));
        log += &match random.below(6) {
            0 => format!(
                "{} m1 sshd[7]: {number} {padding}\n",
                at.strftime("%b %e %H:%M:%S")
            ),
            1 => format!(
                "{} m1 kernel: IPVS: {number} {padding}\n",
                at.strftime("%b %e %H:%M:%S")
            ),
            2 => format!(
                "{} m1 last message repeated 2 times\n",
                at.strftime("%b %e %H:%M:%S")
            ),
            3 => format!("\tgoroutine {number} {padding}\n"),
            _ => {
                format!("{at} m1 dockerd[8]: time=\"{at}\" level=info msg=\"{number} {padding}\"\n")
            }
        };
    }
    if random.below(3) == 0 {
        log.pop();
    }
    log
}

/// The messages that are read from the lines, and how often each was written.
fn messages(lines: &[u8]) -> Vec<(String, u32)> {
    let log = read("", &String::from_utf8_lossy(lines), &dates().reading());
    log.lines
        .into_iter()
        .map(|line| (line.message, line.repeated))
        .collect()
}

fn distant_deadline() -> Instant {
    Instant::now() + std::time::Duration::from_secs(600)
}

#[test]
fn finds_from_the_end_what_is_found_from_the_beginning() {
    let mut random = Mutator::new(42);
    let mut early_stops: usize = 0;
    for round in 0..swarm_harness::sweep::rounds(200) {
        let log = log(&mut random);
        // Reading forwards skips nothing, so it gives the expected result.
        let expected = messages(&read_from_start(log.as_bytes(), &dates(), usize::MAX).lines);
        let file = file(log.as_bytes());
        let size = log.len() as u64;
        for length in [500, 1001, 3000, 100_000] {
            let dates = dates();
            let pieces = || ReversePieces {
                length,
                ..ReversePieces::new(&file, size, &dates)
            };
            // Count the runs that stop before the beginning of the file, to be sure that this case is tested.
            let earliest_piece = pieces().last();
            if earliest_piece.is_some_and(|piece| piece.unwrap().start > 0) {
                early_stops += 1;
            }

            let kept = read_back(pieces(), usize::MAX, distant_deadline()).unwrap();
            let from_end = messages(&kept.lines);
            assert_eq!(
                from_end, expected,
                "round {round}, pieces of {length} of\n{log}"
            );
        }
    }
    assert!(
        swarm_harness::sweep::is_enough(early_stops, 100),
        "{early_stops}"
    );
}

fn line(number: u32) -> String {
    format!("time=\"2026-08-02T10:00:00Z\" level=info msg=\"{number:05}\"\n")
}

#[test]
fn keeps_the_last_lines_where_there_is_no_room_for_all() {
    let log: String = (0..1000).map(line).collect();
    let size = line(0).len();
    for (max_bytes, lines) in [
        (size * 10, 10),
        (size * 10 + 1, 10),
        (size * 11 - 1, 10),
        (size - 1, 0),
        (0, 0),
    ] {
        let expected: String = (1000 - lines..1000).map(line).collect();
        let from_end = read_from_end(
            &file(log.as_bytes()),
            &dates(),
            max_bytes,
            distant_deadline(),
        )
        .unwrap();
        for kept in [
            from_end,
            read_from_start(log.as_bytes(), &dates(), max_bytes),
        ] {
            assert_eq!(
                String::from_utf8(kept.lines).unwrap(),
                expected,
                "{max_bytes}"
            );
            assert_eq!(kept.left_out, Some(LeftOut::OlderLines));
        }
    }
    let kept = read_from_start(log.as_bytes(), &dates(), log.len());
    assert_eq!((kept.lines.len(), kept.left_out), (log.len(), None));
}

#[test]
fn reads_the_newest_lines_where_there_is_no_time_for_all() {
    let log: String = (0..1000).map(line).collect();
    let (file, dates) = (file(log.as_bytes()), dates());
    let pieces = ReversePieces {
        length: 1000,
        ..ReversePieces::new(&file, log.len() as u64, &dates)
    };
    let kept = read_back(pieces, usize::MAX, Instant::now()).unwrap();
    let read = kept.lines.len() as u64;
    assert!(
        log.as_bytes().ends_with(&kept.lines) && (1000..10_000).contains(&read),
        "{read}"
    );
    assert_eq!(kept.left_out, Some(LeftOut::Beginning(read)));
    let words = LeftOut::Beginning(64 << 20).describe(Path::new("/var/log/messages"), 0);
    assert_eq!(
        words,
        "there was time to read only the last 64 MiB of /var/log/messages"
    );
}

#[test]
fn reads_lines_that_are_longer_than_a_piece() {
    let long = "x".repeat(3 * PIECE) + "\n";
    let log = format!("{}{long}{}{long}", line(1), line(2));
    let kept = read_from_end(
        &file(log.as_bytes()),
        &dates(),
        usize::MAX,
        distant_deadline(),
    )
    .unwrap();
    let from_start = read_from_start(log.as_bytes(), &dates(), usize::MAX);
    let count_numbered_messages = |lines: &[u8]| {
        messages(lines)
            .into_iter()
            .filter(|(text, _)| text.starts_with(|first: char| first.is_ascii_digit()))
            .count()
    };
    assert_eq!(count_numbered_messages(&kept.lines), 2);
    assert_eq!(count_numbered_messages(&from_start.lines), 2);
}

#[test]
fn keeps_the_line_behind_zeros_of_a_crash() {
    let log = [line(1).as_bytes(), &[0; 9000], line(2).as_bytes(), b"\0\0"].concat();
    let kept = read_from_end(&file(&log), &dates(), usize::MAX, distant_deadline()).unwrap();
    assert_eq!(
        String::from_utf8(kept.lines).unwrap(),
        [line(1), line(2)].concat()
    );
}

#[test]
fn reads_back_past_lines_dated_1970_by_an_unset_clock() {
    let early = "time=\"1970-01-01T00:00:09Z\" level=info msg=early\n";
    let log = [&line(1), early, early, &line(2)].concat();
    let kept = read_from_end(
        &file(log.as_bytes()),
        &dates(),
        usize::MAX,
        distant_deadline(),
    )
    .unwrap();
    assert_eq!(String::from_utf8(kept.lines).unwrap(), log);
}

#[test]
fn keeps_all_kinds_of_lines_of_a_busy_day() {
    let noise = |number| {
        format!("Aug  2 10:00:00 m1 dockerd[8]: level=info msg=\"rmdir {number:012}: busy\"\n")
    };
    let first = "Aug  2 09:00:00 m1 dockerd[8]: level=error msg=\"the cause\"\n";
    let log = first.to_owned() + &(0..150_000).map(noise).collect::<String>();
    assert!(log.len() > MAX_KEPT);
    let from_end = read_from_end(
        &file(log.as_bytes()),
        &dates(),
        MAX_KEPT,
        distant_deadline(),
    )
    .unwrap();
    for kept in [
        from_end,
        read_from_start(log.as_bytes(), &dates(), MAX_KEPT),
    ] {
        assert_eq!(kept.left_out, None);
        assert!(
            kept.lines.len() < MAX_KEPT / 2
                && log
                    .as_bytes()
                    .ends_with(&kept.lines[kept.lines.len() - VERBATIM_BYTES..])
        );
        let messages = messages(&kept.lines);
        assert_eq!(messages[0], ("the cause".to_owned(), 1));
        assert_eq!(
            messages.iter().map(|(_, times)| times).sum::<u32>(),
            150_001
        );
    }
}
