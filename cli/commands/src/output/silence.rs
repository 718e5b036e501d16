//! A command that waits at a terminal says so.

use std::{
    io::IsTerminal,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

const SILENCE_MAX: Duration = Duration::from_secs(2);

static HAS_SHOWN: AtomicBool = AtomicBool::new(false);

pub(super) fn note_shown() {
    HAS_SHOWN.store(true, Ordering::Relaxed);
}

/// Prints the hint if the terminal has got nothing else in time. It has a thread, because some commands block.
pub fn break_silence(hint: &'static str) {
    if std::io::stderr().is_terminal() {
        std::thread::spawn(move || {
            std::thread::sleep(SILENCE_MAX);
            if !HAS_SHOWN.load(Ordering::Relaxed) {
                super::progress(format_args!("klamm: {hint}"));
            }
        });
    }
}
