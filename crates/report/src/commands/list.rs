//! The list of checks.

use comfy_table::{ColumnConstraint, ContentArrangement, Table, Width, presets};
use serde::Serialize;
use std::io::{self, Write};
use swarm_facts::FactGroup;
use swarm_model::Meta;

/// A check as programs see it.
#[derive(Serialize)]
struct CheckEntry<'a> {
    id: &'a str,
    title: &'a str,
    severity: &'static str,
    needs: &'a [FactGroup],
    caused_by: Vec<&'a str>,
}

/// Writes the list of checks for programs.
pub fn json(
    checks: &mut dyn Iterator<Item = &'static Meta>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let listed: Vec<CheckEntry<'_>> = checks
        .map(|meta| CheckEntry {
            id: &meta.id,
            title: &meta.title,
            severity: meta.severity.as_str(),
            needs: &meta.needs,
            caused_by: swarm_checks::possible_causes(meta),
        })
        .collect();
    crate::machine::json::write_pretty(&listed, out)
}

/// Writes each category with its number of checks, and one of them as an example.
pub fn categories(
    checks: &mut dyn Iterator<Item = &'static Meta>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let mut categories = std::collections::BTreeMap::new();
    for meta in checks {
        let category = meta.id.split('/').next().unwrap_or_default();
        let (count, _example) = categories.entry(category).or_insert((0, &meta.id));
        *count += 1;
    }

    writeln!(out, "CATEGORY  CHECKS  FOR EXAMPLE")?;
    for (name, (count, example)) in categories {
        writeln!(out, "{name:<9} {count:>6}  {example}")?;
    }
    writeln!(
        out,
        "\n`list CATEGORY` shows its checks, and `list -v` shows all."
    )
}

/// Writes the list of checks as a table; `verbose` adds the facts that each check reads.
pub fn list(
    checks: &mut dyn Iterator<Item = &'static Meta>,
    verbose: bool,
    width: u16,
    out: &mut dyn Write,
) -> io::Result<()> {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(width.clamp(60, 160));
    let titles: &[&str] = if verbose {
        &["CHECK", "SEVERITY", "FINDS", "READS"]
    } else {
        &["CHECK", "SEVERITY", "FINDS"]
    };
    table.set_header(titles.iter().copied());

    for meta in checks {
        let mut cells = vec![
            meta.id.to_string(),
            meta.severity.as_str().to_owned(),
            meta.title.to_string(),
        ];
        if verbose {
            let needs: Vec<_> = meta.needs.iter().map(|need| need.name()).collect();
            cells.push(needs.join(", "));
        }
        table.add_row(cells);
    }

    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    // Users copy the IDs, so those are never wrapped. The facts that a check reads matter least.
    let constraints = [
        ColumnConstraint::ContentWidth,
        ColumnConstraint::ContentWidth,
        ColumnConstraint::LowerBoundary(Width::Fixed(24)),
        ColumnConstraint::UpperBoundary(Width::Percentage(33)),
    ];
    for (column, constraint) in table.column_iter_mut().zip(constraints) {
        column.set_constraint(constraint);
    }

    for line in table.lines() {
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::CHECKS;
    use swarm_terminal::text::columns;

    fn listed(verbose: bool) -> String {
        let mut out = Vec::new();
        list(
            &mut CHECKS.iter().map(|check| &check.meta),
            verbose,
            80,
            &mut out,
        )
        .unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn every_check_is_on_a_line_with_its_whole_id() {
        for verbose in [false, true] {
            let shown = listed(verbose);
            for check in CHECKS {
                assert!(
                    shown
                        .lines()
                        .any(|line| line.starts_with(check.meta.id.as_ref())),
                    "{shown}"
                );
            }
            assert!(shown.lines().all(|line| columns(line) <= 80), "{shown}");
            assert_eq!(shown.contains("READS"), verbose, "{shown}");
        }
    }

    #[test]
    fn programs_get_needs_and_causes() {
        let mut out = Vec::new();
        json(&mut CHECKS.iter().map(|check| &check.meta), &mut out).unwrap();
        let listed: serde_json::Value = serde_json::from_slice(&out).unwrap();
        assert_eq!(listed[0]["id"], "swarm/stale-advertise-addr");
        assert_eq!(listed[0]["severity"], "error");
        assert_eq!(listed[0]["needs"][1], "interfaces");
        assert_eq!(listed[0]["caused_by"][0], "swarm/not-a-member");
    }
}
