//! Files as people bring them: each case of `fixtures/inputs`, as it is and in other encodings and line endings.
//!
//! Pastes are also read in another letter case. In the other files it has a meaning, for Docker as well.

use crate::support::isolated::doctor;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use swarm_harness::sweep;
use swarm_support::fixtures;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    /// The file, if the case has one.
    file: Option<String>,
    /// Arguments after the command.
    #[serde(default)]
    more: Vec<String>,
    /// A pattern for the output, in which each run of white space is one space.
    says: String,
    /// A text that the output must not have.
    not: Option<String>,
}

/// The file itself, with a byte order mark and CRLF, and in UTF-16 of both byte orders.
fn variants(original: Vec<u8>) -> [Vec<u8>; 4] {
    let text = swarm_facts::encoding::unix_lines(&swarm_facts::encoding::decode(&original).0);
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = |bytes: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(bytes).collect();
    [
        original,
        windows.clone().into_bytes(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ]
}

fn copy_of(folder: &std::path::Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for entry in fs::read_dir(folder)
        .unwrap()
        .map(Result::unwrap)
        .filter(|entry| entry.path().is_file())
    {
        fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
    }
    copy
}

#[test]
fn each_file_gets_its_answer_in_each_encoding() {
    let inputs = fixtures().join("inputs");
    let commands: BTreeMap<String, Vec<Case>> =
        toml::from_str(&fs::read_to_string(inputs.join("cases.toml")).unwrap()).unwrap();
    let mut wrong = Vec::new();
    for (command, cases) in &commands {
        let is_paste = command == "explain";
        for case in sweep::select(cases) {
            let mut run = |file: Option<&std::path::Path>| {
                let output = doctor()
                    .current_dir(&inputs)
                    .args(command.split(' '))
                    .args(file)
                    .args(&case.more)
                    .output()
                    .unwrap();
                let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
                let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
                if !regex::RegexBuilder::new(&case.says)
                    .case_insensitive(is_paste)
                    .build()
                    .unwrap()
                    .is_match(&text)
                    || case.not.as_ref().is_some_and(|not| text.contains(not))
                {
                    wrong.push(format!(
                        "{:?} should say {:?}: {text}",
                        case.file, case.says
                    ));
                }
            };
            let Some(path) = case.file.as_ref().map(|file| inputs.join(file)) else {
                run(None);
                continue;
            };
            let folder = copy_of(path.parent().unwrap());
            let copy = folder.path().join(path.file_name().unwrap());
            let original = fs::read(&path).unwrap();
            let recased =
                is_paste.then(|| [original.to_ascii_lowercase(), original.to_ascii_uppercase()]);
            for content in variants(original)
                .into_iter()
                .chain(recased.into_iter().flatten())
            {
                fs::write(&copy, content).unwrap();
                run(Some(&copy));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
