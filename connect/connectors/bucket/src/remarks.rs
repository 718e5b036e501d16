//! Tells the user where objects differ from each other.

use crate::{
    batch::File,
    store::{PATIENCE, within},
};
use klamm_connect_api::{Error, Remarks, Result, TopicPartition};
use klamm_world::{ObjectError, Objects};

pub fn report_wide_decimals(remarks: &Remarks, files: &[File]) {
    let is_widened = |file: &&File| file.contents.iter().any(|(.., content)| content.is_widened());

    if let Some(file) = files.iter().find(is_widened) {
        remarks.record_incident("wide decimals",
            format!("{} needs decimals of 76 digits, and other objects may have 38", file.stem),
            "Set klamm.parquet.wide.decimals=true to give all new objects 76 digits. Spark and Trino read at most 38: \
             for them, make the field a string (COLUMN::text in the source's query, or else the transform Cast), or \
             set false to reject such records.",
        );
    }
}

/// Looks for plans of other connectors for the partitions that have none of this one. Such a plan is not taken over,
/// because its connector may still run, or write another format.
pub async fn report_other_exports(
    remarks: &Remarks,
    objects: &dyn Objects,
    root: &str,
    connector: &str,
    new: Vec<&TopicPartition>,
) -> Result<()> {
    if new.is_empty() {
        return Ok(());
    }

    let plans = match within(PATIENCE, objects.list(&format!("{root}_klamm"))).await {
        Err(ObjectError::Unavailable(cause)) => return Err(Error::Retriable(cause)),
        listed => listed.unwrap_or_default(), // the export needs no permission to list
    };

    for (topic, number) in new {
        let name = format!("/{topic}+{number}.plan");
        let mut owners = plans.iter().filter_map(|plan| plan.key.strip_suffix(&name)?.rsplit('/').next());
        if let Some(other) = owners.find(|owner| *owner != connector) {
            remarks.record_incident(
                &format!("other export of {topic}"),
                format!("the connector {other} has exported {topic} to this topics.dir, so records can be there twice"),
                "Give each connector its own topics.dir. If this one replaces the other, delete the other's objects \
                 with offsets that this one has exported again.",
            );
        }
    }
    Ok(())
}
