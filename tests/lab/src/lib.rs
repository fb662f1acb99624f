//! Swarms of real Docker engines on one host, for tests that inject faults.
//!
//! Every node is a set of network, mount, UTS, IPC and pid namespaces with its own `dockerd`, `rsyslogd`
//! and root file system. A bridge in a separate network namespace connects the nodes, without a default route: no packet
//! leaves the lab, the host's network does not change, and several labs run at the same time with the same addresses.
//! With [`Builder::systemd`] the nodes are servers that boot systemd. On a kernel without IPVS, a [`Guest`] can hold the labs.
//!
//! ```no_run
//! # fn main() -> anyhow::Result<()> {
//! let why = swarm_lab::missing();
//! if !why.is_empty() {
//!     swarm_harness::skip(&why.join(", "));
//!     return Ok(());
//! }
//! let lab = swarm_lab::Lab::builder().managers(1).workers(2).up()?;
//! lab.node("node1").docker(&["service", "create", "--no-resolve-image", "lab/busybox:1", "sleep", "1000"])?;
//! # Ok(())
//! # }
//! ```
#![expect(
    clippy::disallowed_methods,
    reason = "a lab is made of programs: ip, unshare, nsenter, dockerd"
)]

mod builder;
mod cache;
mod cgroup;
mod conda;
mod debian;
mod dockerd;
mod doctor;
mod engine;
mod exec;
mod guest;
mod image;
mod image_registry;
mod lab;
mod namespaces;
mod nifi;
mod node;
mod process;
mod program;
mod qemu;
mod registry;
mod requirements;
mod root;
mod second_start;
mod server;
mod ssh;
mod static_archive;
mod stranger;
mod sudo;
mod swarm;
mod switch;
mod time_limit;

pub use builder::Builder;
pub use conda::from_conda;
pub use engine::{Engine, SUITES};
pub use exec::Exec;
pub use guest::{
    CpuMeter, GUEST_APT_PACKAGES, Guest, Images, Starved, in_guest, missing_for_guest,
};
pub use image::{IMAGE, fetch_packages};
pub use image_registry::REGISTRY;
pub use lab::Lab;
pub use nifi::fetch_nifi;
pub use node::{Node, Role};
pub use qemu::Qemu;
pub use registry::{names, sweep};
pub use requirements::{APT_PACKAGES, balances, encrypts, missing, missing_for_servers};
pub use second_start::FAILED_STARTS;
pub use stranger::{Opening, Stranger};
pub use swarm_harness::Output;
pub use time_limit::slowed;
