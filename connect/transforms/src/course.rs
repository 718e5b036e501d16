//! The effect of a connector's transformations on a table as a whole, for resync and verify.

use crate::{
    PREDICATES, StepContext, TRANSFORMATIONS,
    chain::{NEGATE, PREDICATE, build},
    unwrap,
};
use klamm_connect_core::{Data, DataError, Record, Settings, Value, common};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Course {
    /// All rows go there.
    pub topic: String,
    pub drops_deletes: bool,
    /// A field of a row may get another value or name, or be left out.
    pub changes_values: bool,
    /// Added fields that describe the record and not its row, such as its offset.
    pub metadata: Vec<String>,
}

impl Course {
    /// Fails unless all rows of `topic` reach one topic, and are still rows there.
    pub fn of(connector: &Settings, topic: &str) -> Result<Self, DataError> {
        let mut course = Self { topic: topic.to_owned(), ..Self::default() };
        for name in connector.list(&common::TRANSFORMS) {
            course.pass(connector, name).map_err(|cause| DataError(format!("the SMT {name} {cause}")))?;
        }
        Ok(course)
    }

    fn pass(&mut self, connector: &Settings, name: &str) -> Result<(), &'static str> {
        let prefix = format!("transforms.{name}.");
        let own = connector.below(&prefix);
        let (class, mut step) = build(connector, &prefix, TRANSFORMATIONS, &mut Vec::new()).ok_or(INVALID)?;

        let mut tombstone = Record { topic: self.topic.as_str().into(), ..Record::default() };
        let mut row = Record { value: Data::schemaless(Value::Boolean(true)), ..tombstone.clone() };
        let takes_rows = applies(connector, &own, &mut row)?;
        let takes_tombstones = applies(connector, &own, &mut tombstone)?;

        match class.rsplit('.').next().unwrap_or_default() {
            "Filter" | "RegexRouter" if takes_rows == Some(false) => {
                self.drops_deletes |= takes_tombstones != Some(false);
            }
            _ if takes_rows == Some(false) => {}
            "Filter" | "FilterByValue" => return Err("filters rows"),
            "EventRouter" => return Err("makes it an outbox, whose events must not be repeated"),
            "RegexRouter" if takes_rows.is_some() => {
                step(&mut row, &mut StepContext::default()).map_err(|_| INVALID)?;
                self.topic = row.topic.to_string();
                self.drops_deletes |= takes_tombstones != Some(true);
            }
            "RegexRouter" | "TimestampRouter" => return Err(SPREADS),
            "ExtractNewRecordState" | "UnwrapFromEnvelope" => unwrap::follow(&own, self)?,
            "InsertField$Value" => {
                let settings = ["offset.field", "partition.field", "timestamp.field"];
                let fields = settings.iter().filter_map(|setting| own.0.get(*setting));
                self.metadata
                    .extend(fields.map(|field| field.trim().trim_end_matches(['!', '?']).to_owned()));
            }
            "ValueToKey" | "DropHeaders" | "InsertHeader" => {}
            other => self.changes_values |= !other.ends_with("$Key"),
        }
        Ok(())
    }
}

pub(crate) const INVALID: &str = "is invalid";
pub(crate) const SPREADS: &str = "sends the rows to several topics";

/// Returns `None` if that depends on the headers.
fn applies(connector: &Settings, own: &Settings, record: &mut Record) -> Result<Option<bool>, &'static str> {
    let Some(name) = own.get(&PREDICATE).filter(|name| !name.is_empty()) else { return Ok(Some(true)) };
    let prefix = format!("predicates.{name}.");
    let (class, mut test) = build(connector, &prefix, PREDICATES, &mut Vec::new()).ok_or(INVALID)?;

    let matches = test(record, &mut StepContext::default()).map_err(|_| INVALID)?;
    Ok((!class.ends_with("HasHeaderKey")).then_some(matches != own.flag(&NEGATE)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(own: &str) -> Result<Course, String> {
        let mut connector = Settings::from([
            ("transforms", "t"),
            ("predicates.null.type", "RecordIsTombstone"),
            ("predicates.header.type", "HasHeaderKey"),
            ("predicates.header.name", "h"),
            ("predicates.outbox.type", "TopicNameMatches"),
            ("predicates.outbox.pattern", ".*outbox"),
        ]);
        for (name, value) in own.split(' ').filter_map(|pair| pair.split_once('=')) {
            connector.0.insert(format!("transforms.t.{name}"), value.to_owned());
        }
        Course::of(&connector, "db.orders").map_err(|error| error.0)
    }

    #[test]
    fn only_a_whole_table_in_one_topic_has_a_course() {
        for (own, cause) in [
            ("type=Filter", "filters"),
            ("type=Filter predicate=header", "filters"),
            ("type=FilterByValue keep=value.a>1", "filters"),
            ("type=TimestampRouter", "several topics"),
            ("type=ExtractNewRecordState route.by.field=kind", "several topics"),
            ("type=EventRouter", "outbox"),
        ] {
            assert!(follow(own).unwrap_err().contains(cause), "{own}");
        }

        for (own, topic, drops_deletes) in [
            ("type=EventRouter predicate=outbox", "db.orders", false),
            ("type=RegexRouter regex=db.(.*) replacement=$1", "orders", false),
            ("type=Filter predicate=null", "db.orders", true),
            ("type=ExtractNewRecordState drop.tombstones=false", "db.orders", false),
            ("type=ExtractNewRecordState delete.tombstone.handling.mode=rewrite", "db.orders", true),
        ] {
            assert_eq!(
                follow(own),
                Ok(Course { topic: topic.into(), drops_deletes, ..Course::default() }),
                "{own}"
            );
        }
        assert!(follow("type=MaskField$Value fields=ssn").unwrap().changes_values);
        assert_eq!(follow("type=ExtractNewRecordState add.fields=op").unwrap().metadata, ["__op"]);
    }
}
