//! The licences of all that the static binary contains: crates, Rust's standard library and the C library.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use swarm_package::Architecture;

/// How the names of files with a licence or a notice begin.
const NAMES: [&str; 5] = ["COPYING", "COPYRIGHT", "LICENCE", "LICENSE", "NOTICE"];

/// Each file with its name.
pub(super) fn notices(architecture: Architecture) -> Result<Vec<(&'static str, Vec<u8>)>> {
    let rust = Path::new(output("rustc", "--print sysroot")?.trim()).join("share/doc/rust");
    let files: [(_, PathBuf); 4] = [
        (
            "Apache-2.0.txt",
            "/usr/share/common-licenses/Apache-2.0".into(),
        ),
        ("LGPL-2.1.txt", "/usr/share/common-licenses/LGPL-2.1".into()),
        ("glibc.txt", "/usr/share/doc/libc6/copyright".into()),
        ("rust.html", rust.join("COPYRIGHT-library.html")),
    ];
    let mut notices = vec![("crates.txt", of_crates(architecture)?.into_bytes())];
    for (name, path) in files {
        notices.push((
            name,
            std::fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?,
        ));
    }
    Ok(notices)
}

/// A list of the crates, and then each text once, below the crates that have it.
fn of_crates(architecture: Architecture) -> Result<String> {
    let target = format!("{}-unknown-linux-gnu", architecture.name);
    let tree = output(
        "cargo",
        &format!(
            "tree --locked -p swarm-doctor -e normal,no-proc-macro --prefix none --target {target}"
        ),
    )?;
    let linked: BTreeSet<&str> = tree.lines().collect();
    let metadata: Value = serde_json::from_str(&output(
        "cargo",
        &format!("metadata --locked --format-version 1 --filter-platform {target}"),
    )?)?;

    let (mut page, mut texts) = (String::new(), BTreeMap::<String, BTreeSet<String>>::new());
    for package in metadata["packages"]
        .as_array()
        .context("cargo lists no packages")?
    {
        let field = |key: &str| package[key].as_str().unwrap_or_default();
        // The line of one of our own crates also has its path.
        let name = format!("{} v{}", field("name"), field("version"));
        if !linked.contains(name.as_str()) {
            continue;
        }
        page += &format!("{name}: {}, {}\n", field("license"), field("repository"));
        // Some crates name their licence, but ship no file with its copyright holders.
        for author in package["authors"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
        {
            page += &format!("    by {author}\n");
        }
        let folder = Path::new(field("manifest_path"))
            .parent()
            .context("a crate has no folder")?;
        for file in walkdir::WalkDir::new(folder) {
            let file = file?;
            let upper = file.file_name().to_string_lossy().to_ascii_uppercase();
            if file.file_type().is_file() && NAMES.iter().any(|start| upper.starts_with(start)) {
                let text = String::from_utf8_lossy(&std::fs::read(file.path())?).into_owned();
                texts.entry(text).or_default().insert(name.clone());
            }
        }
    }
    ensure!(!texts.is_empty(), "no licence of a crate was found");
    for (text, crates) in texts {
        page += &format!("\n==== {}\n\n{text}", Vec::from_iter(crates).join(", "));
    }
    Ok(page)
}

fn output(program: &str, arguments: &str) -> Result<String> {
    let output = Command::new(program)
        .args(arguments.split(' '))
        .current_dir(xtask::root())
        .output()?;
    ensure!(
        output.status.success(),
        "{program} {arguments}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}
