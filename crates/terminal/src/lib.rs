//! Prints text safely on a terminal, and defines the errors and exit codes that the user sees.
//!
//! [`Terminal`] says what the output can show. Start at [`writer::ReportWriter`], which wraps and colours text and escapes
//! its control characters. A [`Console`] uses it for messages and questions while a command runs. A command ends with an
//! [`exit::ExitCode`] or an [`error::ExpectedError`].

mod console;
pub mod error;
pub mod exit;
mod progress;
pub mod spelling;
pub mod text;
pub mod toml_place;
pub mod writer;

use clap::ValueEnum;
use std::env;
use std::io::{self, IsTerminal};

pub use console::{Console, MessageKind, Stream};
pub use progress::Progress;
pub use text::Printable;

/// When to use colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum When {
    /// On a terminal, unless NO_COLOR is set or TERM is dumb
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

const DEFAULT_WIDTH: u16 = 80;

/// Terminals that follow OSC 8 links, by `TERM_PROGRAM`.
const TERMINALS_WITH_LINKS: [&str; 6] = [
    "iTerm.app",
    "WezTerm",
    "vscode",
    "ghostty",
    "Hyper",
    "Tabby",
];

/// The first `VTE_VERSION` with links, 0.50. VTE is the library behind GNOME Terminal.
const FIRST_VTE_WITH_LINKS: u32 = 5000;
/// The first `KONSOLE_VERSION` with links, 20.12.
const FIRST_KONSOLE_WITH_LINKS: u32 = 201_200;

/// The capabilities of an output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terminal {
    /// The number of columns.
    pub width: u16,
    /// Whether to use colour.
    pub color: bool,
    /// Whether it follows OSC 8 links.
    pub links: bool,
    /// Whether nothing but ASCII may be written.
    pub ascii: bool,
}

impl Terminal {
    /// The capabilities of a file or a pipe.
    pub const PLAIN: Self = Self {
        width: DEFAULT_WIDTH,
        color: false,
        links: false,
        ascii: false,
    };

    /// Detects the capabilities of standard output. `when` is the user's choice of colour.
    pub fn stdout(when: When) -> Self {
        let terminal = io::stdout().is_terminal();
        let size = if terminal { terminal_width() } else { None };
        let variable = |name: &str| env::var(name).unwrap_or_default();
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].map(variable);
        let color = color_wanted(when, terminal, &variable);

        Self {
            width: width(env::var("COLUMNS").ok().as_deref(), size),
            color,
            links: color && terminal && follows_links(&variable),
            ascii: ascii_wanted(locale.each_ref().map(String::as_str)),
        }
    }
}

fn terminal_width() -> Option<u16> {
    let (width, _) = terminal_size::terminal_size()?;
    Some(width.0)
}

/// Whether to use colour. The option comes first, then `NO_COLOR` (no-color.org), then `CLICOLOR_FORCE` and `FORCE_COLOR`, and
/// last the terminal. `variable` reads the environment, and returns an empty string for an unset variable.
pub fn color_wanted(when: When, terminal: bool, variable: &dyn Fn(&str) -> String) -> bool {
    let forced = |name: &str| !matches!(variable(name).as_str(), "" | "0" | "false");
    match when {
        When::Always => true,
        When::Never => false,
        When::Auto if !variable("NO_COLOR").is_empty() => false,
        When::Auto if forced("CLICOLOR_FORCE") || forced("FORCE_COLOR") => true,
        When::Auto => terminal && variable("TERM") != "dumb" && variable("CLICOLOR") != "0",
    }
}

/// How the user would start this program again with the same rights.
pub fn own_command() -> &'static str {
    // sudo sets this variable. It is also set in a shell from `sudo -i`, where another `sudo` is needless but harmless.
    if env::var_os("SUDO_UID").is_some() {
        "sudo swarm-doctor"
    } else {
        "swarm-doctor"
    }
}

