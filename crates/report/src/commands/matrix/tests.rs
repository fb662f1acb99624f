use super::*;
use crate::MATRIX_SCHEMA;
use serde_json::Value;
use swarm_diagnosis::matrix::Layer;
use swarm_support::sample;
use swarm_terminal::text::columns;

const NARROW: Terminal = Terminal {
    width: 80,
    color: false,
    ascii: false,
    ..Terminal::PLAIN
};

fn render_sample(terminal: Terminal) -> String {
    let mut out = Vec::new();
    table(&sample::matrix(), terminal, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

fn trimmed_lines(text: &str) -> Vec<&str> {
    text.lines().map(str::trim_end).collect()
}

#[test]
fn the_table_fits_the_terminal_and_gives_each_reason_once() {
    for width in [80, 120] {
        let shown = render_sample(Terminal { width, ..NARROW });

        assert!(
            shown
                .lines()
                .all(|line| columns(line) <= usize::from(width)),
            "{shown}"
        );
        assert!(shown.contains("Paths from node1"), "{shown}");
        assert_eq!(shown.matches("✗ 7946/tcp worker-2, ").count(), 1, "{shown}");
        assert!(
            shown.contains("and 4 more") || shown.contains("4 more:"),
            "{shown}"
        );
        assert_eq!(shown.contains("✗ deaf here"), width == 120, "{shown}");
        assert!(
            shown.ends_with("✓ 30 ok · ✗ 20 broken · ? 20 unknown · - 20 n/a\n"),
            "{shown}"
        );
    }
}

#[test]
fn only_symbols_are_coloured_and_ascii_has_its_own() {
    let painted = render_sample(Terminal {
        color: true,
        ..NARROW
    });
    assert!(
        painted.contains("\u{1b}[32m✓") && painted.contains("\u{1b}[1;31m✗"),
        "{painted}"
    );

    let mut bare = painted;
    for code in ["0", "1", "2", "1;31", "1;33", "32"] {
        bare = bare.replace(&format!("\u{1b}[{code}m"), "");
    }
    assert_eq!(trimmed_lines(&bare), trimmed_lines(&render_sample(NARROW)));

    assert!(
        render_sample(Terminal {
            ascii: true,
            ..NARROW
        })
        .is_ascii()
    );
}

#[test]
fn the_schema_knows_every_layer_and_state() {
    let schema: Value = serde_json::from_str(MATRIX_SCHEMA).unwrap();
    let layers = serde_json::to_value(Layer::ALL.as_slice()).unwrap();
    let states =
        serde_json::to_value([State::Proven, State::Refuted, State::Unknown, State::None]).unwrap();
    let path =
        &schema["properties"]["peers"]["items"]["properties"]["paths"]["items"]["properties"];

    assert_eq!(path["layer"]["enum"], layers);
    assert_eq!(path["state"]["enum"], states);
}
