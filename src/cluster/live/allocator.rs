//! Returns the memory of an ended broker to the operating system.
//!
//! glibc keeps freed memory in the arena of the thread that has allocated it. The threads of a
//! restarted broker get other arenas, so after many restarts every arena holds a broker's caches.
//!
//! Neither the standard library nor rustix has this call.

/// Returns the free pages of all arenas, which takes a few milliseconds.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "it calls the C library")]
pub(crate) fn release_free_memory() {
    // SAFETY: The function takes no pointer, and locks each arena itself.
    unsafe { libc::malloc_trim(0) };
}

/// Other C libraries have no such call.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) fn release_free_memory() {}
