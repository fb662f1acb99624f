//! The tests of the lab itself. `cargo xtask live` selects them by the name of their module.

mod live;

#[test]
#[ignore = "a_lab_whose_owner_was_killed_is_swept_up starts it"]
#[expect(clippy::print_stdout, reason = "that test reads this line")]
fn owns_a_lab_until_it_is_killed() {
    let lab = swarm_lab::Lab::builder().nodes(1).up().unwrap();
    println!("up: {}", lab.name());
    std::thread::sleep(std::time::Duration::from_secs(600));
}
