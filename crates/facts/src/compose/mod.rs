//! A stack before it is deployed.

pub mod dotenv;
pub mod plan;
pub mod stack;
