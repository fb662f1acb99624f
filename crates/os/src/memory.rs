//! Gives freed memory back to the system.

/// glibc keeps what a program has freed, so a server would stay as large as its largest examination in each thread.
pub fn release_freed() {
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "no crate wraps this function of glibc")]
    // SAFETY: it takes no pointer, and locks each arena.
    unsafe {
        libc::malloc_trim(0);
    }
}
