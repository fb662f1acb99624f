//! A stack before it is deployed.

pub mod dotenv;
pub mod stack;
