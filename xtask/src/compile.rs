//! Runs the long builds that users wait for: within the available memory, and with progress in any log.

mod memory;

use std::io::{BufReader, Read};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Context, Result, ensure};

use crate::profile::Profile;

const INTERVAL: Duration = Duration::from_secs(10);

/// Runs a `cargo build` of the programs that `title` names.
pub fn run(title: &str, profile: Profile, cargo: &mut Command) -> Result<()> {
    eprintln!("building {title} ({} build)", profile.folder());
    limit_jobs(profile, cargo);

    // Only cargo's progress bar has the number of steps. It has no line ends, so Docker and logs would not show it.
    cargo.env("CARGO_TERM_PROGRESS_WHEN", "always").env("CARGO_TERM_PROGRESS_WIDTH", "120");
    cargo.env("CARGO_TERM_COLOR", "never").stdin(Stdio::null()).stderr(Stdio::piped());
    let mut child = cargo.spawn().with_context(|| format!("{cargo:?} could not be started"))?;

    let output = child.stderr.take().expect("it is a pipe");
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || send_lines(output, &sender));

    let began = Instant::now();
    let mut reported = began;
    let mut state = "preparing".to_owned();
    loop {
        match lines.recv_timeout(INTERVAL.saturating_sub(reported.elapsed())) {
            Ok(line) => match parse(&line) {
                Line::Progress(new) => state = new,
                Line::Routine => {}
                Line::Message => eprintln!("{}", line.trim_end()),
            },
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }

        if reported.elapsed() >= INTERVAL {
            eprintln!("building {title}, {} s: {state}", began.elapsed().as_secs());
            reported = Instant::now();
        }
    }

    let status = child.wait()?;
    ensure!(status.success(), "the build of {title} has failed: {status}");
    Ok(())
}

fn limit_jobs(profile: Profile, cargo: &mut Command) {
    let Some(available) = memory::available_mib() else { return };
    let jobs = memory::jobs(available, profile);
    let cores = thread::available_parallelism().map_or(1, |cores| cores.get() as u64);

    if jobs < cores && env::var_os("CARGO_BUILD_JOBS").is_none() {
        eprintln!("using {jobs} of {cores} cores, because only {available} MiB of memory are available");
        cargo.env("CARGO_BUILD_JOBS", jobs.to_string());
    }
}

/// A progress bar ends with a carriage return.
fn send_lines(output: impl Read, lines: &Sender<String>) -> Result<()> {
    let mut line = Vec::new();

    for byte in BufReader::new(output).bytes() {
        match byte? {
            b'\r' | b'\n' => {
                lines.send(String::from_utf8_lossy(&line).replace("\x1b[K", ""))?;
                line.clear();
            }
            byte => line.push(byte),
        }
    }
    Ok(())
}

#[derive(Debug, PartialEq)]
enum Line {
    Progress(String),
    Routine,
    Message,
}

fn parse(line: &str) -> Line {
    let line = line.trim();
    let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));

    match (verb, rest.split_once("] ")) {
        ("Building", Some((_bar, steps))) => {
            Line::Progress(format!("step {}", steps.replacen('/', " of ", 1)))
        }
        ("Downloading" | "Downloaded" | "Fetch", _) => Line::Progress("downloading crates".to_owned()),
        ("Compiling" | "", _) => Line::Routine,
        _ => Line::Message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_becomes_progress_and_an_error_stays() {
        let output = "   Compiling a v1.0.0\n    Building [=>  ] 3/40: a, b(build)   \rerror: no linker\n";
        let (sender, lines) = mpsc::channel();
        send_lines(output.as_bytes(), &sender).unwrap();

        let lines: Vec<Line> = lines.try_iter().map(|line| parse(&line)).collect();
        assert_eq!(
            lines,
            [Line::Routine, Line::Progress("step 3 of 40: a, b(build)".to_owned()), Line::Message]
        );
    }
}
