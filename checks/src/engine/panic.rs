//! Where in dockerd or containerd a Go panic happened.

use swarm_catalogue::{Kind, shows};
use swarm_facts::log::Line;

/// The most lines after a panic in which its goroutine is looked for.
const MAX_TRACE_LINES: usize = 40;

/// The lines of the goroutine that panicked, the innermost call first.
pub(super) fn frames<'a>(lines: &'a [Line], panic: &Line) -> Vec<&'a str> {
    let from = lines
        .iter()
        .skip_while(|line| line.number != panic.number || line.file != panic.file);
    let after = from
        .skip(1)
        .take(MAX_TRACE_LINES)
        .filter(|line| line.program == panic.program);
    let is_frame = |line: &&str| !line.starts_with("goroutine ");
    after
        .map(|line| line.message.as_str())
        .skip_while(is_frame)
        .skip(1)
        .take_while(is_frame)
        .collect()
}

/// The package in which a panic happened, by the first frame of its goroutine that is not of the Go runtime.
pub(super) fn package<'a>(lines: &'a [Line], panic: &Line) -> Option<&'a str> {
    frames(lines, panic).into_iter().find_map(package_of_frame)
}

/// Whether a panic is about a damaged database file. Its words count where the log has no goroutine.
pub(super) fn is_of_database(panic: &Line, package: Option<&str>) -> bool {
    match package {
        Some(package) => package.split('/').any(|part| part.ends_with("bolt")),
        None => shows(Kind::DamagedDatabase, &panic.message),
    }
}

/// The package of a frame such as `github.com/docker/docker/vendor/github.com/docker/swarmkit/agent.(*worker).Init(0xc0)`.
fn package_of_frame(frame: &str) -> Option<&str> {
    let path = frame
        .rsplit_once("/vendor/")
        .map_or(frame, |(_, path)| path);
    if shows(Kind::RuntimeFrame, frame) {
        return None;
    }
    let folder = path.rfind('/').map_or(0, |slash| slash + 1);
    let end = folder + path.get(folder..)?.find('.')?;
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
