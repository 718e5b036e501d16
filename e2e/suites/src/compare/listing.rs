//! Checks the lists of APIs: both brokers serve the same ones, and the fixed sequences send each of them.

use super::brokers::Brokers;
use super::request::parse_sequences;
use crate::shell;
use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::process::Command;

/// Compares the output of `kafka-broker-api-versions`, which has a line for each API of Kafka.
pub fn same_versions(brokers: &Brokers, jars: &str) -> Result<()> {
    let [kafka, klamm] = brokers.addresses().map(|address| -> Result<BTreeSet<String>> {
        let mut tool = Command::new("java");
        tool.args([
            "-XX:TieredStopAtLevel=1",
            "-cp",
            jars,
            "org.apache.kafka.tools.BrokerApiVersionsCommand",
        ]);
        let output = shell::read(tool.args(["--bootstrap-server", &address]))?;
        let apis = output.lines().filter_map(|line| line.strip_prefix('\t'));
        Ok(apis.map(|line| line.trim_end_matches(',').to_owned()).collect())
    });
    let (kafka, klamm) = (kafka?, klamm?);
    ensure!(
        kafka.iter().any(|line| line.starts_with("EndTxn(26): 0 to 5")),
        "the tool has printed {kafka:?}"
    );
    let [only_kafka, only_klamm] = [&kafka - &klamm, &klamm - &kafka];
    ensure!(kafka == klamm, "only Kafka has {only_kafka:#?}, only Klamm {only_klamm:#?}");
    Ok(())
}

/// Fails if both brokers serve an API that the sequences lack.
pub fn each_api_is_sent(brokers: &Brokers, sequences: &str) -> Result<()> {
    let requests = parse_sequences(sequences)?.into_iter().flat_map(|sequence| sequence.requests);
    let sent: BTreeSet<String> = requests.map(|request| request.api).collect();
    let missing: Vec<_> =
        brokers.apis.iter().map(|api| &api.name).filter(|name| !sent.contains(*name)).collect();
    ensure!(missing.is_empty(), "sequences.txt has no {missing:?}");
    Ok(())
}
