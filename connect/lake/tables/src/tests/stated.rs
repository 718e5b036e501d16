//! Change events whose source states the ids of its columns.

use super::{evolution::configured, keys::apply_record, *};
use crate::{
    changes::Change,
    rows::{Typed, cells},
};
use klamm_connect_columns::{Datum, Primitive, Shape, Slot, json::parse};
use klamm_connect_core::{
    Header,
    evolution::{Backfill, ColumnDescription, TableDescription, header_text, unchanged_header},
};
use serde_json::{Value, json};
use std::collections::VecDeque;

/// The first column is the key.
pub struct Source {
    table: TableDescription,
    clock: i64,
    has_schemas: bool,
}

pub struct Event {
    time_ms: i64,
    key: String,
    value: String,
    shape: Shape,
    headers: Vec<Header>,
}

pub fn new_column(id: u32, name: &str) -> ColumnDescription {
    ColumnDescription { id, name: name.to_owned(), ..ColumnDescription::default() }
}

impl Source {
    pub fn new(names: &[&str]) -> Self {
        let columns = (0..).zip(names).map(|(id, name)| new_column(id, name)).collect();
        Self { table: TableDescription::first("t", columns, 1), clock: 100, has_schemas: true }
    }

    pub fn alter(&mut self, change: impl FnOnce(&mut Vec<ColumnDescription>)) {
        let mut columns = self.table.columns.clone();
        change(&mut columns);
        self.table = self.table.next(columns, 1);
    }

    /// The values give the schema its types, and null stands for a long.
    pub fn event(&mut self, op: &str, values: &[Value]) -> Event {
        self.clock += 1;
        let mut row = json!({});
        let mut slots = Vec::new();

        for (column, value) in self.table.columns.iter().zip(values) {
            let kind =
                Primitive::of(&parse(value.to_string().as_bytes()).unwrap()).unwrap_or(Primitive::Long);
            let default = column.default.as_ref().map(|text| parse(text.as_bytes()).unwrap());
            slots.push(Slot::new(&column.name, Shape::Plain(kind)).with_backfill(true, default));
            row[&column.name] = value.clone();
        }

        let part = if op == "d" { "before" } else { "after" };
        let shape = if self.has_schemas { Shape::Struct(slots.into()) } else { Shape::Any };
        Event {
            time_ms: self.clock,
            key: json!({&self.table.columns[0].name: values[0]}).to_string(),
            value: json!({"op": op, "source": {"ts_ms": self.clock, "lsn": self.clock}, part: row})
                .to_string(),
            shape: Shape::Struct([Slot::new(part, shape)].into()),
            headers: vec![self.table.stamp().header()],
        }
    }
}

impl Event {
    pub async fn apply(&self, writer: &mut Writer, partition: i32) {
        let names = self.headers.iter().map(|header| header.name.as_str());
        let headers = names.map(|name| (name, header_text(&self.headers, name).map(str::as_bytes))).collect();
        let envelope = Envelope {
            partition,
            offset: self.time_ms,
            timestamp_ms: Some(self.time_ms),
            key: None,
            headers,
        };

        let value = Typed { shape: self.shape.clone(), value: parse(self.value.as_bytes()).unwrap() };
        let change = Change::read(Content::Json(self.key.as_bytes()), Content::Typed(&value)).unwrap();
        apply_record(writer, &envelope, &change.with_headers(&envelope)).await.unwrap();
    }
}

/// Returns these columns of each row as a JSON list, sorted. A missing column has nulls.
pub async fn read(writer: &Writer, names: &[&str]) -> Vec<String> {
    let table = &writer.table;
    let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&table.state().schema).unwrap());

    let mut rows = Vec::new();
    for file in &table.state().files {
        let mut input = Input::for_rewrite(&*table.format, file).await.unwrap();
        let batch =
            table.conform(input.next().await.unwrap().unwrap(), &file.partition, &schema, None).unwrap();
        let deleted = table.state().deleted.get(&file.name).cloned().unwrap_or_default();

        for row in (0..batch.num_rows()).filter(|row| !deleted.contains(*row as u64)) {
            let columns = names.iter().map(|name| batch.column_by_name(name));
            let values =
                columns.map(|column| column.map_or(Datum::Null, |column| cells::read(column, row).unwrap()));
            rows.push(Datum::List(values.collect()).to_string());
        }
    }
    rows.sort();
    rows
}

pub fn complaints(writer: &Writer) -> String {
    let remarked = writer.table.evolution.remarks.read();
    let misfits = remarked.damage.misfits.into_keys().map(|(cause, _)| cause);

    remarked
        .notices
        .into_values()
        .map(|notice| notice.problem)
        .chain(misfits)
        .chain([keys::notices(writer)])
        .collect()
}

pub fn lake(format: &str) -> Arc<Config> {
    let settings = Settings::from([("topics", "t"), ("table.format", format), ("table.mode", "changes")]);
    Arc::new(Config::at(&settings, Home::Bucket(Arc::new(Memory::default()))).unwrap())
}

