//! Docker on one node: the engine, its containers and its load balancers.

pub mod balancer;
pub mod container;
pub mod engine;
pub mod events;
pub mod inventory;
pub mod usage;
pub mod volume;
