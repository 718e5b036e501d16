//! Follows the manual: writes the configuration of `docs/guides/configure.md`, runs the commands below it, and compares their output.

use super::run_in_shell;
use crate::clients::Run;
use crate::clients::transcript::mismatch;
use anyhow::{Context, Result, bail, ensure};
use klamm_launcher::{Process, Signal, unused_port};
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const PAGE: &str = "docs/guides/configure.md";

/// Limit for the start of the broker.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the checks. `klamm-broker` must be among the tools.
pub fn run(run: &mut Run) {
    let began = Instant::now();
    let outcome = follow_page(run);
    run.summary.note(&format!("the commands of {PAGE} work"), began, outcome);
}

fn follow_page(run: &Run) -> Result<()> {
    let folder = run.folder.join("documented-broker");
    fs::create_dir_all(&folder)?;
    let text = fs::read_to_string(crate::shell::root().join(PAGE))?;
    let page = Page::parse(&relocate(&text, &folder)?)?;
    fs::write(folder.join("broker.properties"), &page.properties)?;
    let mut broker = None;
    for command in &page.commands {
        match command.line.strip_suffix('&') {
            Some(line) => broker = Some(Background::start(run, &folder, line.trim())?),
            None => command.run_until_it_works(run, &folder, broker.as_mut())?,
        }
    }
    broker.context("the page starts no broker")?.stop()
}

/// The first configuration and the first commands of the page.
struct Page {
    properties: String,
    commands: Vec<DocumentedCommand>,
}

struct DocumentedCommand {
    line: String,
    output: Vec<String>,
}

impl Page {
    fn parse(text: &str) -> Result<Page> {
        let block = |kind: &str| {
            let (_, rest) = text.split_once(&format!("\n```{kind}\n"))?;
            rest.split_once("\n```\n").map(|(block, _)| format!("{block}\n"))
        };
        let properties = block("properties").context("the page has no properties")?;
        let mut commands: Vec<DocumentedCommand> = vec![];
        for line in block("console").context("the page has no commands")?.lines() {
            match (line.strip_prefix("$ "), commands.last_mut()) {
                (Some(line), _) => commands.push(DocumentedCommand { line: line.to_owned(), output: vec![] }),
                (None, Some(command)) => command.output.push(replace_ids(line)),
                (None, None) => bail!("{line}: there is no command above"),
            }
        }
        Ok(Page { properties, commands })
    }
}

impl DocumentedCommand {
    /// Repeats the command while the broker starts: a user types slower than this test.
    fn run_until_it_works(
        &self,
        run: &Run,
        folder: &Path,
        mut broker: Option<&mut Background>,
    ) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let outcome = self.run_once(run, folder);
            let Some(broker) = broker.as_mut().filter(|_| outcome.is_err()) else { return outcome };
            if Instant::now() > deadline || broker.process.ended()?.is_some() {
                return outcome.with_context(|| format!("the log is {}", broker.log));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn run_once(&self, run: &Run, folder: &Path) -> Result<()> {
        let text = run_in_shell(run, folder, &self.line)?;
        let missing = mismatch(&text, &self.output, &[]);
        ensure!(missing.is_none(), "$ {}\n{text}{}", self.line, missing.unwrap_or_default());
        Ok(())
    }
}

/// The broker that the page starts with `&`.
struct Background {
    process: Process,
    log: String,
}

impl Background {
    fn start(run: &Run, folder: &Path, line: &str) -> Result<Background> {
        let log = folder.join("broker.log");
        let file = File::create(&log)?;
        let path = format!("{}:{}", run.folder.join("bin").display(), std::env::var("PATH")?);
        // with exec, signals reach the broker and not the shell
        let mut command = Command::new("bash");
        command.args(["-c", &format!("exec {line}")]).current_dir(folder).env("PATH", path);
        command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        Ok(Background { process: Process::spawn(&mut command)?, log: log.display().to_string() })
    }

    fn stop(mut self) -> Result<()> {
        let status = self.process.stop(Signal::TERM)?;
        ensure!(status.success(), "the broker ended with {status}; the log is {}", self.log);
        Ok(())
    }
}

/// Replaces the data folder of the page, and ports that are in use.
fn relocate(text: &str, folder: &Path) -> Result<String> {
    let properties = Page::parse(text)?.properties;
    let data = properties.lines().find_map(|line| line.strip_prefix("log.dirs=")).context("no log.dirs")?;
    let mut text = text.replace(data, &folder.join("data").display().to_string());
    for port in ports(&properties) {
        if TcpListener::bind(("127.0.0.1", port)).is_err() {
            text = text.replace(&format!(":{port}"), &format!(":{}", unused_port()?));
        }
    }
    Ok(text)
}

/// The ports of a configuration, each once.
fn ports(properties: &str) -> Vec<u16> {
    let after_colon = properties.split(':').skip(1);
    let digits = after_colon.map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default());
    let mut ports: Vec<u16> = digits.filter_map(|digits| digits.parse().ok()).collect();
    ports.sort_unstable();
    ports.dedup();
    ports
}

/// Replaces cluster ids, which are random, with `...`.
fn replace_ids(line: &str) -> String {
    let is_id = |word: &&str| word.len() == 22 && !word.contains(['/', '.', ':']);
    let ids: Vec<&str> = line.split([' ', ',']).filter(is_id).collect();
    ids.iter().fold(line.to_owned(), |line, id| line.replace(id, "..."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_is_parsed() {
        let text = fs::read_to_string(crate::shell::root().join(PAGE)).unwrap();
        let page = Page::parse(&text).unwrap();
        assert_eq!(ports(&page.properties), [9090, 9092, 9644]);
        let programs: Vec<&str> =
            page.commands.iter().filter_map(|command| command.line.split(' ').next()).collect();
        assert_eq!(programs, ["klamm-broker", "klamm-broker", "curl", "echo"]);
        assert!(page.commands[1].line.ends_with('&'));
        assert_eq!(page.commands[0].output, ["formatted /tmp/klamm-data for cluster ..., node 1"]);
        assert_eq!(page.commands[3].output, ["hello"]);
    }

    #[test]
    fn folder_and_used_ports_are_replaced() {
        let text = fs::read_to_string(crate::shell::root().join(PAGE)).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let text = relocate(&text.replace(":9644", &format!(":{port}")), Path::new("/somewhere")).unwrap();
        assert!(!text.contains(&format!(":{port}")) && !text.contains("/tmp/klamm-data"), "{text}");
        assert!(text.contains("log.dirs=/somewhere/data"));
    }
}