/// Makes a change that a copy can follow without a snapshot.
fn alter_randomly(
    source: &mut Source,
    rows: &mut BTreeMap<usize, Vec<Value>>,
    random: &impl Fn(usize) -> usize,
) {
    let id = source.clock as u32;
    let default = (source.has_schemas && random(2) == 0).then_some(id);
    let name = ["a", "b", "c", "d"][random(4)];

    source.alter(|columns| {
        let at = 1 + random(columns.len() - 1);
        match (random(5), columns.iter().position(|column| column.name == name)) {
            (0, _) => columns[0].name = format!("key{}", random(3)),
            (1 | 2, None) => {
                let initial = if default.is_some() { Backfill::Default } else { Backfill::Null };
                columns.push(ColumnDescription {
                    initial,
                    default: default.map(|one| one.to_string()),
                    ..new_column(id, name)
                });
                rows.values_mut().for_each(|row| row.push(json!(default)));
            }
            (1 | 2, Some(_)) if columns.len() > 2 => {
                columns.remove(at);
                rows.values_mut().for_each(|row| drop(row.remove(at)));
            }
            (_, holder) => {
                let former = std::mem::replace(&mut columns[at].name, name.to_owned());
                if let Some(holder) = holder {
                    columns[holder].name = former;
                }
            }
        }
    });
}

#[tokio::test(start_paused = true)]
async fn renames_and_reused_names_need_no_snapshot_in_any_order_of_the_partitions() {
    let dice = Memory::default();
    let random = |bound: usize| dice.inner().below(bound as u64) as usize;

    for seed in 0..klamm_sweep::scaled(64) as usize {
        let mut source = Source { has_schemas: seed % 4 < 3, ..Source::new(&["id", "a", "b"]) };
        let mut rows = BTreeMap::new();
        let mut partitions = [(); 2].map(|()| VecDeque::new());

        for _ in 0..20 {
            if random(2) == 0 {
                alter_randomly(&mut source, &mut rows, &random);
            }

            let id = random(6);
            let values = (1..source.table.columns.len()).map(|_| json!(random(100)));
            let row: Vec<_> = [json!(id)].into_iter().chain(values).collect();
            let event = match rows.remove(&id) {
                Some(old) if random(3) == 0 => source.event("d", &old),
                _ => source.event("u", rows.entry(id).or_insert(row)),
            };
            partitions[crc32fast::hash(event.key.as_bytes()) as usize % 2].push_back(event);
        }

        let config = lake(["Iceberg", "Delta"][random(2)]);
        let mut writer = changes::open(&config).await;
        while partitions.iter().any(|events| !events.is_empty()) {
            let partition = random(2);
            let count = random(7).min(partitions[partition].len());
            for event in partitions[partition].drain(..count) {
                event.apply(&mut writer, partition as i32).await;
            }
            if count > 0 && random(4) == 0 {
                writer.commit().await.unwrap();
                writer = changes::open(&config).await;
            }
        }
        writer.commit().await.unwrap();

        let names: Vec<_> = source.table.columns.iter().map(|column| column.name.as_str()).collect();
        let wanted: Vec<_> = rows.values().map(|row| json!(row).to_string()).collect();
        assert_eq!(read(&writer, &names).await, wanted, "seed {seed}");
        assert_eq!(complaints(&writer), "", "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_converted_column_gets_the_type_of_its_source() {
    for (old, new) in [(json!("7"), json!(7)), (json!(1), json!(true)), (json!(7), json!("seven"))] {
        let mut writer = changes::open(&lake("Iceberg")).await;
        let mut source = Source::new(&["id", "a"]);
        source.event("c", &[json!(1), old]).apply(&mut writer, 0).await;

        source.alter(|columns| columns[1].revision = 1);
        source.event("r", &[json!(1), new.clone()]).apply(&mut writer, 0).await;
        writer.commit().await.unwrap();

        assert_eq!(read(&writer, &["a"]).await, [format!("[{new}]")]);
        assert_eq!(complaints(&writer), "");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_value_is_kept_or_reported_until_it_arrives() {
    let mut config = configured(&Arc::default(), ("table.column.lowercase", "true"));
    Arc::make_mut(&mut config).upserts = Some(true);
    let mut writer = changes::open(&config).await;
    let mut source = Source::new(&["id", "a"]);
    source.event("c", &[json!(1), json!(5)]).apply(&mut writer, 0).await;

    source.alter(|columns| columns[1].name = "Large".to_owned());
    for id in [1, 2] {
        let mut update = source.event("u", &[json!(id), json!(0)]);
        update.headers.push(unchanged_header(["Large"].into_iter()));
        update.apply(&mut writer, 0).await;
    }
    writer.commit().await.unwrap();
    assert_eq!(read(&writer, &["id", "large"]).await, ["[1,5]", "[2,null]"]);
    assert_eq!(complaints(&writer), "unavailable");

    source.event("r", &[json!(2), json!(6)]).apply(&mut writer, 0).await;
    writer.commit().await.unwrap();
    assert_eq!(complaints(&writer), "");
}
