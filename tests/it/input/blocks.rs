//! Properties of generated pastes: each block of settings is found whole, and no secret of one shows.

use fastrand::Rng;
use std::path::Path;
use swarm_catalogue::KnownErrors;
use swarm_diagnosis::explain::judge_text;
use swarm_diagnosis::files::{FileKind, Otherwise, UserFile};
use swarm_doctor::policy::Policy;
use swarm_harness::sweep;

const SETTINGS: [(FileKind, &str); 5] = [
    (FileKind::Stack, "services:\n  a:\n    image: a:1\n"),
    (
        FileKind::Stack,
        "services:\n  a:\n    command: |\n      ```\n      $ ls\n      me@a:~$ ls\n\n    image: a:1\n",
    ),
    (FileKind::DaemonJson, "{\n  \"mtu\": 1400\n}\n"),
    (
        FileKind::NifiProperties,
        "# web\nnifi.web.http.host=a\\\n  b\n",
    ),
    (FileKind::Hosts, "127.0.0.1 localhost\n::1 localhost\n"),
];
const PROSE: [&str; 5] = [
    "",
    "Any ideas?\n",
    "My setup: two nodes\n\n",
    "- first: this\n",
    "{ not json\n",
];

fn read(text: &str) -> UserFile {
    UserFile::read(
        Path::new("paste"),
        text.as_bytes(),
        Otherwise::Text(KnownErrors::BUILT_IN),
    )
    .unwrap()
}

fn framed(settings: &str, random: &mut Rng) -> String {
    let frames = [
        ("```yaml\n", "```\n"),
        ("~~~\n", "~~~\n"),
        ("$ cat a\n", "$ \n"),
        ("me@a:/etc# cat a\n", "[me@a etc]$ ls\n"),
    ];
    let (start, end) = random.choice(frames).unwrap();
    format!("{start}{settings}{end}")
}

#[test]
fn each_block_is_found_whole_and_in_its_lines() {
    let mut random = Rng::with_seed(sweep::seed());
    for _ in 0..sweep::rounds(800) {
        let (mut text, mut wanted) = (String::new(), Vec::new());
        for _ in 0..random.usize(1..5) {
            let (kind, settings) = random.choice(SETTINGS).unwrap();
            text += random.choice(PROSE).unwrap();
            wanted.push((kind, "\n".repeat(text.lines().count() + 1) + settings));
            text += &framed(settings, &mut random);
        }
        let saved = text.replace('\n', random.choice(["\n", "\r\n", "\r"]).unwrap());
        let file = read(&saved);
        let found = file
            .settings
            .iter()
            .map(|it| (it.kind, String::from_utf8(it.bytes.clone()).unwrap()));
        assert_eq!(
            (Vec::from_iter(found), file.unread()),
            (wanted, &[][..]),
            "{text}"
        );
    }
}

#[test]
fn a_secret_that_an_error_repeats_is_masked_wherever_it_was_named() {
    let mut random = Rng::with_seed(sweep::seed());
    for _ in 0..sweep::rounds(160) {
        let secret = String::from_iter((0..random.usize(8..40)).map(|_| random.lowercase()));
        let name = random
            .choice(["DB_PASSWORD", "API_TOKEN", "SMTP_SECRET"])
            .unwrap();
        let stack =
            format!("services:\n  a:\n    image: a:1\n    environment:\n      - {name}={secret}\n");
        let named = match random.bool() {
            true => framed(&stack, &mut random),
            false => format!("starting with {name}={secret}\n"),
        };
        let filler = "and so on ".repeat(random.usize(..30));
        let error =
            format!("FATAL {filler}login with {secret} failed: accept4: too many open files\n");
        let text = if random.bool() {
            named + &error
        } else {
            error + &named
        };

        let judged = judge_text("paste", &read(&text).text.unwrap(), &Policy::default()).unwrap();
        let said = format!("{:?}", judged.explained);
        assert!(
            said.contains("open files") && !said.contains(&secret[..8]),
            "{text}{said}"
        );
    }
}
