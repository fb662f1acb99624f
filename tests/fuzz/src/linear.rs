//! Tells work that grows with the length of its input from work that grows with the square.

const PIECES: usize = 32;
const PIECE_BYTES: usize = 1 << 10;

/// Reads the same amount of a repeated text in pieces and as a whole, and compares the CPU time of this thread. Neither the speed
/// of the host nor its other programs count.
///
/// # Panics
/// If the whole costs several times as much as the pieces.
pub fn assert_linear(shape: &str, read: impl Fn(&str)) {
    let cost = |bytes: usize, times: usize| {
        let text = shape.repeat(bytes / shape.len());
        let before = cpu_seconds();
        (0..times).for_each(|_| read(&text));
        cpu_seconds() - before
    };
    // The first call also builds the tables that are made once.
    let warm_cost = |bytes, times| cost(bytes, times).min(cost(bytes, times));
    let ratio = warm_cost(PIECES * PIECE_BYTES, 1) / warm_cost(PIECE_BYTES, PIECES);
    // It is near 1 for linear work, and near the number of pieces for quadratic work.
    assert!(
        ratio < 8.0,
        "{shape:?} costs {ratio:.1} times as much in one piece"
    );
}

#[expect(unsafe_code, reason = "the standard library has no clock for CPU time")]
fn cpu_seconds() -> f64 {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: the pointer is to a timespec that outlives the call.
    let result = unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    assert_eq!(result, 0, "cannot read the CPU time");
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
