use super::*;

fn parsed(words: &[&str]) -> Result<Command, String> {
    let words = std::iter::once("swarm-doctor")
        .chain(words.iter().copied())
        .map(Into::into);
    Cli::try_parse_from(ordered(words))
        .map(|cli| cli.command)
        .map_err(|error| error.to_string())
}

fn built(width: usize) -> clap::Command {
    let mut cli = Cli::command().term_width(width);
    cli.build();
    cli
}

#[test]
fn help_fits_a_page_of_80_columns() {
    let mut cli = built(80);
    let names: Vec<String> = cli
        .get_subcommands()
        .map(|command| command.get_name().to_owned())
        .collect();
    let mut pages = vec![cli.render_long_help().to_string()];
    for name in names {
        let command = cli.find_subcommand_mut(&name).unwrap();
        pages.extend([
            command.render_help().to_string(),
            command.render_long_help().to_string(),
        ]);
    }
    for line in pages.iter().flat_map(|page| page.lines()) {
        assert!(line.chars().count() <= 80, "{line}");
    }
}

#[test]
fn the_first_line_of_each_help_text_is_a_fragment_of_60_characters() {
    let cli = built(100);
    let commands: Vec<&clap::Command> = cli
        .get_subcommands()
        .filter(|command| command.get_name() != "help")
        .collect();
    let about = commands
        .iter()
        .filter_map(|command| Some(command.get_about()?.to_string()));
    let options = commands.iter().flat_map(|command| command.get_arguments());
    let help = options.filter_map(|arg| Some(arg.get_help()?.to_string()));
    for text in about.chain(help) {
        assert!(
            text.chars().count() <= 60 && !text.ends_with('.'),
            "{text:?}"
        );
    }
}

#[test]
fn options_are_accepted_before_and_after_the_command() {
    for words in [["--root", "/mnt", "run"], ["run", "--root", "/mnt"]] {
        let Ok(Command::Run(chosen)) = parsed(&words) else {
            panic!("{words:?}")
        };
        assert_eq!(chosen.run.source.root, PathBuf::from("/mnt"));
    }
    assert!(matches!(parsed(&[]), Ok(Command::Run(_))));
    assert!(
        matches!(parsed(&["check", "dns"]), Ok(Command::Run(chosen)) if chosen.checks == ["dns"])
    );
    assert!(
        parsed(&["--root", "/mnt", "list"])
            .unwrap_err()
            .contains("'--root'")
    );
}

#[test]
fn a_preflight_accepts_the_options_of_a_run_and_one_target_at_most() {
    let line = |line: &str| parsed(&line.split(' ').collect::<Vec<_>>());
    for accepted in [
        "preflight",
        "preflight --bundle x --stats",
        "preflight --join m1 --watch 5s --fix=safe --yes --manager m2 --state-dir x",
        "preflight --stack a.yml --stack-name a --token x --show-token --dry-run",
    ] {
        assert!(line(accepted).is_ok(), "{accepted}");
    }
    for refused in [
        "preflight --join m1 --stack a.yml",
        "preflight --join m1 --bundle x",
    ] {
        assert!(line(refused).is_err(), "{refused}");
    }
    let help = built(100)
        .find_subcommand_mut("preflight")
        .unwrap()
        .render_long_help()
        .to_string();
    assert!(
        help.contains("--bundle") && !help.contains("Fix options"),
        "{help}"
    );
}

#[test]
fn the_preflight_of_a_stack_or_a_bundle_never_enters_the_host() {
    let enters = |words: &[&str]| parsed(words).unwrap().is_about_this_host();
    assert!(enters(&["preflight", "--join", "m1"]));
    assert!(
        !enters(&["preflight", "--stack", "a.yml"]) && !enters(&["preflight", "--bundle", "x"])
    );
}
