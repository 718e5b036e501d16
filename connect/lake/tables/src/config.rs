//! The settings of the connector, and the tables that they name.

use crate::{
    catalog::settings::{self as catalog, has_catalog},
    error::{Failure, Result},
    evolution::Evolution,
    formats::{
        Format,
        delta::Delta,
        hudi::Hudi,
        iceberg::{Catalog, Folder, Iceberg, Rest, RestSettings},
    },
    partitions::{self, Term},
    rows::{self, ColumnRules, Dialect},
    storage::{Grant, Own, Storage},
    store::Store,
    table::Table,
    upkeep::Upkeep,
    writer::{Opener, refuse_main_table},
};
use async_trait::async_trait;
use klamm_bucket::Options;
use klamm_connect_api::MemoryBudget;
use klamm_connect_core::{Key, Problem, Settings, Type, evolution::REVIEWED};
use klamm_world::Objects;
use std::{path::Path, sync::Arc, time::Duration};

const DAY_MS: i64 = 86_400_000;

const TOPICS: Key = Key::optional("topics", Type::List, "");
pub const BUCKET: Key = Key::optional(
    "table.bucket.url",
    Type::String,
    "The bucket or directory. Tables are in its `tables` directory.",
);
const BUCKET_CREDENTIALS: Key = Key::optional(
    "table.bucket.credentials.dir",
    Type::String,
    "A directory with one file for each variable of the bucket.",
);
const SOURCE: Key = Key::optional(
    "table.restore.url",
    Type::String,
    "The bucket from which the cluster was restored. A new table takes the rows there that its topic has lost.",
);
const SOURCE_CREDENTIALS: Key = Key::optional(
    "table.restore.credentials.dir",
    Type::String,
    "A directory with one file for each variable of that bucket.",
);
const FORMAT: Key = Key::new(
    "table.format",
    Type::Choice(&["Iceberg", "Delta", "Hudi"]),
    "Iceberg",
    "The format of the table.",
);
const NAME: Key =
    Key::optional("table.name", Type::String, "The name of the table, if not that of the topic.");
const NAMESPACE: Key = Key::new("table.namespace", Type::String, "klamm", "The namespace in a catalog.");
const PARTITION_BY: Key =
    Key::optional("table.partition.by", Type::String, "The partitions, such as `day(time),region`.");
pub const MODE: Key = Key::new(
    "table.mode",
    Type::Choice(&["auto", "append", "upsert", "changes"]),
    "auto",
    "`auto` gives a compacted topic one row for each key. `changes` keeps the current rows of Debezium's events.",
);
const TAKEOVER: Key = Key::optional(
    "table.takeover",
    Type::String,
    "Takes the table from another writer. The error of the task has the value, which works once.",
);
const REPLAY: Key = Key::new(
    "table.replay",
    Type::Long(0, i64::MAX),
    "0",
    "Each higher number replays the rejected records once.",
);
const DELETION_VECTORS: Key = Key::new(
    "table.deletion.vectors",
    Type::Boolean,
    "false",
    "Delta marks replaced rows instead of copying their files. Older readers then refuse the table.",
);
const POSITION_DELETES: Key = Key::new(
    "table.position.deletes",
    Type::Boolean,
    "true",
    "With `false`, Iceberg uses copy-on-write, for readers that do not support position deletes.",
);
const COMMIT_INTERVAL: Key = Key::new(
    "table.commit.interval.ms",
    Type::Long(0, DAY_MS),
    "10000",
    "The longest time that a record waits for its commit.",
);
const RETENTION: Key = Key::new(
    "table.snapshot.retention.ms",
    Type::Long(0, 365 * DAY_MS),
    "3600000",
    "How long a replaced version can be read. Unless it is set, the versions before and after a commit of another \
     engine stay for five days in Iceberg, and for seven in Delta.",
);
const ERASURE: Key = Key::new(
    "table.erasure.ms",
    Type::Long(0, i64::MAX),
    "604800000",
    "The longest time that a deleted or replaced row stays in a current data file.",
);
const MAINTENANCE: Key = Key::new(
    "table.maintenance.enable",
    Type::Boolean,
    "true",
    "Merges small files, and deletes old versions.",
);
pub const CATALOG: Key = catalog::URL;
pub const REGISTRY: Key = Key::optional(
    "schema.registry.url",
    Type::String,
    "The registry of the records that have the id of a schema.",
);
pub const MAPPING: Key = Key::optional(
    "klamm.mapping",
    Type::Choice(&["java", "legacy"]),
    "Who wrote the records that are one Avro decimal: Confluent's serializers, or an early version of Klamm.",
);

