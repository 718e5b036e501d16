//! The settings.

use klamm_connect_core::{Key, Type};

const fn flag(name: &'static str, doc: &'static str) -> Key {
    Key::new(name, Type::Boolean, "false", doc)
}

const fn no_effect(name: &'static str) -> Key {
    Key::optional(name, Type::String, "Has no effect.")
}

pub const PROJECT: Key = Key::required("project", Type::String, "The id of the project.");
pub const DATASET: Key = Key::required("defaultDataset", Type::String, "The dataset. It must exist.");
pub const KEY: Key = Key::optional(
    "keyfile",
    Type::Password,
    "The file with the key of a service account, or with `keySource=JSON` the key.",
);
pub const KEY_SOURCE: Key = Key::new(
    "keySource",
    Type::Choice(&["FILE", "JSON", "APPLICATION_DEFAULT"]),
    "FILE",
    "The meaning of `keyfile`. Without a `keyfile`, the variable `GOOGLE_APPLICATION_CREDENTIALS` names the file.",
);
pub const TABLES: Key =
    Key::optional("topic2TableMap", Type::List, "Pairs `topic:table`. Other topics give their own name.");
pub const SANITIZE_TOPICS: Key =
    flag("sanitizeTopics", "Replaces all but letters and digits in the name of a table with `_`.");
pub const SANITIZE_FIELDS: Key =
    flag("sanitizeFieldNames", "Replaces all but letters and digits in the name of a column with `_`.");
pub const CREATE: Key =
    Key::new("autoCreateTables", Type::Boolean, "true", "Creates a missing table from the schema.");
pub const ADD: Key = flag(
    "allowNewBigQueryFields",
    "Adds the new fields of a schema to the table, and widens numeric columns.",
);
pub const RELAX: Key = flag(
    "allowBigQueryRequiredFieldRelaxation",
    "Makes a required column nullable if a schema does not require it.",
);
pub const ALL_NULLABLE: Key = flag("allBQFieldsNullable", "Creates no required columns.");
pub const PLAIN_TIMESTAMPS: Key =
    flag("convertDebeziumTimestampToInteger", "Creates `INTEGER` columns for `io.debezium.time.Timestamp`.");
pub const KEY_COLUMN: Key = Key::optional("kafkaKeyFieldName", Type::String, "A column for the key.");
pub const ORIGIN_COLUMN: Key = Key::optional(
    "kafkaDataFieldName",
    Type::String,
    "A column with `topic`, `partition`, `offset` and `insertTime`.",
);
pub const PARTITIONING: Key = Key::new(
    "timePartitioningType",
    Type::Choice(&["HOUR", "DAY", "MONTH", "YEAR", "NONE"]),
    "DAY",
    "The partitions of a new table.",
);
pub const PARTITION_COLUMN: Key = Key::optional(
    "timestampPartitionFieldName",
    Type::String,
    "The column that selects the partition in a new table. The default is the time of arrival.",
);
pub const EXPIRATION: Key = Key::optional(
    "partitionExpirationMs",
    Type::Long(1, i64::MAX),
    "The age at which a new table drops a partition.",
);
pub const CLUSTERING: Key = Key::optional(
    "clusteringPartitionFieldNames",
    Type::List,
    "Up to four columns by which a new table is clustered.",
);
pub const REST_URL: Key = Key::new(
    "klamm.rest.url",
    Type::String,
    "https://bigquery.googleapis.com",
    "The endpoint of the REST API.",
);
pub const STORAGE_URL: Key = Key::new(
    "klamm.storage.url",
    Type::String,
    "https://bigquerystorage.googleapis.com",
    "The endpoint of the Storage Write API.",
);

pub const ALL: &[Key] = &[
    PROJECT,
    DATASET,
    KEY,
    KEY_SOURCE,
    TABLES,
    SANITIZE_TOPICS,
    SANITIZE_FIELDS,
    CREATE,
    ADD,
    RELAX,
    ALL_NULLABLE,
    PLAIN_TIMESTAMPS,
    KEY_COLUMN,
    ORIGIN_COLUMN,
    PARTITIONING,
    PARTITION_COLUMN,
    EXPIRATION,
    CLUSTERING,
    REST_URL,
    STORAGE_URL,
    UPSERT,
    DELETE,
    MESSAGE_TIME,
    no_effect("useStorageWriteApi"),
    no_effect("enableBatchMode"),
    no_effect("allowSchemaUnionization"),
    no_effect("schemaRetriever"),
    no_effect("bigQueryPartitionDecorator"),
    no_effect("bigQueryRetry"),
    no_effect("bigQueryRetryWait"),
    no_effect("threadPoolSize"),
    no_effect("queueSize"),
    no_effect("max.retries"),
    no_effect("enableRetries"),
    no_effect("runtimeProvider"),
    no_effect("commitInterval"),
    no_effect("avroDataCacheSize"),
    no_effect("gcsBucketName"),
    no_effect("gcsFolderName"),
    no_effect("autoCreateBucket"),
    no_effect("batchLoadIntervalSec"),
    no_effect("intermediateTableSuffix"),
    no_effect("mergeIntervalMs"),
    no_effect("mergeRecordsThreshold"),
];

pub const JAVA_ONLY: &[&str] = &[
    UPSERT.name,
    DELETE.name,
    MESSAGE_TIME.name,
    "enableBatchLoad",
    "convertDoubleSpecialValues",
    "ignoreUnknownFields",
    "decimalHandlingMode",
    "variableScaleDecimalHandlingMode",
    "convertDebeziumVariableScaleDecimal",
];

const ONLY_JAVA: &str = "With true, the connector needs Java.";
pub const UPSERT: Key = flag("upsertEnabled", ONLY_JAVA);
pub const DELETE: Key = flag("deleteEnabled", ONLY_JAVA);
pub const MESSAGE_TIME: Key = flag("bigQueryMessageTimePartitioning", ONLY_JAVA);
