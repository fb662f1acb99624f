use super::*;
use std::fs;

/// The tests in the top files of a folder, read from the source so that the product need not be built.
fn tests_in(folder: &str) -> Vec<String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(xtask::root().join(folder)).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let module = path.file_stem().unwrap().display();
        for test in fs::read_to_string(&path).unwrap().split("#[test]").skip(1) {
            let (_, function) = test.split_once("fn ").unwrap();
            names.push(format!("{module}::{}", function.split('(').next().unwrap()));
        }
    }
    names.sort();
    names
}

fn stories() -> Vec<String> {
    let stories = tests_in("tests/troubles");
    assert!(stories.iter().any(|story| long_tests::needs_nifi(story)));
    stories
}

fn turns() -> Vec<Turn> {
    let (stories, mut random) = (stories(), fastrand::Rng::with_seed(1));
    let turn = |_| Turn::of_commit(Commit(random.u64(..1 << 28)), &stories);
    (0..6000).map(turn).collect()
}

#[test]
fn each_long_test_and_story_runs_on_at_least_one_commit_in_a_hundred() {
    let turns = turns();
    for test in long_tests::all(&stories()) {
        let count = turns.iter().filter(|it| it.chosen.contains(&test)).count();
        if test.name.ends_with("a_cluster_of_real_nifi") {
            assert_eq!(count, 0, "it is too long for a turn");
            continue;
        }
        assert!(count >= turns.len() / 100, "{test:?} has {count} turns");
    }
}

#[test]
fn each_turn_has_a_story_and_stays_within_the_budgets() {
    for turn in turns() {
        let live_tests = turn.chosen.iter().filter(|test| test.kind == Kind::Live);
        assert!(cost(live_tests) <= LIVE_BUDGET, "{}", turn.plan());
        assert!(cost(&turn.chosen) <= BUDGET, "{}", turn.plan());
        assert!(!turn.stories().is_empty(), "{}", turn.plan());
    }
}

#[test]
fn each_long_live_test_is_exactly_one_test() {
    let tests = tests_in("tests/live");
    for (start, _) in long_tests::LIVE {
        let count = tests.iter().filter(|name| name.starts_with(start)).count();
        assert_eq!(count, 1, "{start}");
    }
}

#[test]
fn the_guards_against_harm_run_on_every_commit() {
    let guards = [
        "harm::no_unattended_fix_opens_a_port_to_a_stranger",
        "members::a_forced_new_cluster_keeps_its_services_and_the_managers_rejoin_by_themselves",
        "secrets::repeated::repeated_secrets_are_not_shown_and_remedies_keep_them",
    ];
    for turn in turns() {
        for guard in guards {
            assert!(turn.includes_live_test(guard), "{guard}");
        }
    }
}

#[test]
fn a_long_live_test_runs_only_on_its_turn_or_with_all() {
    let name = "request::the_answer_agrees_with_curl_and_names_the_service";
    for turn in turns() {
        let is_planned = turn.plan().contains("request::the_answer");
        assert_eq!(turn.includes_live_test(name), is_planned);
    }

    let all = Turn::with_every_test(&stories());
    assert!(all.includes_live_test(name));
    assert_eq!(all.stories(), stories());
}

#[test]
fn the_printed_id_repeats_the_turn() {
    let commit = Commit::parse("00ab12f5be1e6c9e9197db7060e5346bc18b6c77").unwrap();
    let turn = Turn::of_commit(commit, &stories());
    assert!(turn.plan().contains("SWARM_DOCTOR_TURN=00ab12f\n"));

    let repeated = Turn::of_commit(Commit::parse("00ab12f").unwrap(), &stories());
    assert_eq!(repeated, turn);
}

#[test]
fn only_the_id_of_a_commit_selects_a_turn() {
    for id in ["", "abc", "main", "+123456", "1234567-dirty", "ééééééé"] {
        assert!(Commit::parse(id).is_err(), "{id}");
    }
}

#[test]
fn a_shallow_clone_has_the_commit_of_its_origin_and_a_plain_folder_has_none() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(head_of(folder.path()), None);

    if xtask::command("git").arg("--version").output().is_err() {
        return swarm_harness::skip("no git");
    }
    let script = r#"git init -q origin
        for message in first second; do
            git -C origin -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m $message
        done
        git clone -q --depth 1 "file://$PWD/origin" clone"#;
    let mut shell = xtask::command("sh");
    shell.env_clear().env("PATH", env::var_os("PATH").unwrap());
    xtask::run(shell.args(["-ec", script]).current_dir(folder.path())).unwrap();

    let head = head_of(&folder.path().join("clone")).unwrap();
    assert!(Commit::parse(&head).is_ok());
    assert_eq!(Some(head), head_of(&folder.path().join("origin")));
}

#[test]
fn the_summary_does_not_take_a_chosen_test_for_one_that_ran() {
    let test = |kind, name: &str| LongTest {
        kind,
        name: name.to_owned(),
        cost: Duration::ZERO,
    };
    let turn = Turn {
        commit: Some(Commit(0xabc)),
        chosen: vec![test(Kind::Live, "moved::two"), test(Kind::Story, "vip::a")],
        left_out: vec![test(Kind::Story, "nifi::b")],
    };
    assert_eq!(
        turn.summary(&[(Kind::Live, "moved::two_managers".to_owned())]),
        "== long tests: 2 of 3, with SWARM_DOCTOR_TURN=0000abc
   ran: live test moved::two
   chosen, not run: story vip::a
   left to other commits: story nifi::b
"
    );
}
