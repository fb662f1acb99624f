//! `cargo xtask generate`: writes the pages that come from the code; `--check` compares them.

use crate::check_page;
use anyhow::{Context, bail};
use std::collections::BTreeMap;
use std::path::PathBuf;
use swarm_doctor::demo;
use swarm_doctor::report::{Format, Human, Page, Terminal};

/// Writes the pages; with `check`, only lists those that differ.
pub(crate) fn generate(check: bool) -> anyhow::Result<()> {
    let mut stale = Vec::new();
    for (path, content) in pages()? {
        let path = xtask::root().join(path);
        if std::fs::read_to_string(&path).is_ok_and(|old| old == content) {
            continue;
        }
        if check {
            stale.push(path.display().to_string());
            continue;
        }
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        std::fs::write(&path, content)?;
        println!("wrote {}", path.display());
    }
    if !stale.is_empty() {
        bail!(
            "these pages differ from the code, run `cargo xtask generate`: {}",
            stale.join(", ")
        );
    }
    Ok(())
}

fn pages() -> anyhow::Result<BTreeMap<PathBuf, String>> {
    let mut pages = BTreeMap::new();
    let mut index = String::from(
        "# Checks\n\nGenerated from the doc comments of the checks by `cargo xtask generate`. Checks of your own: [rules](../rules/README.md).\n\n",
    );
    for check in swarm_checks::built_in() {
        let meta = &check.meta;
        let needs: Vec<_> = meta.needs.iter().map(|need| need.name()).collect();
        let mut page = format!(
            "# {}\n\n*{}: {}*\n\n",
            meta.id,
            meta.severity.as_str(),
            meta.title
        );
        let explain = meta
            .explain
            .lines()
            .map(|line| line.strip_prefix(' ').unwrap_or(line));
        explain
            .for_each(|line| page.push_str(&format!("{}\n", check_page::linked(line, &meta.id))));
        page.push_str(&check_page::example(&meta.id)?);
        page.push_str(&format!("\nReads: {}.\n", needs.join(", ")));
        let broken: Vec<&str> = meta
            .links
            .broken()
            .map(swarm_model::Condition::text)
            .collect();
        if !broken.is_empty() {
            page.push_str(&format!(
                "\n[Conditions](../../dev/design/model.md) that it finds broken: {}.\n",
                broken.join("; ")
            ));
        }
        page.push_str(&check_page::code_links(check));
        index.push_str(&format!("- [{0}]({0}.md): {1}\n", meta.id, meta.title));
        pages.insert(PathBuf::from(format!("docs/checks/{}.md", meta.id)), page);
    }
    pages.insert("docs/checks/README.md".into(), index);
    pages.insert("docs/errors.md".into(), crate::errors_page::page());
    pages.insert("README.md".into(), readme()?);
    pages.insert("docs/report.svg".into(), picture()?);
    pages.insert("docs/help.txt".into(), swarm_doctor::cli::help_pages());
    pages.insert(
        "docs/report.schema.json".into(),
        swarm_doctor::report::SCHEMA.to_owned(),
    );
    pages.insert(
        "docs/facts.schema.json".into(),
        swarm_doctor::rules::facts_schema(),
    );
    pages.insert(
        "docs/timeline.schema.json".into(),
        swarm_doctor::report::timeline_schema(),
    );
    pages.insert(
        "docs/matrix.schema.json".into(),
        swarm_doctor::report::MATRIX_SCHEMA.to_owned(),
    );
    pages.insert(
        "docs/show.schema.json".into(),
        swarm_doctor::report::SHOW_SCHEMA.to_owned(),
    );
    Ok(pages)
}

/// The README, with the summary of the measurements between its markers.
fn readme() -> anyhow::Result<String> {
    let text = std::fs::read_to_string(xtask::root().join("README.md"))?;
    let measurements = std::fs::read_to_string(xtask::root().join("docs/measurements.md"))?;
    with_part(&text, "figures", &figures(&measurements)?)
}

/// The report of `demo` in its colours, as the node itself prints it.
fn picture() -> anyhow::Result<String> {
    let mut report = b"$ sudo swarm-doctor run\n".to_vec();
    let here = Some(swarm_doctor::report::Here { fixable: true });
    let page = Page {
        terminal: Terminal {
            color: true,
            ..Terminal::PLAIN
        },
        here,
        ..Page::PLAIN
    };
    Human { page }.render(&demo::diagnosis().map_err(anyhow::Error::msg)?, &mut report)?;
    Ok(anstyle_svg::Term::new()
        .palette(anstyle_svg::WIN10_CONSOLE)
        .render_svg(&String::from_utf8(report)?))
}

/// A table with the sentence that begins with "Result:" in each section of the measurements that has one.
fn figures(measurements: &str) -> anyhow::Result<String> {
    let mut table = String::from("| measured | result |\n| --- | --- |\n");
    for section in measurements.split("\n## ").skip(1) {
        let (title, body) = section
            .split_once('\n')
            .context("a section of the measurements is empty")?;
        let Some(result) = body
            .split("\n\n")
            .find_map(|paragraph| paragraph.trim().strip_prefix("Result: "))
        else {
            continue;
        };
        let anchor = title.to_lowercase().replace(' ', "-");
        table += &format!(
            "| [{title}](docs/measurements.md#{anchor}) | {} |\n",
            result.replace('\n', " ")
        );
    }
    Ok(table)
}

/// The text with new content between `<!-- name -->` and `<!-- /name -->`.
fn with_part(text: &str, name: &str, content: &str) -> anyhow::Result<String> {
    let (begin, end) = (format!("<!-- {name} -->\n"), format!("<!-- /{name} -->"));
    let (before, rest) = text
        .split_once(&begin)
        .with_context(|| format!("README.md lacks {begin}"))?;
    let (_, after) = rest
        .split_once(&end)
        .with_context(|| format!("README.md lacks {end}"))?;
    Ok(format!("{before}{begin}{content}{end}{after}"))
}