/// Those of the table, and then those of its catalog.
pub const KEYS: &[Key] = &{
    let mut keys = [BUCKET; TABLE_KEYS.len() + catalog::KEYS.len()];
    let (of_table, of_catalog) = keys.split_at_mut(TABLE_KEYS.len());
    of_table.copy_from_slice(TABLE_KEYS);
    of_catalog.copy_from_slice(catalog::KEYS);
    keys
};

const TABLE_KEYS: &[Key] = &[
    BUCKET,
    BUCKET_CREDENTIALS,
    SOURCE,
    SOURCE_CREDENTIALS,
    FORMAT,
    NAME,
    NAMESPACE,
    PARTITION_BY,
    MODE,
    rows::TYPES,
    rows::RENAMES,
    rows::LOWERCASE,
    REVIEWED,
    klamm_connect_api::keys::SINK_REPAIR,
    TAKEOVER,
    REPLAY,
    DELETION_VECTORS,
    POSITION_DELETES,
    COMMIT_INTERVAL,
    RETENTION,
    ERASURE,
    MAINTENANCE,
    REGISTRY,
    klamm_connect_converters::SUBJECT_PREFIX,
    MAPPING,
];

#[derive(Clone)]
pub enum Home {
    Bucket(Arc<dyn Objects>),
    Catalog(Box<RestSettings>),
}

#[derive(Clone)]
pub struct Config {
    pub topic: String,
    pub name: String,
    pub namespace: String,
    pub dialect: Dialect,
    pub home: Home,
    pub memory: MemoryBudget,
    /// Opens the files that a table in a bucket has outside of its folder.
    storage: Option<Arc<Storage>>,
    /// The URL of the source of a restore, and the folder with its keys.
    source: Option<(String, Option<String>)>,
    /// The tables may have been written at another URL.
    may_be_moved: bool,
    pub terms: Vec<Term>,
    pub evolution: Evolution,
    /// The records are Debezium's change events.
    pub has_changes: bool,
    /// `None` follows the topic.
    pub upserts: Option<bool>,
    pub takeover: Option<String>,
    pub replay: i64,
    pub deletion_vectors: bool,
    pub position_deletes: bool,
    pub erasure_ms: i64,
    pub commit_interval: Duration,
    /// `None` without maintenance.
    pub retention_ms: Option<i64>,
    /// The commits of other engines stay for as long as those engines expect.
    pub keeps_foreign: bool,
}

fn given(settings: &Settings, key: &Key) -> Option<String> {
    settings.get(key).filter(|value| !value.is_empty()).map(str::to_owned)
}

fn dialect(settings: &Settings) -> Dialect {
    match settings.choice(&FORMAT) {
        "Delta" => Dialect::Delta,
        "Hudi" => Dialect::Hudi,
        _ => Dialect::Iceberg,
    }
}

/// Reports what the settings alone show.
pub fn check(settings: &Settings) -> Vec<Problem> {
    let (dialect, catalog) = (dialect(settings), has_catalog(settings));
    let is_name = |name: &str| {
        name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
            && !name.chars().all(|c| c == '.')
    };
    let name_rule = "may have only letters, digits, `.`, `_` and `-`";
    let rules = [
        (settings.list(&TOPICS).len() != 1, TOPICS, "must name one topic; use topics.regex for several"),
        (
            !catalog && given(settings, &BUCKET).is_none(),
            BUCKET,
            "is missing. A table needs a bucket, a directory or a catalog.",
        ),
        (dialect == Dialect::Hudi && settings.choice(&MODE) == "changes", MODE, "cannot be changes for Hudi"),
        (catalog && dialect != Dialect::Iceberg, CATALOG, "is only for Iceberg"),
        (dialect == Dialect::Hudi && settings.choice(&MODE) == "upsert", MODE, "cannot be upsert for Hudi"),
        (
            dialect != Dialect::Delta && settings.flag(&DELETION_VECTORS),
            DELETION_VECTORS,
            "is only for Delta",
        ),
        (
            dialect != Dialect::Iceberg && !settings.flag(&POSITION_DELETES),
            POSITION_DELETES,
            "is only for Iceberg",
        ),
        (given(settings, &NAME).is_some_and(|name| !is_name(&name)), NAME, name_rule),
        (!is_name(settings.text(&NAMESPACE)), NAMESPACE, name_rule),
    ];
    let broken =
        rules.into_iter().filter(|rule| rule.0).map(|(_, key, message)| Problem::error(key.name, message));
    let broken = broken.chain(RestSettings::new(settings, Options::default()).err());
    let broken = broken.chain(ColumnRules::new(settings).err());
    let terms = partitions::parse(settings.text(&PARTITION_BY), dialect);
    broken.chain(terms.err().map(|invalid| Problem::error(PARTITION_BY.name, invalid.to_string()))).collect()
}

