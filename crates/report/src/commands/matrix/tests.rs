use super::*;
use crate::MATRIX_SCHEMA;
use serde_json::Value;
use swarm_diagnosis::matrix::Layer;
use swarm_support::sample;
use swarm_terminal::text::columns;

fn shown(matrix: &Matrix, width: u16, color: bool, ascii: bool) -> String {
    let mut out = Vec::new();
    table(
        matrix,
        Terminal {
            width,
            color,
            ascii,
            ..Terminal::PLAIN
        },
        &mut out,
    )
    .unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn it_fits_the_page_and_says_each_reason_once() {
    for width in [80, 120] {
        let shown = shown(&sample::matrix(), width, false, false);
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
    let painted = shown(&sample::matrix(), 80, true, false);
    assert!(
        painted.contains("\u{1b}[32m✓") && painted.contains("\u{1b}[1;31m✗"),
        "{painted}"
    );
    let mut bare = painted;
    for code in [
        "\u{1b}[0m",
        "\u{1b}[1m",
        "\u{1b}[2m",
        "\u{1b}[1;31m",
        "\u{1b}[1;33m",
        "\u{1b}[32m",
    ] {
        bare = bare.replace(code, "");
    }
    let trimmed = |text: &str| {
        text.lines()
            .map(str::trim_end)
            .collect::<Vec<_>>()
            .join("\n")
    };
    assert_eq!(
        trimmed(&bare),
        trimmed(&shown(&sample::matrix(), 80, false, false))
    );
    assert!(shown(&sample::matrix(), 80, false, true).is_ascii());
}

#[test]
fn the_schema_knows_every_layer_and_state() {
    let schema: Value = serde_json::from_str(MATRIX_SCHEMA).unwrap();
    let layers = serde_json::to_value(Layer::ALL.as_slice()).unwrap();
    let states =
        serde_json::to_value([State::Proven, State::Refuted, State::Unknown, State::None]).unwrap();
    let path =
        &schema["properties"]["peers"]["items"]["properties"]["paths"]["items"]["properties"];
    assert_eq!(
        (&path["layer"]["enum"], &path["state"]["enum"]),
        (&layers, &states)
    );
}
