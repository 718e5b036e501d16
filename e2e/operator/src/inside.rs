//! Client programs in the network of the cluster, where its DNS names resolve and pods can be reached.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// Environment variable with the command that enters the network of the cluster, for tests that run outside of it.
const PREFIX: &str = "KLAMM_E2E_INSIDE";

/// Limit for a client program.
const WITHIN: Duration = Duration::from_secs(120);

/// Returns a command that runs in the network of the cluster. The program is killed when its handle is dropped.
pub fn command(program: &str) -> Command {
    let prefix = std::env::var(PREFIX).unwrap_or_default();
    let mut words = prefix.split_whitespace().chain([program]);
    let mut command = Command::new(words.next().expect("a program was named"));
    command.args(words).kill_on_drop(true).stdin(Stdio::null());
    command
}

/// Runs a program and returns its output. If it fails, the error has what it printed.
pub async fn output(command: &mut Command) -> Result<String> {
    output_with_input(command, "").await
}

/// Runs a program with `input` as its standard input and returns its output.
pub async fn output_with_input(command: &mut Command, input: &str) -> Result<String> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("{command:?} could not be started"))?;
    let mut stdin = child.stdin.take().context("the program has no input")?;
    let feed = async {
        let _ = stdin.write_all(input.as_bytes()).await; // fails if the program ends early; its status has the reason
        drop(stdin);
    };
    let finished = async { tokio::join!(feed, child.wait_with_output()).1 };
    let output = tokio::time::timeout(WITHIN, finished).await;
    let output =
        output.with_context(|| format!("{command:?} did not end within {} s", WITHIN.as_secs()))??;
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if !output.status.success() {
        bail!("{command:?} failed ({}): {}{}", output.status, text(&output.stderr), text(&output.stdout));
    }
    Ok(text(&output.stdout))
}
