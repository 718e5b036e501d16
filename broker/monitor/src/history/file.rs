//! Keeps the timeline in a file beside `meta.properties`. Kafka and older versions ignore unknown files there.
//!
//! New events are appended without fsync, which would compete with the metadata log during a failover. They survive a
//! crash of the process; after a power loss the last ones exist only as copies. The file is replaced at the start,
//! after an error and at its size limit. One operation runs at a time, so a hanging disk holds one thread.

use super::{NODE_STARTED, NODE_STOPPED};
use crate::{Host, history::History};
use klamm_broker_controller::metadata_directory;
use klamm_evidence::history::{
    event::{Event, Level},
    journal::{BYTES_MAX, Cursor, parse_lines},
};
use klamm_storage::{Sync, read_file, replace_file};
use klamm_units::counted;
use klamm_world::Disk;
use std::{
    io::{self, IoSlice},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

const NAME: &str = "klamm-timeline";
const FILE_BYTES_MAX: u64 = 2 * BYTES_MAX as u64;

/// Collects the events of a burst into one write.
const WRITE_PAUSE: Duration = Duration::from_millis(20);
const RETRY_PAUSE: Duration = Duration::from_secs(10);

struct TimelineFile {
    history: Arc<History>,
    disk: Arc<dyn Disk>,
    path: PathBuf,
    node: i32,
    /// A file that could not be read must not be replaced.
    is_loaded: bool,
    /// The end of its events, and its length. `None` if its last line may be incomplete.
    end: Option<(Cursor, u64)>,
}

pub async fn run(broker: Arc<dyn Host>) {
    let history = broker.history();
    let mut file = TimelineFile {
        history: Arc::clone(history),
        disk: Arc::clone(&broker.world().disk),
        path: metadata_directory(broker.settings()).join(NAME),
        node: broker.id().0,
        is_loaded: false,
        end: None,
    };

    loop {
        let result;
        (result, file) = broker.world().blocking(move || (file.save(), file)).await;

        let result = result.map_err(|error| format!("{}: {error}", file.path.display()));
        let before = history.saved.send_replace(result.clone());
        if let Err(error) = result {
            if before.is_ok() {
                tracing::warn!(
                    target: "klamm_server::history::file",
                    %error, "the timeline cannot be saved; it is retried"
                );
            }
            broker.world().sleep(RETRY_PAUSE).await;
        } else {
            broker.world().sleep(WRITE_PAUSE).await;
            history.journal_changed.notified().await;
        }
    }
}

impl TimelineFile {
    /// Returns the end of the saved events. Blocks.
    fn save(&mut self) -> io::Result<Cursor> {
        if !self.is_loaded {
            self.load()?;
        }

        let appendable = self.end.take().filter(|(_, length)| *length < FILE_BYTES_MAX);
        let (from, length) = appendable.unwrap_or_default();
        let (lines, end) = {
            let journal = self.history.journal.lock();
            (journal.lines(from), journal.end())
        };

        if appendable.is_none() {
            replace_file(&*self.disk, &self.path, lines.as_bytes(), Sync::Now).inspect_err(|_| {
                // On a full disk the partial copy would take the space of the metadata log.
                let _ = self.disk.remove_file(&self.path.with_extension("tmp"));
            })?;
        } else if !lines.is_empty() {
            self.disk.open(&self.path)?.write_at(&[IoSlice::new(lines.as_bytes())], length)?;
        }

        self.end = Some((end, length + lines.len() as u64));
        Ok(end)
    }

    fn load(&mut self) -> io::Result<()> {
        let bytes = read_file(&*self.disk, &self.path)?.unwrap_or_default();

        let mut damaged = 0;
        let mut last_start_or_stop = None;
        for event in parse_lines(&bytes) {
            let Some(event) = event else {
                damaged += 1;
                continue;
            };

            self.history.journal.lock().insert(&event);
            if event.id.node == self.node && [NODE_STARTED, NODE_STOPPED].contains(&event.kind.as_str()) {
                last_start_or_stop = last_start_or_stop.max(Some((event.id, event.kind)));
            }
        }

        if damaged > 0 {
            let text = format!(
                "Node {} skipped {} in its timeline file",
                self.node,
                counted(damaged, "damaged line")
            );
            self.history.record(Event::new("gap", Level::Warning, text));
        }
        if last_start_or_stop.is_some_and(|(_, kind)| kind == NODE_STARTED) {
            let text =
                format!("The previous run of node {} recorded no shutdown, as after a crash", self.node);
            self.history.record(Event::new("node-interrupted", Level::Warning, text));
        }

        self.is_loaded = true;
        Ok(())
    }
}
