//! What the consumers of a topic can rely on: which fields are required (docs/internals/connect.md).
//!
//! That is stored before the first record that depends on it, in a note that no change of offsets touches. It belongs
//! to a table of a connector. Another note has the mapping of the topic, for connectors that come later.

use super::{columns::KnownColumns, cursor::Cursor, history::History, keys, scan::Scan, sql, tables::Input};
use crate::{
    database::{Connection, Dialect, Failure, SqlType},
    mapping::{self, JAVA, LEGACY, mark_of},
    time::now_ms,
};
use klamm_connect_api::{Context, DriftKind, Notes, Position, Remarks, Result};
use klamm_connect_core::{
    Data, Record, Settings, Struct, Value,
    evolution::{Backfill, ColumnChange},
};
use klamm_connect_transforms::Chain;
use serde_json::json;
use std::collections::BTreeMap;

/// The entry of a table's note that is true if its records have MySQL's `TIMESTAMP` as the instant.
const HAS_INSTANTS: &str = "has_instants";

/// Says for each column whether its field is required.
type Columns = BTreeMap<String, bool>;

pub struct Contract {
    notes: Notes,
    topic_key: Position,
    table_key: Position,
    history: History,
    /// `None` before the table's first poll.
    columns: Option<Columns>,
    known: Option<KnownColumns>,
    writer: String,
    /// The known columns have the types of the legacy mapping, so another type shows no schema change.
    is_legacy: bool,
    /// Earlier records have a `TIMESTAMP` as the server's clock showed it.
    has_shifted_times: bool,
}

impl Contract {
    /// `offset` is the present one of the table.
    pub async fn load(
        settings: &Settings,
        context: &Context,
        input: &Input,
        partition: &Position,
        offset: Option<&Position>,
    ) -> Result<Self> {
        let Context { notes, connector, .. } = context;
        let topic: &str = &input.topic(settings);
        let writer = input.writer(connector);
        let routed = Chain::new(settings).ok().and_then(|chain| chain.route(topic));
        let topic = routed.as_deref().unwrap_or(topic);

        let topic_key = Position::from_iter([("jdbc.topic".to_owned(), json!(topic))]);
        let mut table_key = topic_key.clone();
        table_key.extend(partition.clone());
        table_key.insert("connector".to_owned(), json!(connector));

        let note = notes.get(&table_key).await?;
        let of_topic = notes.get(&topic_key).await?;
        let is_legacy = note
            .as_ref()
            .or(of_topic.as_ref())
            .is_some_and(|note| note.get("mapping") == Some(&json!(LEGACY)));
        mapping::check(settings, is_legacy || mark_of(offset) == Some(LEGACY))?;

        let history = match routed.filter(|_| note.is_none()) {
            Some(topic) => History::read(context, &topic).await?,
            None => History::default(),
        };
        Ok(Self {
            notes: notes.clone(),
            topic_key,
            table_key,
            history,
            columns: note.as_ref().and_then(read_columns),
            known: note.as_ref().and_then(|note| KnownColumns::read(&writer, note, now_ms().unsigned_abs())),
            writer,
            is_legacy,
            has_shifted_times: offset.is_some()
                && note.as_ref().and_then(|note| note.get(HAS_INSTANTS)) != Some(&json!(true)),
        })
    }

    /// Describes the columns, and names those that a schema change has set in the rows up to `cursor`.
    pub async fn describe(
        &self,
        remarks: &Remarks,
        connection: &mut Connection,
        scan: &Scan,
        cursor: Cursor,
    ) -> Result<(KnownColumns, Vec<String>), Failure> {
        const OID: &str = "SELECT to_regclass(format('%I.%I', $1, $2))::oid::text";
        let oid = match (&scan.input, connection.dialect) {
            (Input::Table(table), Dialect::Postgres) => connection.names(OID, table).await?.pop(),
            _ => None,
        };

        let now_ms = now_ms().unsigned_abs();
        let old =
            self.known.clone().unwrap_or_else(|| KnownColumns::first(&self.writer, &scan.columns, now_ms));
        let wary = old.next(&scan.columns, oid.clone(), !self.is_legacy, now_ms);
        let mut new = old.next(&scan.columns, oid, false, now_ms);

        // These are worth a repair, but no notice.
        let names = |known: &KnownColumns| {
            Vec::from_iter(known.description.columns.iter().map(|one| one.name.clone()))
        };
        if wary.description.columns != new.description.columns {
            let cause = format!("a schema change may have converted values of {}", scan.input);
            remarks.suspect(&scan.input.name(), DriftKind::Values, cause);
        } else if names(&old) != names(&new) {
            remarks.suspect(
                &scan.input.name(),
                DriftKind::Schema,
                format!("{} has other columns", scan.input),
            );
        }

        for (index, column) in new.description.columns.iter_mut().enumerate() {
            // No row has been read.
            let Some(probe) = scan.value_up_to(cursor, index) else { return Ok((new, Vec::new())) };
            if old.description.column(column.id).is_none() && !connection.run(probe).await?.is_empty() {
                column.initial = Backfill::Unknown;
            }
        }

        let mut changes = old.description.compare(&new.description);
        changes.retain(|(name, change)| {
            let ColumnChange::Renamed { from } = change else { return true };
            remarks.note_rename(&scan.input.name(), from, name);
            false
        });
        changes.retain(|(_, change)| !self.is_legacy || *change != ColumnChange::Converted);
        Ok((new, changes.into_iter().map(|(name, _)| name).collect()))
    }

