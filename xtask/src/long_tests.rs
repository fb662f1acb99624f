//! The tests for which a run of under an hour has no room together, with estimates of their time on two cores.

use std::time::Duration;

/// The long live tests, by the start of their names, with the seconds that each takes beside the others.
///
/// They need only what each run installs. `cargo xtask test` prints the real times.
pub(crate) const LIVE: [(&str, u64); 38] = [
    ("all_nodes::the_swarm_itself_examines_every_node", 80),
    ("all_nodes::under_sudo_one_connection", 70),
    ("blind::a_broken_server_never_passes", 240),
    ("container::a_container_sees_its_host", 80),
    ("crash::a_killed_creation_of_the_ingress_network", 360),
    ("daemon_json::a_generated_file_is_refused", 100),
    ("daemon_json::the_installed_dockerd_decides", 150),
    ("defaults::a_listed_site_fails", 50),
    ("defaults::a_preflight_is_not_blocked", 120),
    ("defaults::an_undo_runs_no_job", 80),
    ("defaults::each_log_of_a_large_release", 120),
    ("deployment::only_the_last_deployment_counts", 80),
    ("deployment::waiting_does_not_end_between_two_crashes", 80),
    ("engine_down::a_stopped_and_a_killed_engine", 80),
    // It also assembles NiFi, and its Java slows the tests beside it.
    (
        "faults::the_printed_remedy_connects_a_cluster_of_real_nifi",
        1200,
    ),
    ("force_new_cluster::an_engine_whose_gossip_is_dead", 130),
    ("healthy::managers_of_newer_engines", 160),
    ("lasting::a_disabled_engine_is_started", 60),
    ("lasting::a_second_address_outlasts", 70),
    ("members::a_manager_that_moved_is_demoted_by_another", 360),
    ("merged::three_bundles_give_the_root_cause", 160),
    ("moved::a_manager_that_was_initialised_again", 100),
    ("moved::a_second_manager_with_the_address", 80),
    ("moved::all_nodes_come_up_in_another_subnet", 110),
    ("moved::one_of_two_managers_leaves", 140),
    ("moved::the_only_manager_gets_its_old_address_back", 70),
    ("moved::the_only_manager_moves", 100),
    ("moved::two_managers_swap_their_addresses", 360),
    ("notify::each_change_arrives_once", 120),
    ("pipeline::a_release_is_judged", 200),
    ("request::one_failing_replica_fails_the_request", 80),
    ("request::the_answer_agrees_with_curl", 360),
    ("stack_refusals::a_generated_stack_is_refused", 80),
    ("terminal::a_hopeless_update", 80),
    ("terminal::a_missing_value_is_asked_for", 70),
    ("vantages::an_engine_with_its_own_mounts", 360),
    ("vantages::each_way_names_the_fault", 360),
    ("vantages::the_pipeline_of_the_manual", 390),
];

/// On two cores, so many live tests run at the same time. Stories run one after another.
const LIVE_TESTS_AT_ONCE: u32 = 4;

/// The mesh faults run in a guest just before the stories. Where they take longer than this, so do the stories.
pub(crate) const MESH_FAULTS_TIME: Duration = Duration::from_secs(150);

const STORY_TIME: Duration = Duration::from_secs(180);
const NIFI_STORY_TIME: Duration = Duration::from_secs(360);
const NIFI_ASSEMBLY_TIME: Duration = Duration::from_secs(180);

/// A long live test or a story.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LongTest {
    pub(crate) kind: Kind,
    /// The name of a story, or the start of the name of a live test.
    pub(crate) name: String,
    /// How much longer a run takes with it.
    pub(crate) cost: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Live,
    Story,
}

/// The long live tests, and these stories.
pub(crate) fn all(stories: &[String]) -> Vec<LongTest> {
    let live = LIVE.iter().map(|(name, seconds)| LongTest {
        kind: Kind::Live,
        name: (*name).to_owned(),
        cost: Duration::from_secs(*seconds) / LIVE_TESTS_AT_ONCE,
    });
    let stories = stories.iter().map(|name| LongTest {
        kind: Kind::Story,
        name: name.clone(),
        cost: preparation_time(name) + story_time(name),
    });
    live.chain(stories).collect()
}

pub(crate) fn needs_nifi(story: &str) -> bool {
    story.starts_with("nifi::")
}

/// How long it takes to fetch and assemble what a story needs.
pub(crate) fn preparation_time(story: &str) -> Duration {
    if needs_nifi(story) {
        NIFI_ASSEMBLY_TIME
    } else {
        Duration::ZERO
    }
}

/// How long a story takes in a running guest.
pub(crate) fn story_time(story: &str) -> Duration {
    if needs_nifi(story) {
        NIFI_STORY_TIME
    } else {
        STORY_TIME
    }
}
