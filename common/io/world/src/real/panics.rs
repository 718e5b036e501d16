//! The reaction of a program to a panic (docs/internals/builds.md).
//!
//! All programs are built to unwind, because the Connect worker needs that. tokio would then catch the panic of a task,
//! and the program would go on without it: alive and healthy to its probes, but no longer flushing, for example.

use std::panic;

/// Names the [`test_point`] that panics.
const VARIABLE: &str = "KLAMM_TEST_PANIC";

/// Lets each panic end the process, before any destructor can write a half-changed state.
pub fn abort() {
    abort_unless(|| false);
}

/// Like [`abort`], but a panic unwinds if `is_caught` returns true on the panicking thread.
pub fn abort_unless(is_caught: fn() -> bool) {
    let print = panic::take_hook();

    panic::set_hook(Box::new(move |panic| {
        print(panic);

        if !is_caught() {
            std::process::abort();
        }
    }));
}

/// Panics if the variable `KLAMM_TEST_PANIC` has this name. Release builds have these points too, because the reaction
/// to a panic depends on the build.
#[track_caller]
pub fn test_point(name: &str) {
    let is_named = std::env::var_os(VARIABLE).is_some_and(|value| value == name);

    assert!(!is_named, "{VARIABLE} names {name}");
}
