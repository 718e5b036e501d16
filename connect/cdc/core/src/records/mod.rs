//! Turns events and snapshot rows into Debezium's records. It does no I/O and reads no clock.

mod columns;
mod layout;
mod names;
mod numbers;
mod transactions;

pub use columns::{ColumnRules, is_column_rule, public_name};
pub use layout::table_topic;
pub use names::is_topic_character;
pub use numbers::Numbers;
pub use transactions::transaction_block;

use crate::{
    Change, Config, Event, Operation, Row, Table, TableName, settings,
    snapshot::SnapshotRows,
    source_block::{self, field, versioned},
};
use klamm_connect_api::{Error, Position, Result, SourceRecord};
use klamm_connect_core::{
    Data, Header, Kind, Record, Schema, SchemaRef, Struct, Value, carried::Carried, numbered::Numbered,
};
use layout::Layout;
use std::{collections::HashMap, sync::Arc};
use transactions::Transactions;

pub struct RecordWriter {
    pub transactions: Transactions,
    pub numbers: Numbers,
    /// The processing time of the next records.
    pub now_ns: i64,
    config: Arc<Config>,
    partition: Arc<Position>,
    layouts: HashMap<TableName, Arc<Layout>>,
    skipped: Vec<String>,
    has_tombstones: bool,
    skips_unchanged: bool,
    /// `source.snapshot` of a streamed change.
    stream_marker: Value,
    /// The first record turns it into `context`. It is `None` if these headers are disabled.
    run_id: Option<String>,
    context: Vec<Header>,
    records: Vec<SourceRecord>,
}

/// The parts of a change event that depend on its operation.
#[derive(Default)]
struct Content {
    op: &'static str,
    key: Data,
    before: Value,
    after: Value,
    other_key: Option<Header>,
    unchanged: Option<Header>,
    number: Option<Header>,
    carried: Vec<Carried>,
}

impl Content {
    fn written(layout: &Layout, op: &'static str, row: Row, unavailable: &[usize]) -> Self {
        let mut carried = Vec::new();
        Self {
            op,
            key: layout.key(&row, &mut carried),
            unchanged: layout.unchanged(&row, unavailable),
            after: layout.value(row, unavailable, "after", &mut carried),
            carried,
            ..Self::default()
        }
    }

    fn deleted(layout: &Layout, row: Row) -> Self {
        let mut carried = Vec::new();
        let key = layout.key(&row, &mut carried);
        let before = layout.value(row, &[], "before", &mut carried);
        Self { op: "d", key, before, carried, ..Self::default() }
    }

    fn is_unchanged(&self) -> bool {
        let texts = |block: &'static str| {
            let own = self.carried.iter().filter(move |one| !one.is_of_key() && one.fields()[0] == block);
            own.map(|one| (&one.fields()[1], &one.text))
        };
        self.before == self.after && texts("before").eq(texts("after"))
    }
}

