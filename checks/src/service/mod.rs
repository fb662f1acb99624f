//! Why services do not run as configured: no node, no image, no container, a crashing program, a closed port.
//!
//! Each file in this folder is one check. A subfolder holds the parts of the check with the same name, or shared code.

mod change_refused;
mod container_down;
mod container_not_started;
mod container_paused;
mod crash_loop;
mod crashing_container;
mod data_not_kept;
mod database_replicas;
mod dependency_unreachable;
mod error_repeated;
mod health_check_failing;
mod heap_exceeds_limit;
mod image_unavailable;
mod limit_reached;
mod log_driver_failing;
mod not_listening;
mod not_restarted;
mod port_shadows_program;
mod port_unreachable;
mod replicas_missing;
mod request_failed;
mod requests_failing;
mod route_not_loaded;
mod setting_wrong;
mod target_port_closed;
mod task_orphaned;
mod task_outdated;
mod task_rejected;
mod tasks_unseen;
mod traefik_route;
mod unbalanced;
mod unexplained_failure;
mod unschedulable;
mod update_conflict;
mod update_paused;
mod update_stalled;
mod value_lost;
mod volume_left_behind;

// Code that the checks share.
pub mod cause;
mod gaps;
mod tasks;
mod traefik;

pub use cause::lost_packet;

use swarm_model::BuiltIn;

/// The checks of this folder.
pub const CHECKS: &[&BuiltIn] = &[
    &unschedulable::CHECK,
    &image_unavailable::CHECK,
    &task_rejected::CHECK,
    &container_not_started::CHECK,
    &health_check_failing::CHECK,
    &crash_loop::CHECK,
    &crashing_container::CHECK,
    &not_restarted::CHECK,
    &container_paused::CHECK,
    &container_down::CHECK,
    &update_paused::CHECK,
    &change_refused::CHECK,
    &update_stalled::CHECK,
    &database_replicas::CHECK,
    &volume_left_behind::CHECK,
    &data_not_kept::CHECK,
    &port_shadows_program::CHECK,
    &task_orphaned::CHECK,
    &log_driver_failing::CHECK,
    &replicas_missing::CHECK,
    &setting_wrong::CHECK,
    &value_lost::CHECK,
    &not_listening::CHECK,
    &target_port_closed::CHECK,
    &traefik_route::CHECK,
    &tasks_unseen::CHECK,
    &route_not_loaded::CHECK,
    &dependency_unreachable::CHECK,
    &port_unreachable::CHECK,
    &limit_reached::CHECK,
    &error_repeated::CHECK,
    &requests_failing::CHECK,
    &request_failed::CHECK,
    &task_outdated::CHECK,
    &heap_exceeds_limit::CHECK,
    &unbalanced::CHECK,
    &update_conflict::CHECK,
    &unexplained_failure::CHECK,
];

/// The check of the requests that the user asks for.
pub static REQUEST_FAILED: &swarm_model::Meta = &request_failed::CHECK.meta;

/// The check that reports each broken vital of a service which no other one explains.
pub static UNEXPLAINED_FAILURE: &swarm_model::Meta = &unexplained_failure::CHECK.meta;

/// The check whose warning fails a deployment that has caused the move.
pub static VOLUME_LEFT_BEHIND: &swarm_model::Meta = &volume_left_behind::CHECK.meta;
