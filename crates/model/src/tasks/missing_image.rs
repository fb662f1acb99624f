//! The errors with which an engine says that it lacks the image of a task.

use swarm_catalogue::{ErrorClass, has_error};

/// Whether the error of a task says that the node lacks its image and could not pull it.
pub fn is_missing_image(error: &str) -> bool {
    !error.is_empty() && has_error(ErrorClass::MissingImage, error)
}
