//! The sink for S3 and other buckets.
