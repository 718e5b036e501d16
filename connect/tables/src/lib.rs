//! Topics as Iceberg, Delta and Hudi tables.
