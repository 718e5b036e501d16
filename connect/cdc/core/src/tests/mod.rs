//! The real task, on a simulated database and offset store.

mod fixtures;
mod many_tables;
mod records;
mod server;
mod simulation;
mod stored_resync;
mod task;

use crate::{
    Config, Database,
    task::{CaptureTask, Services},
};
use klamm_connect_api::{
    MemoryBudget, Notes, Position, Remarks, Result, SourceOffsets, SourceTask, async_trait,
};
use klamm_connect_core::{Record, Settings, java};
use parking_lot::Mutex;
use server::Server;
use std::{collections::HashMap, sync::Arc};

#[derive(Default)]
struct Store(Mutex<HashMap<Position, Position>>, Mutex<Traffic>);

#[derive(Clone, Copy, Default)]
struct Traffic {
    writes: usize,
    bytes: usize,
}

#[async_trait]
impl SourceOffsets for Store {
    async fn get(&self, partition: &Position) -> Result<Option<Position>> {
        Ok(self.0.lock().get(partition).cloned())
    }

    async fn put(&self, partition: Arc<Position>, offset: Position) -> Result<()> {
        assert!(offset.values().all(|value| !value.is_object() && !value.is_array()));
        let mut traffic = self.1.lock();
        traffic.writes += 1;
        traffic.bytes += serde_json::json!([*partition, offset]).to_string().len();

        self.0.lock().insert((*partition).clone(), offset);
        Ok(())
    }
}

#[derive(Default)]
struct Pipeline {
    server: Server,
    offsets: Arc<Store>,
    notes: Arc<Store>,
    remarks: Remarks,
}

impl Pipeline {
    async fn start(&self, lines: &str) -> Result<CaptureTask> {
        let services = Services {
            connector: "shop".into(),
            offsets: self.offsets.clone(),
            notes: Notes::new(self.notes.clone()),
            remarks: self.remarks.clone(),
            memory: MemoryBudget::default().fetches.join(),
        };
        CaptureTask::start(Arc::new(self.server.clone()), config(lines), services).await
    }

    async fn poll(&self, task: &mut CaptureTask, times: usize) -> Vec<Record> {
        let mut records = Vec::new();
        for _ in 0..times {
            records.extend(task.poll().await.unwrap().into_iter().map(|one| one.record));
            if let Some((partition, offset)) = task.take_offset() {
                self.offsets.put(partition.clone(), offset.clone()).await.unwrap();
                task.stored(&partition, &offset);
            }
        }
        records
    }
}

fn settings(lines: &str) -> Settings {
    let lines = format!("database.server.name=db incremental.snapshot.chunk.size=3 {lines}");
    let pairs = lines.split_whitespace().map(|line| line.split_once('=').unwrap());
    Settings(pairs.map(|(name, value)| (name.into(), value.into())).collect())
}

fn config(lines: &str) -> Arc<Config> {
    Arc::new(Config::of(&settings(lines), Server::default().profile()).unwrap())
}

#[test]
fn only_an_edit_of_what_is_hidden_changes_the_rules() {
    let rules = |edit: &str| {
        let masked = "transforms=mask,route transforms.mask.type=MaskField$Value transforms.mask.fields=ssn \
                      transforms.mask.predicate=p predicates.p.pattern=users transforms.route.type=RegexRouter";
        config(&format!("{masked} {edit}")).hiding_rules()
    };

    assert_eq!(rules("transforms.route.regex=a"), rules(""));
    for edit in
        ["transforms.mask.fields=ssn,pin", "transforms.mask.negate=true", "predicates.p.pattern=staff"]
    {
        assert_ne!(rules(edit), rules(""), "{edit}");
    }
}

fn text_at(record: &Record, path: &str) -> String {
    let value = path.split('.').try_fold(&record.value.value, |value, name| value.field(name));
    value.map_or("-".into(), |value| java::text(value).to_string())
}
