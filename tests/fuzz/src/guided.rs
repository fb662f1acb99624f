//! Inputs from libFuzzer, which keeps those that reach new code. `cargo xtask fuzz` instruments the code and links the library.

use super::{MOST, SECONDS, folder};
use std::ffi::{CString, c_char, c_int};
use std::sync::OnceLock;
use std::sync::mpsc::{self, SyncSender};
use std::{fs, thread};

/// How many seconds a reader may take for one input.
const TIMEOUT: u32 = 20;

/// Each input is followed by `None`, which is received when the target is done with the input.
static INPUTS: OnceLock<SyncSender<Option<Vec<u8>>>> = OnceLock::new();

unsafe extern "C" {
    fn LLVMFuzzerRunDriver(
        argc: *mut c_int,
        argv: *mut *mut *mut c_char,
        test: extern "C" fn(*const u8, usize) -> c_int,
    ) -> c_int;
}

extern "C" fn hand_over(data: *const u8, size: usize) -> c_int {
    // SAFETY: libFuzzer passes an allocation of this size, also for an empty input.
    let input = unsafe { std::slice::from_raw_parts(data, size) }.to_vec();
    let sent = INPUTS
        .get()
        .map(|inputs| inputs.send(Some(input)).and_then(|()| inputs.send(None)));
    while !matches!(sent, Some(Ok(()))) {
        // The target has failed, and the test ends the process.
        thread::park();
    }
    0
}

/// The inputs of one target. libFuzzer ends the process when the time is over; its corpus stays in `target/fuzz`.
pub(super) fn inputs<S: AsRef<[u8]>>(
    target: &str,
    seeds: &[S],
    _count: usize,
) -> impl Iterator<Item = Vec<u8>> {
    let seconds: u64 = std::env::var(SECONDS)
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(1);
    let corpus = folder().join("corpus").join(target);
    let write = |(at, seed): (usize, &S)| fs::write(corpus.join(format!("seed-{at}")), seed);
    let written =
        fs::create_dir_all(&corpus).and_then(|()| seeds.iter().enumerate().try_for_each(write));
    assert!(
        written.is_ok(),
        "cannot write {}: {written:?}",
        corpus.display()
    );
    let (sender, receiver) = mpsc::sync_channel(0);
    assert!(INPUTS.set(sender).is_ok(), "a process runs one target");
    let words = [
        target.to_owned(),
        format!("-max_total_time={}", seconds.max(1)),
        format!("-max_len={MOST}"),
        format!("-timeout={TIMEOUT}"),
        format!("-artifact_prefix={}-", folder().join(target).display()),
        "-verbosity=0".to_owned(),
        "-print_funcs=0".to_owned(),
        "-print_final_stats=1".to_owned(),
        corpus.display().to_string(),
    ];
    thread::spawn(move || {
        let mut words: Vec<_> = words
            .into_iter()
            .flat_map(CString::new)
            .map(CString::into_raw)
            .collect();
        let (mut count, mut first) = (words.len() as c_int, words.as_mut_ptr());
        // SAFETY: there are so many strings, and they outlive the call.
        unsafe { LLVMFuzzerRunDriver(&raw mut count, &raw mut first, hand_over) }
    });
    receiver.into_iter().flatten()
}
