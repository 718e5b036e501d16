//! The engine on a store in memory. e2e/connect/test_tables.py has the readers of others.

mod changes;
mod columns;
mod copies;
mod costs;
mod engines;
mod evolution;
mod faults;
mod fixtures;
mod history;
mod keys;
mod limits;
mod memory;
mod names;
mod order;
mod partitions;
mod receipts;
mod restore;
mod shapes;
mod sizes;
mod stated;
mod stored_ids;
mod upkeep;

use crate::{
    config::{Config, Home},
    error::Result,
    files::Input,
    rows::{Content, Envelope, Need, OFFSET},
    writer::Writer,
};
use arrow_array::{cast::AsArray, types::Int64Type};
use klamm_connect_core::Settings;
use memory::Memory;
use std::{collections::BTreeMap, sync::Arc};

fn config(memory: &Arc<Memory>, format: &str, mode: &str) -> Arc<Config> {
    let settings = Settings::from([
        ("topics", "t"),
        ("table.format", format),
        ("table.mode", mode),
        ("table.partition.by", "region"),
        ("table.snapshot.retention.ms", "0"),
        // The store dates all objects to 1970.
        ("table.erasure.ms", "9223372036854775807"),
    ]);
    Arc::new(Config::at(&settings, Home::Bucket(memory.clone())).unwrap())
}

fn key(offset: i64) -> String {
    format!("k{}", if offset % 3 == 0 { offset } else { offset % 11 })
}

fn is_bad(offset: i64) -> bool {
    offset % 13 == 5
}

/// The columns grow, and `price` gets fractions.
fn value(offset: i64) -> Option<String> {
    let region = ["north", "south"][offset as usize / 5 % 2];
    Some(match offset {
        _ if is_bad(offset) => "not JSON".to_owned(),
        _ if offset % 7 == 6 => return None,
        ..30 => format!(r#"{{"region":"{region}","price":{offset}}}"#),
        _ => format!(r#"{{"region":"{region}","price":{offset}.5,"items":[{{"n":1}}]}}"#),
    })
}

async fn open(config: &Arc<Config>) -> Result<Writer> {
    let mut writer = Writer::open(config.table("t", config.terms.clone()).await?, config.clone()).await?;
    writer.progress.follow_topic("id");
    writer.progress.offsets.entry(0).or_insert(0);
    writer.progress.upserts = config.upserts == Some(true);
    Ok(writer)
}

async fn push(writer: &mut Writer, envelope: &Envelope<'_>, raw: Option<&[u8]>) -> Result<()> {
    while let Some(need) = writer.push(envelope, Ok(raw.map_or(Content::Tombstone, Content::Json)), raw)? {
        match need {
            Need::LargeColumns => writer.find_large_columns().await?,
            Need::Commit => writer.commit().await?,
            _ => panic!("unexpected {need:?}"),
        }
    }
    Ok(())
}

async fn add(writer: &mut Writer, value: &str) {
    let envelope = Envelope { offset: writer.progress.offsets[&0], ..Envelope::default() };
    push(writer, &envelope, Some(value.as_bytes())).await.unwrap();
}

async fn commit_until(writer: &mut Writer, end: i64) -> Result<()> {
    for offset in writer.progress.offsets[&0]..end {
        let (key, value) = (key(offset), value(offset));
        let envelope = Envelope { offset, key: Some(key.as_bytes()), ..Envelope::default() };
        push(writer, &envelope, value.as_ref().map(String::as_bytes)).await?;
    }
    writer.commit().await
}

async fn stored_offsets(config: &Config, name: &str) -> Vec<i64> {
    let table = crate::routes::read(config, name).await.unwrap().unwrap();
    let mut offsets = Vec::new();
    for file in &table.state().files {
        let mut input =
            Input::open(table.store(), &file.key, file.bytes, |path| path == [OFFSET]).await.unwrap();
        let mut all: Vec<i64> = Vec::new();
        while let Some(batch) = input.next().await.unwrap() {
            all.extend(batch.column(0).as_primitive::<Int64Type>().values());
        }
        let deleted = table.state().deleted.get(&file.name).cloned().unwrap_or_default();
        offsets.extend((0..).zip(all).filter(|(position, _)| !deleted.contains(*position)).map(|row| row.1));
    }
    assert_eq!(table.state().rows(), offsets.len() as u64);
    offsets.sort_unstable();
    offsets
}

/// The offsets in the table and in that of bad records.
async fn stored(config: &Config) -> (Vec<i64>, Vec<i64>) {
    (stored_offsets(config, "t").await, stored_offsets(config, "t_errors").await)
}

fn expected(config: &Config, end: i64) -> (Vec<i64>, Vec<i64>) {
    let (bad, mut good): (Vec<i64>, Vec<i64>) = (0..end).partition(|offset| is_bad(*offset));
    if config.upserts == Some(true) {
        let latest: BTreeMap<String, i64> = good.iter().map(|offset| (key(*offset), *offset)).collect();
        good.retain(|offset| latest[&key(*offset)] == *offset && value(*offset).is_some());
    }
    (good, bad)
}
