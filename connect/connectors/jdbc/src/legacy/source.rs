//! The mapping of a table for which none is recorded.

use super::{history::History, predecessor, resume::Resume};
use crate::{
    database::{Connection, Dialect, Failure, SqlType},
    mapping::Mapping,
    source::{Input, Mode, Scan, resume::mark_of},
};
use klamm_connect_api::{Context, Position, Result};
use klamm_connect_core::Settings;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Decision {
    pub mapping: Mapping,
    /// The topic has records that either mapping may have written, so the user must confirm the mapping.
    pub is_assumed: bool,
}

impl From<Mapping> for Decision {
    fn from(mapping: Mapping) -> Self {
        Self { mapping, is_assumed: false }
    }
}

/// What the offset store had of a table when it was stamped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inheritance {
    Nothing,
    /// A connector in bulk mode. That mode had no offsets, so the connector may also be new.
    Connector,
    /// An offset, or a task of an earlier worker.
    Progress,
}

/// Also returns the mark of the inherited offset.
pub async fn read_inheritance(
    settings: &Settings,
    context: &Context,
    partitions: &[Position],
    offset: Option<&Position>,
) -> Result<(Inheritance, Option<Mapping>)> {
    let Context { notes, connector, .. } = context;
    let is_inherited = notes.is_inherited(connector).await?;
    if is_inherited {
        for partition in partitions {
            if let Some(offset) = notes.inherited_offset(connector, partition).await? {
                return Ok((Inheritance::Progress, mark_of(Some(&offset))));
            }
        }
    }

    // While a group is upgraded, an earlier worker can still start a connector after the stamp.
    let is_bulk = Mode::of(settings) == Mode::Bulk;
    let inheritance = match predecessor::of_task(&settings.0) {
        Some(_) if offset.is_some() || (is_bulk && Mapping::given(settings).is_none()) => {
            Inheritance::Progress
        }
        _ if is_inherited && is_bulk => Inheritance::Connector,
        _ => Inheritance::Nothing,
    };
    Ok((inheritance, None))
}

/// False if each row has the same record in both. Times depend on the mapping, and so can a query in MySQL.
fn may_differ(legacy: &Scan, java: &Scan) -> bool {
    let is_time =
        |kind: &SqlType| matches!(kind, SqlType::Date | SqlType::Time | SqlType::Local | SqlType::Instant);
    legacy.schema != java.schema
        || legacy.kinds.iter().any(is_time)
        || (legacy.decoder.dialect == Dialect::MySql && matches!(legacy.input, Input::Query(_)))
}

pub async fn decide(
    resume: &Resume<'_>,
    inheritance: Inheritance,
    connection: &mut Connection,
) -> Result<Decision, Failure> {
    let Resume { history, java, .. } = resume;
    let legacy = resume.legacy.filter(|legacy| may_differ(legacy, java));
    let Some(legacy) = legacy.filter(|_| !matches!(history, History::Empty)) else {
        return Ok(Mapping::JAVA.into());
    };
    if let Some(mapping) = history.mapping_of_fields(&java.schema, &legacy.schema) {
        return Ok(mapping.into());
    }

    // Later versions have a producer id too, so it counts only beside progress that has no mark.
    let of_subject = history.mapping_of_subject(&java.schema, &legacy.schema);
    let of_producer = history.mapping_of_producer();
    if inheritance != Inheritance::Progress && java.mode == Mode::Bulk && of_producer == Some(Mapping::LEGACY)
    {
        let mapping = if inheritance == Inheritance::Connector { Mapping::LEGACY } else { Mapping::JAVA };
        return Ok(of_subject.map_or(Decision { mapping, is_assumed: true }, Decision::from));
    }
    if inheritance == Inheritance::Nothing {
        return Ok(Mapping::JAVA.into());
    }
    if let Some(mapping) = of_producer.or(predecessor::of_task(&resume.settings.0)) {
        return Ok(mapping.into());
    }

    // With these, the two differ only in dates before 1582.
    let is_alike = legacy.schema == java.schema
        && resume.address.dialect == Dialect::Postgres
        && resume.address.zone(Mapping::LEGACY).is_none_or(|zone| zone.is_utc());
    let of_offset = resume.writer_of_offset(connection).await?;
    let is_contradicted = of_subject.zip(of_offset).is_some_and(|(one, other)| one != other);

    let earlier = of_subject.or(of_offset).filter(|_| !is_contradicted);
    earlier.or(is_alike.then_some(Mapping::LEGACY)).map(Decision::from).ok_or_else(|| {
        Failure::other(format!(
            "the records of {} have expired or may not be read, so their types and times are unknown. Set \
             klamm.mapping=legacy if the source has run in an earlier native worker, and else klamm.mapping=java",
            resume.topic
        ))
    })
}
