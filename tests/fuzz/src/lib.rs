//! Damaged input for whatever reads input, the same on every run.
//!
//! A target is a test beside the reader, named `fuzz_...`, that calls [`fuzz`]. `cargo xtask fuzz` runs them with
//! libFuzzer instead.

#[cfg(fuzzing)]
#[expect(unsafe_code, reason = "libFuzzer has a C interface")]
mod guided;
mod linear;

#[cfg(fuzzing)]
use guided::inputs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

pub use linear::assert_linear;

/// Sets how long libFuzzer runs each target, in seconds.
pub const SECONDS: &str = "SWARM_DOCTOR_FUZZ_SECONDS";

/// The largest input.
const MOST: usize = 200_000;

/// The most memory that the whole program may ever have.
const MOST_MEMORY: u64 = 3 << 30;

/// Gives `count` damaged forms of the seeds to a reader. Choose a count that takes a second or two.
/// A plain `cargo test` takes only the first of them; see [`swarm_harness::sweep`].
///
/// # Panics
/// If the reader panics or takes too much memory. The input is saved in `target/fuzz`.
pub fn fuzz<S: AsRef<[u8]>>(target: &str, count: usize, seeds: &[S], read: impl Fn(&[u8])) {
    let count = swarm_harness::sweep::rounds(count);
    for (runs, input) in inputs(target, seeds, count).enumerate() {
        let flaw = match catch_unwind(AssertUnwindSafe(|| read(&input))).map(|()| most_memory()) {
            Err(_) => "it panicked".to_owned(),
            Ok(memory) if memory > MOST_MEMORY => format!("it took {} MiB of memory", memory >> 20),
            Ok(_) => continue,
        };
        panic!(
            "{target}: {flaw} after {runs} runs; its input is in {}",
            save(target, &input).display()
        );
    }
}

/// Damaged forms of the seeds.
#[cfg(not(fuzzing))]
fn inputs<S: AsRef<[u8]>>(
    _target: &str,
    seeds: &[S],
    count: usize,
) -> impl Iterator<Item = Vec<u8>> {
    let mut mutator = Mutator::new(0x5eed);
    let mut last = Vec::new();
    seeds.iter().cycle().take(count).map(move |seed| {
        // Damage adds up in half of the runs.
        let from = if last.is_empty() || mutator.below(2) == 0 {
            seed.as_ref()
        } else {
            &last
        };
        last = mutator.grown(from);
        last.clone()
    })
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/fuzz")
}

fn save(target: &str, input: &[u8]) -> PathBuf {
    let path = folder().join(target);
    drop(std::fs::create_dir_all(folder()).and_then(|()| std::fs::write(&path, input)));
    path
}

/// The most memory that this program has had so far, in bytes.
fn most_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kibibytes = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kibibytes.unwrap_or(0) << 10
}

/// Syntax of the formats that are read, which damage at random would hardly hit.
const PIECES: &[&str] = &[
    "\"",
    "\\",
    "=",
    " ",
    "  ",
    ":",
    "[",
    "]",
    "{",
    "}",
    "<",
    ">",
    "#012",
    "\u{1b}[3",
    "é",
    "\0",
    "\n",
    "\\x",
    "\\u12",
    "time=\"",
    "level=",
    "\u{feff}",
    "docker",
    "kernel: IPVS:",
    "99999999999",
    "-- ",
    "***",
    "@",
    "last message repeated 3 times",
    "message repeated 2 times: [ ",
    "\"MESSAGE\":",
    "TOKEN=",
    "://",
    "'",
    "null",
    "-1",
    "1e999",
    "&a ",
    "*a",
    "<<: ",
    "$",
    "${",
    "\t",
    "\r\n",
];

/// Changes text and bytes, the same way on every run.
#[derive(Clone, Debug)]
pub struct Mutator(u64);

impl Mutator {
    /// The seed must not be 0.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// A number below the limit (xorshift64*).
    pub fn below(&mut self, limit: usize) -> usize {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        (self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 33) as usize % limit
    }

    /// The text with a few places cut, doubled, overwritten or filled with syntax.
    pub fn mutated(&mut self, text: &str) -> String {
        String::from_utf8_lossy(&self.damaged(text.as_bytes())).into_owned()
    }

    /// Damaged bytes, of which a piece is sometimes there very often: whatever grows with the square of its input shows it.
    #[cfg(not(fuzzing))]
    fn grown(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = self.damaged(bytes);
        if self.below(100) == 0 {
            let at = self.below(bytes.len() + 1);
            let end = bytes.len().min(at + 1 + self.below(20));
            let piece = bytes[at..end].to_vec();
            let times = MOST / 4 / piece.len().max(1);
            drop(bytes.splice(at..at, piece.repeat(times)));
        }
        bytes.truncate(MOST);
        bytes
    }

    /// The bytes with a few places cut, doubled, overwritten or filled with syntax.
    pub fn damaged(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        for _ in 0..=self.below(4) {
            let at = self.below(bytes.len() + 1);
            match self.below(5) {
                0 => bytes.truncate(at),
                1 => drop(bytes.splice(at..at, PIECES[self.below(PIECES.len())].bytes())),
                2 => drop(bytes.drain(at..bytes.len().min(at + 1 + self.below(8)))),
                3 => {
                    if let Some(byte) = bytes.get_mut(at) {
                        *byte = self.0 as u8;
                    }
                }
                _ => {
                    let end = bytes.len().min(at + self.below(20));
                    let piece = bytes[at..end].to_vec();
                    drop(bytes.splice(at..at, piece));
                }
            }
        }
        bytes
    }
}
