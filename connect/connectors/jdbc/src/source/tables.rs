//! Which tables a connector reads, and which of its tasks reads each.

use super::keys;
use crate::database::{Address, Column, Connection, Database, Dialect, Failure, TableName};
use klamm_connect_api::{Deletes, Position, SourceTable};
use klamm_connect_core::{Key, Problem, Properties, Settings, pattern::Patterns};
use twox_hash::XxHash3_64;

/// The setting in which a task gets its tables, as JSON.
const ASSIGNED: &str = "klamm.tables";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    Table(TableName),
    Query(String),
}

impl Input {
    pub fn of_task(settings: &Settings) -> Result<Vec<Self>, String> {
        if let Some(query) = query(settings) {
            return Ok(vec![Self::Query(query.to_owned())]);
        }
        let json = settings.0.get(ASSIGNED).map_or("", String::as_str);
        let pairs: Vec<(String, String)> = serde_json::from_str(json)
            .map_err(|error| format!("{ASSIGNED} is not a list of tables: {error}"))?;
        Ok(pairs.into_iter().map(|(schema, name)| Self::Table(TableName { schema, name })).collect())
    }

    /// As `klamm connect resync` takes it.
    pub fn name(&self) -> String {
        if let Self::Table(table) = self { table.to_string() } else { "query".to_owned() }
    }

    /// Tells this connector's records of the table from all others in their topic.
    pub fn writer(&self, connector: &str) -> String {
        let names = format!("{connector}\0{}", self.name());
        format!("{:012x}", XxHash3_64::oneshot(names.as_bytes()) >> 16)
    }

    pub fn describe(&self, settings: &Settings, connector: &str) -> SourceTable {
        let filters = [keys::QUERY, keys::SUFFIX, keys::INITIAL, keys::AIVEN_INITIAL, keys::INITIAL_ID];
        let filter = filters.iter().find(|key| !settings.text(key).is_empty());

        SourceTable {
            name: self.name(),
            topic: self.topic(settings),
            writer: Some(self.writer(connector)),
            obstacle: filter.map(|key| format!("{} can leave out rows", key.name)),
            lacks_key: false,
            deletes: Deletes::Unseen,
            is_manual: !klamm_connect_api::keys::repairs_unasked(settings, false),
            excluded: Vec::new(),
        }
    }

    pub fn topic(&self, settings: &Settings) -> String {
        let name = if let Self::Table(table) = self { table.name.as_str() } else { "" };
        let legal = name.chars().map(|letter| if is_legal_in_topic(letter) { letter } else { '_' });
        settings.text(&keys::PREFIX).chars().chain(legal).collect()
    }

    /// Offsets are stored under the first. The Java connector may have used another, depending on its version and
    /// that of its driver.
    pub fn partitions(&self, address: &Address) -> Vec<Position> {
        let position = |pairs: &[(&str, &str)]| -> Position {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).into())).collect()
        };
        let Self::Table(table) = self else { return vec![position(&[("query", "query")])] };
        let qualified = names(table, address).into_iter().skip(1);
        let current = qualified.map(|name| position(&[("protocol", "1"), ("table", &name)]));
        current.chain([position(&[("table", &table.name)])]).collect()
    }

    pub async fn columns(&self, connection: &mut Connection) -> Result<Vec<Column>, Failure> {
        match self {
            Self::Table(table) => connection.columns(table).await,
            Self::Query(query) => connection.result_columns(query).await,
        }
    }
}

impl std::fmt::Display for Input {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Table(table) => write!(f, "the table {table}"),
            Self::Query(_) => f.write_str("the query"),
        }
    }
}

pub fn is_legal_in_topic(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "._-".contains(letter)
}

pub fn query(settings: &Settings) -> Option<&str> {
    Some(settings.text(&keys::QUERY).trim_end_matches([';', ' ', '\n'])).filter(|query| !query.is_empty())
}

