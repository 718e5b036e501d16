//! The source for another Kafka cluster.
