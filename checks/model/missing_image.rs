//! The errors with which an engine says that it lacks the image of a task.

use super::last_words::has;

/// Up to 29.6 a task has the error of creating its container. From 29.7 it has the error of the pull, in the words of the image
/// store (moby `daemon/cluster/executor/container/controller.go`). `*` stands for any text.
const ERRORS: &[&str] = &[
    "No such image",
    "pull access denied",
    "manifest unknown",
    "no matching manifest",
    // The containerd image store.
    "failed to resolve reference ",
    "error from registry: ",
    "failed to copy: ",
    "failed to extract layer",
    "unexpected commit digest",
    // The classic image store.
    "Get \"http*/v2/",
    "Head \"http*/v2/",
    "manifest for * not found",
    "error pulling image configuration",
    "error parsing HTTP ",
    "received unexpected HTTP status",
    "failed to register layer",
    "filesystem layer verification failed",
    "/GetImageBlob",
];

/// The classic image store passes on the error codes of a registry without words of its own.
const OF_REGISTRY: [&str; 5] =
    ["unauthorized: ", "denied: ", "toomanyrequests: ", "name unknown", "unknown: artifact"];

/// Whether the error of a task says that the node lacks its image and could not pull it.
pub(crate) fn is_missing_image(error: &str) -> bool {
    ERRORS.iter().any(|pattern| has(error, pattern)) || OF_REGISTRY.iter().any(|code| error.starts_with(code))
}

#[cfg(test)]
mod tests {
    use super::is_missing_image;

    #[test]
    fn knows_the_pull_errors_of_both_image_stores() {
        for error in [
            "No such image: app:1",
            "failed to resolve reference \"r.example.com/app:7\": r.example.com/app:7: not found",
            "Get \"https://r.example.com/v2/\": dial tcp 192.0.2.9:443: connect: connection refused",
            "toomanyrequests: You have reached your pull rate limit",
        ] {
            assert!(is_missing_image(error), "{error}");
        }
    }

    #[test]
    fn other_failures_of_a_start_are_no_missing_image() {
        for error in [
            "failed to initialize logging driver: dial tcp 192.0.2.9:24224: connect: connection refused",
            "network app not found",
            "error while mounting volume 'data': permission denied: unknown",
        ] {
            assert!(!is_missing_image(error), "{error}");
        }
    }
}
