//! Expected panics. A failed assertion of the engine ends only one history of a simulated cluster:
//! the caller catches and reports it, so the panic hook that restores the terminal has to ignore
//! it.

use std::any::Any;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

thread_local! {
    static DEPTH: Cell<u32> = const { Cell::new(0) };
}

/// Whether a panic of this thread is caught here.
pub fn is_expected() -> bool {
    DEPTH.get() > 0
}

/// Installs a panic hook that prints nothing for expected panics, because the caller that catches
/// them reports them.
pub fn silence_expected() {
    static SILENCED: Once = Once::new();
    SILENCED.call_once(|| {
        let earlier = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if !is_expected() {
                earlier(info);
            }
        }));
    });
}

/// Runs a closure and catches its panic, which counts as expected.
///
/// # Errors
/// The panic's payload.
pub fn catch_expected<T>(action: impl FnOnce() -> T) -> Result<T, Box<dyn Any + Send>> {
    DEPTH.set(DEPTH.get() + 1);
    let outcome = catch_unwind(AssertUnwindSafe(action));
    DEPTH.set(DEPTH.get() - 1);
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_expected_only_inside_catch_expected() {
        assert_eq!(catch_expected(is_expected).ok(), Some(true));
        assert!(catch_expected(|| panic!("an assertion")).is_err());
        assert!(!is_expected());
    }
}
