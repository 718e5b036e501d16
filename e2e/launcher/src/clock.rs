//! The clocks of a broker, whose offset libfaketime reads from the file `clock` in its folder.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

/// With these variables, the monotonic clock and the times of files stay right.
pub const WALL_ONLY: [&str; 2] = ["FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1"];

pub fn library() -> String {
    format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH)
}

/// The variables, as `NAME=value`, that give a dynamically linked binary the clock in `folder`. `more` follow.
pub fn variables(folder: &Path, more: &[&str]) -> Vec<String> {
    let own = [
        format!("LD_PRELOAD={}", library()),
        format!("FAKETIME_TIMESTAMP_FILE={}", folder.join("clock").display()),
        "FAKETIME_CACHE_DURATION=1".into(),
    ];
    own.into_iter().chain(more.iter().map(ToString::to_string)).collect()
}

/// Takes effect within two seconds.
pub fn set_offset(folder: &Path, offset: &str) -> Result<()> {
    ensure!(Path::new(&library()).exists(), "libfaketime is missing: run `apt-get install libfaketime`");

    let unfinished = folder.join("clock.new");
    fs::write(&unfinished, offset)?;

    Ok(fs::rename(unfinished, folder.join("clock"))?)
}
