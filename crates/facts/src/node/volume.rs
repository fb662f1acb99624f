//! The volumes of a node.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// A named volume of the local driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub name: String,
    /// When the engine created it.
    pub created: Option<Timestamp>,
}
