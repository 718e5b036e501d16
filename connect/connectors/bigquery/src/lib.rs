//! The sink for BigQuery.
