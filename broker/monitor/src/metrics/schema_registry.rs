//! Metrics of the schema registry.

use super::definitions::MetricRegistry;
use klamm_registry_server::Metrics;

pub(super) fn define(registry: &mut MetricRegistry) -> Metrics {
    let [requests, failed_requests, refused_batches, unreadable_records] = [
        ("registry_requests", "Requests to the schema registry"),
        ("registry_failed_requests", "Requests that the schema registry has answered with the status 500"),
        ("registry_refused_batches", "Produced batches that break the contract of their topic"),
        ("registry_unreadable_records", "Records of _schemas that the schema registry has skipped"),
    ]
    .map(|(name, help)| registry.add(name, help, ""));
    let [subjects, schemas, offset] = [
        ("registry_subjects", "Subjects of the schema registry, including soft-deleted ones"),
        ("registry_schemas", "Schemas of the schema registry that have an id"),
        ("registry_offset", "Offset up to which the schema registry of this broker has read _schemas"),
    ]
    .map(|(name, help)| registry.add(name, help, ""));
    Metrics { requests, failed_requests, refused_batches, unreadable_records, subjects, schemas, offset }
}
