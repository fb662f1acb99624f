//! Short tests that share one lab, because starting it takes longer than they do. Each leaves the node healthy.

mod blind;
mod mounts;
mod releases;
mod ssh;

use crate::doctor::install;
use crate::needs_a_lab;
use swarm_lab::Lab;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn releases_are_kept_and_rights_are_not_exceeded() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    releases::routes_and_the_input_of_programs_are_kept(node);
    releases::receipts_block_no_fix_and_are_undone(node);
    releases::waiting_notifications_are_sent(node);
    mounts::a_fix_is_refused_where_a_mount_hides_the_files_of_the_engine(node);
    blind::what_cannot_be_read_is_unknown(node);
    lab.start_ssh().unwrap();
    ssh::sudo_is_used_only_where_it_needs_no_password(node);
    ssh::a_saved_copy_runs_only_if_it_is_intact_and_protected(node);
}