/// Whether the terminal is one that follows OSC 8 links. Others may print the escape.
fn follows_links(variable: &dyn Fn(&str) -> String) -> bool {
    let is_windows_terminal = || !variable("WT_SESSION").is_empty();
    TERMINALS_WITH_LINKS.contains(&variable("TERM_PROGRAM").as_str())
        || variable("VTE_VERSION")
            .parse()
            .is_ok_and(|version: u32| version >= FIRST_VTE_WITH_LINKS)
        || variable("KONSOLE_VERSION")
            .parse()
            .is_ok_and(|version: u32| version >= FIRST_KONSOLE_WITH_LINKS)
        || is_windows_terminal()
        || matches!(
            variable("TERM").as_str(),
            "xterm-kitty" | "xterm-ghostty" | "foot" | "alacritty"
        )
}

/// The width of the page: the value of `COLUMNS`, or else the terminal's width, or else 80.
pub fn width(columns: Option<&str>, terminal: Option<u16>) -> u16 {
    let columns = columns.and_then(|columns| columns.trim().parse().ok());
    [columns, terminal]
        .into_iter()
        .flatten()
        .find(|width| *width > 0)
        .unwrap_or(DEFAULT_WIDTH)
}

/// Whether the locale is not UTF-8. `locale` has `LC_ALL`, `LC_CTYPE` and `LANG`, of which the first that is set counts.
pub fn ascii_wanted(locale: [&str; 3]) -> bool {
    let active = locale
        .into_iter()
        .find(|value| !value.is_empty())
        .unwrap_or_default()
        .to_ascii_lowercase();
    !(active.contains("utf-8") || active.contains("utf8"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(when: When, terminal: bool, variables: &[(&str, &str)]) -> bool {
        let variable = |name: &str| {
            let mut found = variables.iter().filter(|(other, _)| *other == name);
            found
                .next()
                .map(|(_, value)| (*value).to_owned())
                .unwrap_or_default()
        };
        color_wanted(when, terminal, &variable)
    }

    #[test]
    fn colour_follows_the_option_then_the_environment_then_the_terminal() {
        let none = [("NO_COLOR", "1")];
        assert!(wanted(When::Always, false, &none));
        assert!(!wanted(When::Never, true, &[("CLICOLOR_FORCE", "1")]));
        assert!(wanted(When::Auto, true, &[]));
        assert!(wanted(When::Auto, true, &[("NO_COLOR", "")]));
        assert!(!wanted(When::Auto, true, &none));
        assert!(!wanted(When::Auto, false, &[]));
        for name in ["CLICOLOR_FORCE", "FORCE_COLOR"] {
            assert!(wanted(When::Auto, false, &[(name, "1")]));
            assert!(!wanted(When::Auto, false, &[(name, "0")]));
            assert!(!wanted(When::Auto, true, &[(name, "1"), ("NO_COLOR", "1")]));
        }
        assert!(!wanted(When::Auto, true, &[("TERM", "dumb")]));
        assert!(wanted(
            When::Auto,
            true,
            &[("TERM", "dumb"), ("FORCE_COLOR", "1")]
        ));
    }

    #[test]
    fn the_width_follows_columns_then_the_terminal() {
        assert_eq!(width(Some("100"), Some(120)), 100);
        assert_eq!(width(Some("wide"), Some(120)), 120);
        assert_eq!(width(Some("0"), Some(120)), 120);
        assert_eq!(width(Some("0"), None), 80);
        assert_eq!(width(None, None), 80);
    }

    #[test]
    fn only_a_utf_8_locale_gets_more_than_ascii() {
        assert!(!ascii_wanted(["", "", "en_GB.UTF-8"]));
        assert!(!ascii_wanted(["", "C.utf8", "C"]));
        assert!(ascii_wanted(["C", "", "en_GB.UTF-8"]));
        assert!(ascii_wanted(["", "", ""]));
    }
}