/// The names by which settings can mean a table, the shortest first.
pub fn names(table: &TableName, address: &Address) -> Vec<String> {
    let database = address.database.as_ref().filter(|_| address.dialect == Dialect::Postgres);
    let longest = database.map(|database| format!("{database}.{table}"));
    [table.name.clone(), table.to_string()].into_iter().chain(longest).collect()
}

pub struct Found {
    pub selected: Vec<TableName>,
    /// With their types, whatever the lists of tables say.
    pub visible: Vec<(TableName, String)>,
}

impl Found {
    pub fn has(&self, name: &str, address: &Address) -> bool {
        self.visible.iter().any(|(table, _)| names(table, address).iter().any(|own| own == name))
    }
}

/// MySQL does not tell the two apart.
pub fn invisible(table: impl std::fmt::Display) -> String {
    format!("{table} does not exist, or the user may not read it")
}

pub async fn find(settings: &Settings, database: &mut Database) -> Result<Found, Failure> {
    let address = database.address.clone();
    let pattern =
        settings.text(if address.dialect == Dialect::MySql { &keys::CATALOG } else { &keys::SCHEMA });
    let mut visible =
        database.connection().await?.tables(if pattern.is_empty() { "%" } else { pattern }).await?;
    let whitelist = settings.list(&keys::WHITELIST);
    if let (Dialect::MySql, "", Some(current)) = (address.dialect, pattern, &address.database) {
        let is_named = |table: &TableName| whitelist.contains(&table.to_string().as_str());
        visible.retain(|(table, _)| table.schema.eq_ignore_ascii_case(current) || is_named(table));
    }
    let selected =
        select(settings, &address, &visible).map_err(|problem| Failure::other(problem.to_string()))?;
    Ok(Found { selected, visible })
}

fn select(
    settings: &Settings,
    address: &Address,
    visible: &[(TableName, String)],
) -> Result<Vec<TableName>, Problem> {
    let included = TableList::of(settings, &keys::WHITELIST, &keys::INCLUDE)?;
    let excluded = TableList::of(settings, &keys::BLACKLIST, &keys::EXCLUDE)?;
    let types = settings.list(&keys::TABLE_TYPES);

    let mut selected = Vec::new();
    for (table, kind) in visible {
        let names = names(table, address);
        if types.iter().any(|wanted| wanted.eq_ignore_ascii_case(kind))
            && (included.is_empty() || included.contains(&names)?)
            && !excluded.contains(&names)?
        {
            selected.push(table.clone());
        }
    }
    Ok(selected)
}

struct TableList<'a> {
    names: Vec<&'a str>,
    patterns: Patterns,
}

impl<'a> TableList<'a> {
    fn of(settings: &'a Settings, names: &Key, patterns: &Key) -> Result<Self, Problem> {
        Ok(Self { names: settings.list(names), patterns: Patterns::of(settings, patterns)? })
    }

    fn is_empty(&self) -> bool {
        self.names.is_empty() && self.patterns.is_empty()
    }

    /// `names` are those of one table.
    fn contains(&self, names: &[String]) -> Result<bool, Problem> {
        for name in names {
            if self.names.contains(&name.as_str()) || self.patterns.matches(name)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

pub fn divide(tables: &[TableName], most: usize) -> Vec<Properties> {
    let count = tables.len().min(most).max(1);
    let task = |index: usize| {
        let own = tables.iter().skip(index).step_by(count);
        let json: serde_json::Value = own.map(|table| vec![table.schema.as_str(), &table.name]).collect();
        Properties::from([(ASSIGNED.to_owned(), json.to_string())])
    };
    (0..count).map(task).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_selected_by_names_and_by_patterns_of_java() {
        let settings = Settings::from([
            ("connection.url", "jdbc:mysql://localhost/shop"),
            ("table.include.list", r"shop\.(?!_).*"),
            ("table.blacklist", "a+"),
        ]);
        let visible = ["a", "_a", "a+"]
            .map(|name| (TableName { schema: "shop".into(), name: name.into() }, "TABLE".to_owned()));

        let selected = select(&settings, &Address::of(&settings).unwrap(), &visible).unwrap();
        assert_eq!(selected, [visible[0].0.clone()]);
    }
}