impl RecordWriter {
    pub fn new(config: &Arc<Config>, partition: Arc<Position>, run_id: String) -> Self {
        let settings = &config.settings;

        // Debezium leaves the marker null, and relies on the converter to write its default.
        let lacks_defaults = !settings.0.contains_key("value.converter.replace.null.with.default");

        Self {
            transactions: Transactions::new(config),
            numbers: Numbers::default(),
            now_ns: 0,
            config: config.clone(),
            partition,
            layouts: HashMap::new(),
            skipped: settings.list(&settings::SKIPPED).into_iter().map(str::to_owned).collect(),
            has_tombstones: settings.flag(&settings::TOMBSTONES),
            skips_unchanged: settings.flag(&settings::SKIPS_UNCHANGED),
            stream_marker: if lacks_defaults { text("false") } else { Value::Null },
            run_id: settings.flag(&settings::CONTEXT_HEADERS).then_some(run_id),
            context: Vec::new(),
            records: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub fn take(&mut self) -> Vec<SourceRecord> {
        std::mem::take(&mut self.records)
    }

    fn skips(&self, op: &str) -> bool {
        self.skipped.iter().any(|skipped| skipped == op)
    }

    pub fn write_event(&mut self, event: Event) -> Result<()> {
        match event {
            Event::Change(change) => self.write_change(change)?,
            Event::Begin(_) | Event::Commit(_) if !self.config.has_transaction_metadata => {}
            Event::Begin(transaction) => {
                let record = self.transactions.begin(&transaction);
                self.push(record);
            }
            Event::Commit(transaction) => {
                if let Some(record) = self.transactions.end(&transaction) {
                    self.push(record);
                }
            }
            Event::Redefined(table) => drop(self.layouts.remove(&table)),
            Event::Cascade(_) => {}
            Event::Record(mut record) => {
                let is_schema_change = *record.topic == self.config.prefix;
                if let Some(source) = source_of(&mut record.value.value) {
                    self.mark_streamed(source);
                    if is_schema_change {
                        record.headers.extend_from_slice(self.context_headers(source));
                    }
                }
                self.push(*record);
            }
        }
        Ok(())
    }

    pub fn write_snapshot(&mut self, mut batch: SnapshotRows, source: &Struct) -> Result<()> {
        let layout = self.layout(&batch.table, source)?;
        let rows = std::mem::take(&mut batch.rows);
        let count = rows.len();

        if batch.begins_read {
            self.numbers.stopped.remove(&*layout.topic);
            if layout.series.is_some() {
                self.numbers.begin_snapshot(&layout.topic, batch.is_resync);
            }
        }
        if self.numbers.stopped.contains(&*layout.topic) {
            return Ok(());
        }

        self.records.reserve(count);
        for (index, row) in rows.into_iter().enumerate() {
            let mut source = source.clone();
            source.values[source_block::SNAPSHOT] = text(batch.marker(index == 0, index + 1 == count));

            let number = layout.series.as_ref().map(|series| self.numbers.next(&layout.topic, series, None));
            let content = Content { number, ..Content::written(&layout, "r", row, &[]) };
            let record = self.envelope(&layout, content, source, Value::Null);
            self.push(record);
        }
        if batch.ends_table && self.skips("d") {
            self.numbers.keep_rows(&layout.topic);
        }
        Ok(())
    }

    pub fn write_heartbeat(&mut self) {
        let Config { settings, prefix, .. } = &*self.config;
        let topic = match settings.text(&settings::HEARTBEAT_TOPIC) {
            "" => {
                [settings.text(&settings::HEARTBEAT_PREFIX), prefix].join(settings.text(&settings::DELIMITER))
            }
            name => name.to_owned(),
        };
        let single = |name: &str, field, value| {
            data(
                &versioned(&format!("io.debezium.connector.common.{name}"), 1, vec![field]).shared(),
                vec![value],
            )
        };

        let key = single("ServerNameKey", field("serverName", Kind::String, false), text(prefix));
        let value =
            single("Heartbeat", field("ts_ms", Kind::Int64, false), Value::Int64(self.now_ns / 1_000_000));
        self.push(Record { topic: topic.into(), partition: Some(0), key, value, ..Record::default() });
    }

    fn write_change(&mut self, change: Change) -> Result<()> {
        let Change { table, operation, mut source, unavailable, transaction_id, was_read, .. } = change;
        let layout = self.layout(&table, &source)?;
        if self.numbers.stopped.contains(&*layout.topic) {
            return Ok(());
        }

        let id = transaction_id.as_deref();
        self.mark_streamed(&mut source);

        if matches!(operation, Operation::Update { .. } | Operation::Delete { .. }) && layout.series.is_some()
        {
            self.numbers.note_change(&layout.topic);
        }

        let written = |op, row| Content::written(&layout, op, row, &unavailable);
        let deleted = |row| Content::deleted(&layout, row);

        let content = match operation {
            Operation::Insert { after } => {
                Content { number: self.number_insert(&layout, &source, was_read), ..written("c", after) }
            }
            Operation::Delete { before } => deleted(before),
            Operation::Truncate => {
                self.numbers.keep_rows(&layout.topic);
                Content { op: "t", ..Content::default() }
            }
            Operation::Update { before: Some(before), after } if !layout.has_same_key(&before, &after) => {
                let mut old = deleted(before);
                let mut new = written("c", after);
                old.other_key = Some(Header { name: "__debezium.newkey".to_owned(), data: new.key.clone() });
                new.other_key = Some(Header { name: "__debezium.oldkey".to_owned(), data: old.key.clone() });
                if !unavailable.is_empty() && !self.skips("d") && !self.skips("c") {
                    old.carried.extend(Layout::other_key(&new.key));
                    new.carried.extend(Layout::other_key(&old.key));
                }

                self.write_content(&layout, old, source.clone(), id);
                new
            }
            Operation::Update { before, after } => {
                let mut content = written("u", after);
                content.before =
                    before.map_or(Value::Null, |row| layout.value(row, &[], "before", &mut content.carried));
                content
            }
        };
        self.write_content(&layout, content, source, id);
        Ok(())
    }

    fn number_insert(&mut self, layout: &Layout, source: &Struct, was_read: bool) -> Option<Header> {
        let series = layout.series.as_ref()?;
        if was_read {
            return Some(Numbered::Known.header());
        }

        let time_ms =
            if let Value::Int64(time_ms) = source.values[source_block::TIME_MS] { time_ms } else { 0 };
        let number = self.numbers.next(&layout.topic, series, Some(time_ms));
        if self.skips("d") {
            self.numbers.keep_rows(&layout.topic);
        }
        Some(number)
    }

    fn write_content(
        &mut self,
        layout: &Layout,
        content: Content,
        source: Struct,
        transaction_id: Option<&str>,
    ) {
        let op = content.op;
        if self.skips(op) || (self.skips_unchanged && op == "u" && content.is_unchanged()) {
            return;
        }

        let transaction = self.transactions.count(&layout.table.name, transaction_id);
        let record = self.envelope(layout, content, source, transaction);
        let tombstone = (op == "d" && self.has_tombstones).then(|| {
            let (topic, key, headers) = (record.topic.clone(), record.key.clone(), record.headers.clone());
            let mut tombstone = Record { topic, key, headers, ..Record::default() };

            // It outlasts the deletion in a compacted topic, so it must have no value of the row.
            let of_key: Vec<_> = Carried::of(&record).into_iter().filter(Carried::is_of_key).collect();
            Carried::store(&of_key, &mut tombstone);
            tombstone
        });

        self.push(record);
        if let Some(tombstone) = tombstone {
            self.push(tombstone);
        }
    }

    fn envelope(&mut self, layout: &Layout, content: Content, source: Struct, transaction: Value) -> Record {
        let Content { op, key, before, after, other_key, unchanged, number, carried } = content;
        let context = self.context_headers(&source);
        let of_values =
            unchanged.into_iter().chain(Carried::header(&carried)).filter(|_| !context.is_empty());
        let own = layout.stamp.iter().cloned().chain(number).chain(of_values);
        let headers = other_key.into_iter().chain(context.iter().cloned()).chain(own).collect();

        let [millis, micros, nanos] = [1_000_000, 1000, 1].map(|unit| Value::Int64(self.now_ns / unit));
        let values = vec![before, after, Value::Struct(source), transaction, text(op), millis, micros, nanos];
        Record {
            topic: layout.topic.clone(),
            key,
            value: data(&layout.envelope, values),
            headers,
            ..Record::default()
        }
    }

    fn mark_streamed(&self, source: &mut Struct) {
        if source.values[source_block::SNAPSHOT].is_null() {
            source.values[source_block::SNAPSHOT] = self.stream_marker.clone();
        }
    }

    fn context_headers(&mut self, source: &Struct) -> &[Header] {
        if let Some(run_id) = self.run_id.take() {
            let schema = Schema::of(Kind::String).shared();
            let header = |name: &str, value| Header {
                name: format!("__debezium.context.{name}"),
                data: Data::new(&schema, value),
            };

            self.context = vec![
                header("connectorLogicalName", text(&self.config.prefix)),
                header("taskId", text("0")),
                header("connectorName", source.values[source_block::CONNECTOR].clone()),
                header("runId", Value::String(run_id)),
            ];
        }
        &self.context
    }

    /// Equal definitions share their schemas, so that converters find them by pointer.
    fn layout(&mut self, table: &Arc<Table>, source: &Struct) -> Result<Arc<Layout>> {
        if let Some(known) = self.layouts.get_mut(&table.name)
            && Table::is_same(&known.table, table)
        {
            if let Some(known) = Arc::get_mut(known) {
                known.table = table.clone();
            }
            return Ok(known.clone());
        }

        let layout = Layout::new(&self.config, table, &source.schema, &self.transactions.block);
        let layout = Arc::new(layout.map_err(|problem| Error::from(problem).during(&table.name))?);
        self.layouts.insert(table.name.clone(), layout.clone());
        Ok(layout)
    }

    fn push(&mut self, record: Record) {
        self.records.push(SourceRecord { record, partition: self.partition.clone(), offset: None });
    }
}

fn source_of(event: &mut Value) -> Option<&mut Struct> {
    let Value::Struct(event) = event else { return None };
    let Value::Struct(source) = &mut event.values[event.schema.position("source")?] else { return None };
    Some(source)
}

fn data(schema: &SchemaRef, values: Vec<Value>) -> Data {
    Data::new(schema, Value::Struct(Struct { schema: schema.clone(), values }))
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}
