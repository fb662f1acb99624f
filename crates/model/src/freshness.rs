//! How long a log line counts as evidence of a current problem.
//!
//! That depends on how soon the line would come again if the fault lasted, so a check picks the window by the kind of its line.

use swarm_facts::SignedDuration;

/// A line that comes every few seconds while its fault lasts.
pub const CONTINUOUS: SignedDuration = SignedDuration::from_mins(1);
/// A line that comes with each retry, at least once a minute.
pub const RETRIED: SignedDuration = SignedDuration::from_mins(2);
/// A line of a periodic task, or one that the kernel limits to a few each minute.
pub const PERIODIC: SignedDuration = SignedDuration::from_mins(5);
/// A line that comes whenever something is tried. A finding that has only older lines belongs to the past.
pub const RECENT: SignedDuration = SignedDuration::from_mins(10);
/// A line about an event whose effect outlasts it, such as a refused command or a killed process.
pub const EVENT: SignedDuration = SignedDuration::from_hours(1);
/// A line about damage that someone should still learn of the next morning.
pub const DAMAGE: SignedDuration = SignedDuration::from_hours(24);
