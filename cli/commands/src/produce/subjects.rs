//! Keeps records without a schema out of the topics that have one. Their consumers would fail at such a record, and
//! nobody can remove it.

use super::encoder::Part;
use crate::{connection::Connection, output, schemas::Address};
use anyhow::{anyhow, ensure};
use klamm_observer::Rights;
use klamm_registry_formats::framing;
use klamm_sdk::NewRecord;
use std::time::Duration;

/// A registry that is down must not hold up the records for long.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// True for each [`Part`] of a topic that has a subject.
#[derive(Clone, Copy, Default)]
pub struct Subjects([bool; 2]);

impl Subjects {
    /// Finds none where there is no registry, or where the user may not read it.
    pub async fn of(topic: &str, address: &Address, connection: &Connection) -> Self {
        let names = tokio::time::timeout(ANSWER_MAX, list(topic, address, connection)).await;
        let names =
            names.unwrap_or_else(|_| Err(anyhow!("the registry does not answer"))).unwrap_or_else(|error| {
                output::progress(format_args!(
                    "klamm: it is not known whether {topic} has a schema: {error:#}"
                ));
                Vec::new()
            });

        Self([Part::Key, Part::Value].map(|part| names.contains(&part.subject(topic))))
    }

    /// Fails if this part needs a schema.
    pub fn check_plain(self, topic: &str, part: Part) -> anyhow::Result<()> {
        let option = if part == Part::Key { "--key-schema" } else { "--schema" };
        ensure!(
            !self.0[part as usize],
            "the {}s of {topic} have the schema {}, and plain text would fail its consumers; {option} encodes JSON \
             with it, and --raw sends the bytes as they are",
            part.name(),
            part.subject(topic)
        );
        Ok(())
    }

    pub fn check(self, topic: &str, record: &NewRecord<'_>) -> anyhow::Result<()> {
        for (part, bytes) in [(Part::Key, record.key), (Part::Value, record.value)] {
            let headers = record.headers.iter().map(|(name, value)| (name.as_bytes(), *value));
            if self.0[part as usize]
                && bytes.is_some_and(|bytes| framing::find(part, headers, bytes).is_none())
            {
                return self.check_plain(topic, part);
            }
        }
        Ok(())
    }
}

async fn list(topic: &str, address: &Address, connection: &Connection) -> anyhow::Result<Vec<String>> {
    // The brokers would record a denial.
    if !address.is_named(connection)? && !Rights::on_cluster(&connection.cluster()?).await.may_describe() {
        return Ok(Vec::new());
    }

    match address.open(connection)?.subjects(&format!("{topic}-"), false).await {
        Err(error) if error.is_off() || matches!(error.status(), Some(401 | 403)) => Ok(Vec::new()),
        // The producer reports what is wrong with the brokers.
        Err(klamm_registry_client::Error::Kafka(_)) => Ok(Vec::new()),
        names => Ok(names?),
    }
}
