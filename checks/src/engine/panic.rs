//! Where in dockerd or containerd a Go panic happened.

use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::Line;

/// How many lines after a panic are searched for its stack trace.
const MAX_TRACE_LINES: usize = 40;

/// The lines of the goroutine that panicked, the innermost call first.
pub(super) fn stack_frames<'a>(lines: &'a [Line], panic: &Line) -> Vec<&'a str> {
    let from_panic = lines
        .iter()
        .skip_while(|line| line.number != panic.number || line.file != panic.file);
    let trace = from_panic
        .skip(1)
        .take(MAX_TRACE_LINES)
        .filter(|line| line.program == panic.program);

    // The first goroutine in the trace is the one that panicked.
    trace
        .map(|line| line.message.as_str())
        .skip_while(|line| !is_goroutine_header(line))
        .skip(1)
        .take_while(|line| !is_goroutine_header(line))
        .collect()
}

fn is_goroutine_header(line: &str) -> bool {
    line.starts_with("goroutine ")
}

/// The package in which a panic happened, by the first frame of its goroutine that is not of the Go runtime.
pub(super) fn panicking_package<'a>(lines: &'a [Line], panic: &Line) -> Option<&'a str> {
    stack_frames(lines, panic)
        .into_iter()
        .find_map(package_of_frame)
}

/// Whether a panic is about a damaged database file. Without a stack trace, the message decides.
pub(super) fn is_database_panic(panic: &Line, package: Option<&str>) -> bool {
    match package {
        Some(package) => package.split('/').any(|part| part.ends_with("bolt")),
        None => has_error(ErrorClass::DamagedDatabase, &panic.message),
    }
}

/// The package of a frame such as `github.com/docker/docker/vendor/github.com/docker/swarmkit/agent.(*worker).Init(0xc0)`.
fn package_of_frame(frame: &str) -> Option<&str> {
    let path = frame
        .rsplit_once("/vendor/")
        .map_or(frame, |(_, path)| path);
    if has_error(ErrorClass::RuntimeFrame, frame) {
        return None;
    }

    // The package ends at the first dot after the last slash. Earlier dots, as in `github.com`, are part of its path.
    let name_start = path.rfind('/').map_or(0, |slash| slash + 1);
    let end = name_start + path.get(name_start..)?.find('.')?;
    path.get(..end).filter(|package| !package.is_empty())
}

#[cfg(test)]
mod tests {
    use super::package_of_frame;

    #[test]
    fn reads_the_package_of_a_frame() {
        let of = package_of_frame;
        assert_eq!(
            of(
                "github.com/docker/docker/vendor/github.com/docker/swarmkit/manager/allocator/cnmallocator.(*cnmNetworkAllocator).IsAttachmentAllocated(...)"
            ),
            Some("github.com/docker/swarmkit/manager/allocator/cnmallocator")
        );
        assert_eq!(
            of("github.com/moby/moby/v2/daemon/libnetwork.(*Endpoint).sbLeave(0xc0)"),
            Some("github.com/moby/moby/v2/daemon/libnetwork")
        );
        assert_eq!(
            of("github.com/docker/docker/vendor/github.com/sirupsen/logrus.(*Entry).Panicf(0xc0)"),
            None
        );
        assert_eq!(of("main.main()"), Some("main"));
        assert_eq!(of("panic({0x1, 0x2})"), None);
        assert_eq!(of("runtime.gopanic(0x1)"), None);
        assert_eq!(of("\t/go/src/x.go:1 +0x1"), None);
    }
}
