//! The validated settings of a connector.

use crate::{
    Filter, Profile, Table, TableName,
    filter::patterns,
    records::{ColumnRules, is_column_rule, public_name},
    settings, support,
};
use klamm_connect_api::Position;
use klamm_connect_core::{Problem, Settings, common, pattern::Patterns};
use std::sync::Arc;
use twox_hash::XxHash3_64;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DecimalMode {
    #[default]
    Precise,
    Double,
    String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimeMode {
    /// For MySQL it means [`TimeMode::AdaptiveTimeMicroseconds`].
    #[default]
    Adaptive,
    AdaptiveTimeMicroseconds,
    Connect,
    IsoString,
    Microseconds,
    Nanoseconds,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BinaryMode {
    #[default]
    Bytes,
    Base64,
    Base64UrlSafe,
    Hex,
}

/// The mapping of column types to Connect's types.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mapping {
    pub decimal: DecimalMode,
    pub time: TimeMode,
    pub binary: BinaryMode,
}

impl Mapping {
    #[must_use]
    pub fn of(settings: &Settings) -> Self {
        let decimal = match settings.choice(&settings::DECIMALS) {
            "double" => DecimalMode::Double,
            "string" => DecimalMode::String,
            _ => DecimalMode::Precise,
        };
        let time = match settings.choice(&settings::TIMES) {
            "adaptive_time_microseconds" => TimeMode::AdaptiveTimeMicroseconds,
            "connect" => TimeMode::Connect,
            "isostring" => TimeMode::IsoString,
            "microseconds" => TimeMode::Microseconds,
            "nanoseconds" => TimeMode::Nanoseconds,
            _ => TimeMode::Adaptive,
        };
        let binary = match settings.choice(&settings::BINARIES) {
            "base64" => BinaryMode::Base64,
            "base64-url-safe" => BinaryMode::Base64UrlSafe,
            "hex" => BinaryMode::Hex,
            _ => BinaryMode::Bytes,
        };

        Self { decimal, time, binary }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotMode {
    Initial,
    WhenNeeded,
    Always,
    NoData,
}

pub struct Config {
    /// Under their current names.
    pub settings: Settings,
    pub prefix: String,
    pub filter: Filter,
    pub mapping: Mapping,
    pub snapshot_mode: SnapshotMode,
    pub has_transaction_metadata: bool,
    pub(crate) column_rules: ColumnRules,
    snapshot_tables: Patterns,
}

impl Config {
    pub fn of(settings: &Settings, profile: &Profile) -> Result<Self, Problem> {
        let settings = support::with_current_names(settings);
        let snapshot_mode = match settings.choice(&settings::SNAPSHOT_MODE) {
            "initial" => SnapshotMode::Initial,
            "when_needed" => SnapshotMode::WhenNeeded,
            "always" => SnapshotMode::Always,
            _ => SnapshotMode::NoData,
        };

        Ok(Self {
            prefix: settings.text(&settings::PREFIX).to_owned(),
            filter: Filter::of(&settings, &profile.namespace_lists)?,
            mapping: Mapping::of(&settings),
            snapshot_mode,
            has_transaction_metadata: settings.flag(&settings::TRANSACTIONS),
            column_rules: ColumnRules::of(&settings)?,
            snapshot_tables: patterns(
                settings::SNAPSHOT_TABLES.name,
                settings.text(&settings::SNAPSHOT_TABLES),
            )?,
            settings,
        })
    }

    /// False if no record has the column, unless it is part of the table's own key. Its values may then be null.
    pub fn needs_column(&self, table: &TableName, column: &str) -> Result<bool, Problem> {
        Ok(self.filter.has_column(table, column)?
            || self.column_rules.key_rank(&format!("{table}.{column}"))?.is_some())
    }

    /// True if `message.key.columns` names one of the columns.
    #[must_use]
    pub fn has_custom_key(&self, table: &TableName, columns: &[String]) -> bool {
        columns
            .iter()
            .any(|column| matches!(self.column_rules.key_rank(&format!("{table}.{column}")), Ok(Some(_))))
    }

    /// True if an entry of `table.include.list` is the name of this table, and not a wider pattern.
    #[must_use]
    pub fn names_table(&self, table: &TableName) -> bool {
        has_name(self.settings.text(&settings::TABLE_LISTS[0]), &table.to_string())
    }

    /// True if it has a mask or an exclusion of columns.
    #[must_use]
    pub fn has_masks(&self) -> bool {
        self.given_settings().any(crate::coverage::hides_columns)
    }

    /// True also for a truncation, and for an SMT that hides a field. An include list shows only what it names.
    #[must_use]
    pub fn hides_any_column(&self) -> bool {
        self.has_masks()
            || self.given_settings().any(is_column_rule)
            || !common::HiddenFields::of(&self.settings).is_empty()
    }

    /// A hash that changes with an edit of what it hides.
    pub(crate) fn hiding_rules(&self) -> u64 {
        let hides = |name: &&str| crate::coverage::hides_columns(name) || is_column_rule(name);
        let lists =
            self.given_settings().filter(hides).flat_map(|name| [public_name(name), &self.settings.0[name]]);
        let by_smt = self.settings_of_hiding_transforms().flat_map(|(name, value)| [name.as_str(), value]);

        XxHash3_64::oneshot(Vec::from_iter(lists.chain(by_smt)).join("\0").as_bytes())
    }

    /// The characters of a column's values that masks, truncations and the exclude list let pass. The name includes
    /// the table. An include list does not count, because it publishes only what it names.
    pub(crate) fn visible_length(&self, column: &str) -> Result<usize, Problem> {
        if self.filter.excludes_column(column)? { Ok(0) } else { self.column_rules.visible_length(column) }
    }

    fn given_settings(&self) -> impl Iterator<Item = &str> {
        self.settings.0.iter().filter(|(_, value)| !value.trim().is_empty()).map(|(name, _)| name.as_str())
    }

    /// True if a generated column could tell the value of a hidden input, and nobody has asked for it by name.
    pub fn reveals_input(&self, table: &TableName, column: &str, inputs: &[String]) -> Result<bool, Problem> {
        for input in inputs {
            if self.hides_column(table, input)? {
                return self.shows_unasked(table, column);
            }
        }
        Ok(false)
    }

    pub(crate) fn shows_unasked(&self, table: &TableName, column: &str) -> Result<bool, Problem> {
        let name = format!("{table}.{column}");
        let is_named = has_name(self.settings.text(&settings::COLUMN_LISTS[0]), &name);
        Ok(!is_named && self.visible_length(&name)? > 0)
    }

    /// True if a filter, a mask, a truncation or an SMT keeps some of the column's values out of the records.
    pub(crate) fn hides_column(&self, table: &TableName, column: &str) -> Result<bool, Problem> {
        Ok(!self.filter.has_column(table, column)?
            || self.column_rules.visible_length(&format!("{table}.{column}"))? < usize::MAX
            || common::HiddenFields::of(&self.settings).may_have(column))
    }

    pub(crate) fn partition(&self) -> Arc<Position> {
        Arc::new(Position::from_iter([("server".to_owned(), self.prefix.as_str().into())]))
    }

    pub(crate) fn connector(&self) -> &str {
        self.settings.0.get("name").map_or("CONNECTOR", String::as_str)
    }

    /// Tells this connector's records of a table from all others in their topic.
    #[must_use]
    pub fn writer(&self, table: &TableName) -> String {
        let names = [self.connector(), &self.prefix, &table.namespace, &table.table].join("\0");
        format!("{:012x}", XxHash3_64::oneshot(names.as_bytes()) >> 16)
    }

    /// Returns the columns that the records of a table have, or `None` if a setting changes the values of one.
    pub fn unchanged_columns(&self, table: &Table) -> Result<Option<Vec<String>>, Problem> {
        let mut names = Vec::new();
        for column in &table.columns {
            if !self.filter.has_column(&table.name, &column.name)? {
                continue;
            }
            if self.visible_length(&format!("{}.{}", table.name, column.name))? < usize::MAX {
                return Ok(None);
            }
            names.push(column.name.clone());
        }
        Ok(Some(names))
    }

    /// True if the connector may send all rows again by itself.
    pub fn may_repeat(&self, table: &TableName) -> Result<bool, Problem> {
        Ok(self.wants_snapshot(table)? && !self.is_outbox(table)?)
    }

    pub fn wants_snapshot(&self, table: &TableName) -> Result<bool, Problem> {
        let is_selected =
            self.snapshot_tables.is_empty() || self.snapshot_tables.matches(&table.to_string())?;
        Ok(is_selected && self.snapshot_mode != SnapshotMode::NoData)
    }
}

fn has_name(list: &str, name: &str) -> bool {
    let name = name.to_lowercase();
    crate::entries(list)
        .iter()
        .filter_map(|entry| crate::plain_name(entry))
        .any(|plain| plain.to_lowercase() == name)
}
