//! The defaults of the library are those of the command line.

use super::{Matrix, Run, Scope};
use clap::{Args, Command};
use std::fmt::Debug;

fn assert_default_is_an_empty_command_line<T: Args + Debug + Default>() {
    let without_environment =
        T::augment_args(Command::new("test")).mut_args(|option| option.env(None));
    let parsed = T::from_arg_matches(&without_environment.get_matches_from(["test"])).unwrap();
    assert_eq!(format!("{:#?}", T::default()), format!("{parsed:#?}"));
}

/// Every other type of options with a default is a part of one of these three.
#[test]
fn the_default_options_are_those_of_an_empty_command_line() {
    assert_default_is_an_empty_command_line::<Run>();
    assert_default_is_an_empty_command_line::<Matrix>();
    assert_default_is_an_empty_command_line::<Scope>();
}
