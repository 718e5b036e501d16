//! Keeps people from judging Klamm's speed by a build that is not optimised.

use crate::output;

/// Prints nothing in a release build.
pub fn note_if_missing() {
    if env!("KLAMM_BASE_PROFILE") == "release" {
        return;
    }

    let remedy = match std::env::var_os("KLAMM_IN_IMAGE") {
        Some(_) => "KLAMM_BUILD=release in the file .env beside compose.yaml",
        None => "`cargo xtask up --release` or `cargo install --locked --path cli`",
    };

    output::progress(format_args!(
        "this build is not optimised, and so is slow; {remedy} gives the release build"
    ));
}
