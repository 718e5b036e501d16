//! Records of Connect as Arrow columns and Parquet files.