    /// Makes those fields of `scan` optional that cannot be promised, and gives it the ids of its columns.
    pub fn apply(&self, settings: &Settings, known: &KnownColumns, scan: &mut Scan) {
        let optional: Vec<usize> =
            (0..scan.columns.len()).filter(|index| self.is_optional(settings, scan, *index)).collect();

        scan.make_optional(&optional);

        let mut stamp = known.description.stamp();
        stamp.writer.clone_from(&self.writer);
        scan.stamp = Some(stamp.header());
    }

    /// Fails if the instants of `scan` would give its rows other keys than they have had.
    pub async fn check_keys(
        &self,
        settings: &Settings,
        connection: &mut Connection,
        scan: &Scan,
    ) -> Result<(), Failure> {
        if self.has_shifted_times
            && scan.decoder.reads_instants
            && has_instant_in_key(settings, scan)
            && !mapping::is_utc(connection, "session").await?
        {
            return Err(Failure::other(
                "its keys have a TIMESTAMP that is shifted by the server's time zone. Set db.timezone=UTC to keep \
                 these keys and times. For the right ones, reset the connector's offsets and choose a new topic",
            ));
        }
        Ok(())
    }

    /// Stores what [`Contract::apply`] has made of `scan`.
    pub async fn settle(&mut self, known: KnownColumns, scan: &Scan) -> Result<()> {
        let fields = scan.schema.fields().iter();
        let columns: Columns = fields.map(|field| (field.name.clone(), !field.schema.optional)).collect();

        // f4136dd8 ignores a note that lacks one of the two.
        let mut note = Position::new();
        note.insert("mapping".to_owned(), json!(JAVA));
        note.insert("is_assumed".to_owned(), json!(false));
        self.notes.put(self.topic_key.clone(), note.clone()).await?;

        known.write(&mut note);
        note.insert(HAS_INSTANTS.to_owned(), json!(scan.decoder.reads_instants));
        note.insert("is_required".to_owned(), json!(columns).to_string().into());
        self.notes.put(self.table_key.clone(), note).await?;

        self.columns = Some(columns);
        self.known = Some(known);
        self.has_shifted_times = false;
        self.is_legacy = false;
        Ok(())
    }

    /// A field is required only if it always has been. So each schema can read all earlier records.
    fn is_optional(&self, settings: &Settings, scan: &Scan, index: usize) -> bool {
        let column = &scan.columns[index];
        if settings.list(&keys::OPTIONAL).iter().any(|name| name.eq_ignore_ascii_case(&column.name)) {
            return true;
        }

        match &self.columns {
            Some(columns) => columns.get(&column.name) != Some(&true),
            None if self.history.is_empty => may_become_null(scan, index),
            None => self.history.made_optional.contains(&column.name),
        }
    }
}

/// Passes two rows through the SMTs that differ only in their instants, whatever these rename or convert.
fn has_instant_in_key(settings: &Settings, scan: &Scan) -> bool {
    let key = |time: &str| {
        let values = scan.columns.iter().zip(&scan.kinds).map(|(column, kind)| {
            let text = match kind {
                SqlType::Instant => time,
                SqlType::Date | SqlType::Local => "2000-01-01 00:00:00",
                _ => "1",
            };
            scan.decoder.decode(column, *kind, text.as_bytes()).map_or(Value::Null, |(value, _)| value)
        });

        let row = Value::Struct(Struct { schema: scan.schema.clone(), values: values.collect() });
        let topic = scan.input.topic(settings).into();
        let record =
            Record { topic, timestamp: Some(0), value: Data::new(&scan.schema, row), ..Record::default() };
        Some(Chain::new(settings).ok()?.apply(record, None).ok()??.key)
    };

    match (key("2001-01-01 01:01:01"), key("2002-02-02 02:02:02")) {
        (Some(one), Some(other)) => one != other,
        _ => {
            scan.kinds.contains(&SqlType::Instant)
                && settings.0.values().any(|class| class.contains("ValueToKey"))
        }
    }
}

/// PostgreSQL describes the column of a query by its table, whatever the joins are. MySQL considers them.
fn may_become_null(scan: &Scan, index: usize) -> bool {
    // The statement selects no row with a NULL or a zero date there.
    if scan.id == Some(index) || scan.times == [index] {
        return false;
    }

    match (&scan.input, scan.decoder.dialect) {
        (Input::Query(query), Dialect::Postgres) => sql::may_add_nulls(&format!("{query}\n{}", scan.suffix)),
        _ => scan.decoder.expects_zero_dates(&scan.columns[index]),
    }
}

fn read_columns(note: &Position) -> Option<Columns> {
    serde_json::from_str(note.get("is_required")?.as_str()?).ok()
}
