//! `klamm logs`: the logs of the processes of `klamm up`, also after they have ended.

use super::{record::Record, status::workers_of_connectors};
use crate::{
    local::{DataFolder, Folder},
    output,
};
use anyhow::{Context, bail, ensure};
use clap::Args;
use klamm_types::BrokerId;
use std::{
    collections::{BTreeMap, VecDeque},
    fs::{self, File},
    io::{self, BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
    time::Duration,
};

const INTERVAL: Duration = Duration::from_millis(200);

/// The first line of a log has the time of its start within these bytes.
const HEAD_BYTES: u64 = 256;

#[derive(Args)]
pub struct Arguments {
    /// A process or a connector, as `klamm status` names them [default: all processes]
    name: Option<String>,
    /// Go on to print new lines, also after a restart
    #[arg(long, short)]
    follow: bool,
    /// Number of earlier lines of each process
    #[arg(long, short = 'n', value_name = "COUNT", default_value_t = 100)]
    tail: usize,
    #[command(flatten)]
    data: DataFolder,
}

/// The lines that the command prints.
#[derive(Default)]
struct Selection<'a> {
    process: Option<String>,
    connector: Option<&'a str>,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let folder = choose_cluster(&arguments.data.path)?;
    let selection = select(&folder, arguments.name.as_deref()).await?;

    let mut readers = BTreeMap::<String, Reader>::new();
    let mut lines_max = arguments.tail;
    loop {
        let all = logs(&Folder::read(&folder.path)?.context("the cluster was deleted")?)?;
        let width = all.keys().map(String::len).max().unwrap_or_default();

        for (name, file) in
            all.iter().filter(|(name, _)| selection.process.as_ref().is_none_or(|one| one == *name))
        {
            let keeps = |line: &str| selection.connector.is_none_or(|connector| mentions(line, connector));
            let lines = readers.entry(name.clone()).or_default().read(file, lines_max, keeps);
            for line in lines.with_context(|| file.display().to_string())? {
                match selection.process {
                    Some(_) => output::line(line)?,
                    None => output::line(format_args!("{name:width$} | {line}"))?,
                }
            }
        }

        if !arguments.follow {
            return Ok(());
        }
        lines_max = usize::MAX;
        output::check_open()?;
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Takes the cluster that runs, or else the only one.
fn choose_cluster(data: &Path) -> anyhow::Result<Folder> {
    let mut folders = Folder::all_in(data)?;
    if folders.iter().any(Folder::is_up) {
        folders.retain(Folder::is_up);
    }

    ensure!(
        folders.len() < 2,
        "{} has several clusters; each has its logs in its subdirectory",
        data.display()
    );
    folders.pop().with_context(|| {
        format!("no cluster has its data in {}; --data names another directory", data.display())
    })
}

async fn select<'a>(folder: &Folder, name: Option<&'a str>) -> anyhow::Result<Selection<'a>> {
    let Some(name) = name else { return Ok(Selection::default()) };
    let logs = logs(folder)?;
    if let Some(process) =
        [name.to_owned(), format!("broker-{name}")].into_iter().find(|one| logs.contains_key(one))
    {
        return Ok(Selection { process: Some(process), connector: None });
    }

    if let Some(record) = Record::read(&folder.path)?
        && let Some(worker) = workers_of_connectors(folder, &record).await?.remove(name)
    {
        ensure!(logs.contains_key(&worker), "the worker of {name} has no log here");
        return Ok(Selection { process: Some(worker), connector: Some(name) });
    }
    bail!(
        "there is no log {name}; name a connector, or one of {}",
        Vec::from_iter(logs.into_keys()).join(", ")
    )
}

/// Returns the files by the names of their processes.
fn logs(folder: &Folder) -> anyhow::Result<BTreeMap<String, PathBuf>> {
    let mut logs = BTreeMap::new();
    for id in folder.state.brokers.keys() {
        logs.insert(format!("broker-{id}"), folder.home(BrokerId(*id)).join("broker.log"));
    }

    for entry in fs::read_dir(&folder.path)? {
        let file = entry?.path();
        if let Some(name) = file.file_name().and_then(|name| name.to_str()?.strip_suffix(".log")) {
            logs.insert(name.to_owned(), file.clone());
        }
    }
    Ok(logs)
}

/// The workers write the name alone, or with the number of a task, as in `orders-0`.
fn mentions(line: &str, connector: &str) -> bool {
    let is_part_of_name = |letter: char| letter.is_alphanumeric() || "-_".contains(letter);
    line.match_indices(connector).any(|(at, _)| {
        let after = &line[at + connector.len()..];
        let task =
            after.strip_prefix('-').filter(|rest| rest.starts_with(|letter: char| letter.is_ascii_digit()));
        let after =
            task.map_or(after, |task| task.trim_start_matches(|letter: char| letter.is_ascii_digit()));

        !line[..at].ends_with(is_part_of_name) && !after.starts_with(is_part_of_name)
    })
}

#[derive(Default)]
struct Reader {
    /// The end of the last complete line.
    position: u64,
    /// A restart empties the file, which can be as long as before by the next look.
    head: Vec<u8>,
}

impl Reader {
    /// Returns the last `lines_max` of the new lines.
    fn read(
        &mut self,
        path: &Path,
        lines_max: usize,
        keeps: impl Fn(&str) -> bool,
    ) -> io::Result<VecDeque<String>> {
        let mut lines = VecDeque::new();
        let mut file = match File::open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(lines),
            file => BufReader::new(file?),
        };

        let mut head = Vec::new();
        file.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
        if !head.starts_with(&self.head) {
            self.position = 0;
        }
        self.head = head;
        file.seek(SeekFrom::Start(self.position))?;

        let mut line = Vec::new();
        while file.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            self.position += line.len() as u64;
            let text = String::from_utf8_lossy(line.trim_ascii_end());
            if keeps(&text) {
                lines.push_back(text.into_owned());
            }
            if lines.len() > lines_max {
                lines.pop_front();
            }
            line.clear();
        }
        Ok(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_belongs_to_the_connector_that_it_names() {
        for line in ["connector=orders task=0", "Creating task orders-12 (Worker)", "[orders|task-0]"] {
            assert!(mentions(line, "orders"), "{line}");
        }
        for line in ["connector=orders-copy", "task old-orders-0", "orders2"] {
            assert!(!mentions(line, "orders"), "{line}");
        }
    }

    #[test]
    fn a_reader_gets_each_complete_line_once_and_follows_a_restart() {
        let file = std::env::temp_dir().join(format!("klamm-logs-{}", std::process::id()));
        let mut reader = Reader::default();
        let mut check = |content: &str, expected: &[&str]| {
            fs::write(&file, content).unwrap();
            assert_eq!(reader.read(&file, 2, |_| true).unwrap(), expected);
        };

        check("a\nb\nc\nd", &["b", "c"]);
        check("a\nb\nc\nde\n", &["de"]);
        check("restarted\nagain\n", &["restarted", "again"]);
        fs::remove_file(&file).unwrap();
    }
}