fn variables(settings: &Settings) -> Result<Options, Problem> {
    let mut options = Options::from_environment();
    if let Some(folder) = given(settings, &BUCKET_CREDENTIALS) {
        options = options
            .with_folder(Path::new(&folder))
            .map_err(|cause| Problem::error(BUCKET_CREDENTIALS.name, cause))?;
    }
    Ok(options)
}

fn home(settings: &Settings, variables: &Options) -> Result<Home, Problem> {
    if let Some(rest) = RestSettings::new(settings, variables.clone())? {
        return Ok(Home::Catalog(Box::new(rest)));
    }
    let opened = klamm_bucket::open(settings.text(&BUCKET), variables);
    opened.map(Home::Bucket).map_err(|cause| Problem::error(BUCKET.name, cause))
}

fn storage(variables: Options) -> Option<Arc<Storage>> {
    Some(Arc::new(Storage::new(Own { variables, ..Own::default() }, Grant::default())))
}

impl Config {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        check(settings).into_iter().next().map_or(Ok(()), Err)?;
        let variables = variables(settings)?;
        let config = Self::at(settings, home(settings, &variables)?)?;
        Ok(Self { storage: storage(variables), ..config })
    }

    pub fn at(settings: &Settings, home: Home) -> Result<Self, Problem> {
        let (topic, dialect) = (settings.list(&TOPICS).concat(), dialect(settings));
        let rules = ColumnRules::new(settings)?;
        let mut terms = partitions::parse(settings.text(&PARTITION_BY), dialect);
        for term in terms.iter_mut().flatten() {
            term.column = rules.spell(&term.column);
        }

        Ok(Self {
            name: given(settings, &NAME).unwrap_or_else(|| topic.clone()),
            topic,
            namespace: settings.text(&NAMESPACE).to_owned(),
            dialect,
            home,
            memory: MemoryBudget::default(),
            storage: None,
            source: given(settings, &SOURCE).map(|url| (url, given(settings, &SOURCE_CREDENTIALS))),
            may_be_moved: false,
            terms: terms.map_err(|invalid| Problem::error(PARTITION_BY.name, invalid.to_string()))?,
            evolution: Evolution { rules: Arc::new(rules), ..Evolution::default() },
            has_changes: settings.choice(&MODE) == "changes",
            upserts: match settings.choice(&MODE) {
                "auto" if dialect != Dialect::Hudi => None,
                mode => Some(matches!(mode, "upsert" | "changes")),
            },
            takeover: given(settings, &TAKEOVER),
            replay: settings.number(&REPLAY),
            deletion_vectors: settings.flag(&DELETION_VECTORS),
            position_deletes: settings.flag(&POSITION_DELETES),
            erasure_ms: settings.number(&ERASURE),
            commit_interval: settings.millis(&COMMIT_INTERVAL),
            retention_ms: settings.flag(&MAINTENANCE).then(|| settings.number(&RETENTION)),
            keeps_foreign: settings.given(&RETENTION).is_none(),
        })
    }

    /// The same tables in the source of a restore.
    pub fn in_source(&self) -> Result<Option<Self>> {
        let Some((url, folder)) = &self.source else { return Ok(None) };
        let mut options = Options::from_environment();
        if let Some(folder) = folder {
            // The folder of a missing Secret is empty. Without keys the client would ask the cloud for others.
            if Options::default().with_folder(Path::new(folder)).map_err(Failure::Restart)?
                == Options::default()
            {
                return Err(Failure::Restart(format!(
                    "the directory {folder} has no credentials for {}",
                    SOURCE.name
                )));
            }
            options = options.with_folder(Path::new(folder)).map_err(Failure::Restart)?;
        }
        let home = Home::Bucket(klamm_bucket::open(url, &options).map_err(Failure::Fatal)?);
        Ok(Some(Self { home, storage: storage(options), source: None, may_be_moved: true, ..self.clone() }))
    }

    pub fn errors_name(&self) -> String {
        format!("{}_errors", self.name)
    }

    /// `None` if the table is in a catalog.
    pub fn store(&self, name: &str) -> Option<Store> {
        let Home::Bucket(objects) = &self.home else { return None };
        Some(
            Store::new(objects.clone(), &format!("tables/{name}/"))
                .moved(self.may_be_moved)
                .with_memory(&self.memory)
                .with_storage(self.storage.clone()),
        )
    }

    /// Returns `None` for an Iceberg table that does not exist, unless `creates` is true.
    pub async fn format(&self, name: &str, creates: bool) -> Result<Option<Box<dyn Format>>> {
        let catalog: Box<dyn Catalog> = match (&self.home, self.store(name), self.dialect) {
            (_, Some(store), Dialect::Delta) => {
                return Ok(Some(Box::new(Delta::new(store, self)?)));
            }
            (_, Some(store), Dialect::Hudi) => return Ok(Some(Box::new(Hudi::new(store, name)?))),
            (_, Some(store), Dialect::Iceberg) => Box::new(Folder(store)),
            (Home::Catalog(rest), ..) => Box::new(Rest::connect(rest, &self.namespace, name).await?),
            (Home::Bucket(_), None, _) => return Ok(None),
        };
        let mut loaded = catalog.load(None).await?;
        if loaded.is_none() && creates {
            catalog.create().await?;
            loaded = catalog.load(None).await?;
        }
        let Some(loaded) = loaded else { return Ok(None) };
        let store = catalog.store(&loaded).await?.with_memory(&self.memory);
        Ok(Some(Box::new(Iceberg::new(catalog, loaded, store, self)?)))
    }

    /// Two formats in one folder would delete each other's files.
    pub async fn refuse_other_formats(&self, store: &Store) -> Result<()> {
        let mut others =
            vec![(Dialect::Iceberg, "metadata"), (Dialect::Delta, "_delta_log"), (Dialect::Hudi, ".hoodie")];
        others.retain(|(dialect, _)| *dialect != self.dialect);

        let refuse = |(dialect, folder): (Dialect, &'static str)| async move {
            if store.list(folder).await?.is_empty() {
                return Ok(());
            }
            let location = store.location();
            Err(Failure::Fatal(format!(
                "{location} has a table in the format {dialect:?}: delete it, or set table.name"
            )))
        };
        store.overlap(others, |_| 0, refuse).await.map(drop)
    }

    pub async fn table(&self, name: &str, terms: Vec<Term>) -> Result<Table> {
        if let (Home::Bucket(objects), Some(store)) = (&self.home, self.store(name)) {
            self.refuse_other_formats(&store).await?;
            Store::new(objects.clone(), "tables/").check_conditions().await?;
        }
        let absent = || Failure::Restart(format!("the table {name} does not exist after its creation"));
        let format = self.format(name, true).await?.ok_or_else(absent)?;
        let upkeep = Upkeep::new(self.retention_ms, self.erasure_ms);
        let mut table = Table::open(format, self.memory.clone(), terms, upkeep).await?;

        if name == self.name {
            let newest_ms = if table.state().files.is_empty() { i64::MIN } else { crate::now_ms() };
            table.evolution = Evolution {
                table: name.to_owned(),
                topic: self.topic.clone(),
                newest_ms,
                ..self.evolution.clone()
            };
            table.keys.forms.renames = self.evolution.rules.renames.clone();
        }
        Ok(table)
    }
}

#[async_trait]
impl Opener for Config {
    async fn errors(&self) -> Result<Table> {
        let mut errors = self.table(&self.errors_name(), Vec::new()).await?;
        refuse_main_table(&errors)?;

        if errors.format.is_moved() {
            errors.format.adopt_location().await?;
        }
        Ok(errors)
    }

    async fn has_errors(&self) -> Result<bool> {
        let errors = crate::routes::read(self, &self.errors_name()).await?;
        Ok(errors.is_some_and(|errors| errors.state().progress.topic_id.is_empty()))
    }
}
