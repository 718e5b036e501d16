//! The access to a database, for the source and the sink.

mod address;
mod catalog;
mod connection;
mod failure;
mod keyset;
mod literals;
mod options;
mod parameters;
mod public_key;
mod query;
mod ranges;
#[cfg(test)]
pub mod recorded;
#[cfg(test)]
pub mod scripted;
mod session;
mod tunnel;
mod types;

pub use address::{Address, Session};
pub use catalog::{Column, MOST_PLACES, TableName, find_column, list_names};
pub use connection::{Connection, Parameter, Row, Statement};
pub use failure::{Cause, Failure};
pub use keyset::Keyset;
pub use ranges::Ranges;
pub use session::Database;
pub use types::SqlType;

use klamm_connect_core::{Key, Problem, Settings, Type};

pub const URL: Key = Key::required(
    "connection.url",
    Type::String,
    "The database, such as jdbc:mysql://localhost:3306/shop or jdbc:postgresql://localhost:5432/shop.",
);
pub const USER: Key = Key::optional("connection.user", Type::String, "The user, unless the URL names one.");
pub const PASSWORD: Key = Key::optional("connection.password", Type::Password, "The user's password.");
pub const TIME_ZONE: Key = Key::optional(
    "db.timezone",
    Type::String,
    "The zone of times and timestamps that have none. The default is UTC. If it is set, it also applies to MySQL's \
     TIMESTAMP as the session shows it, as in Java.",
);
pub const ATTEMPTS: Key =
    Key::optional("connection.attempts", Type::Int(1, i32::MAX as i64), "No effect: attempts have no limit.");
pub const DIALECT: Key = Key::optional(
    "dialect.name",
    Type::String,
    "The URL selects the dialect. Those of other databases need Java.",
);
pub const CREDENTIALS: Key = Key::optional(
    "jdbc.credentials.provider.class",
    Type::Class,
    "Providers other than the default one need Java.",
);
pub const CALENDAR: Key = Key::optional(
    "date.calendar.system",
    Type::Choice(&["LEGACY", "PROLEPTIC_GREGORIAN"]),
    "How fields count the days before 1582-10-15. The default is LEGACY, the Julian calendar.",
);
pub const MAPPING: Key = Key::new(
    "klamm.mapping",
    Type::Choice(&["auto", "java", "legacy"]),
    "auto",
    "A task stops if this setting or its stored state says legacy, an earlier mapping of types and times. \
     With java it continues at its offsets, and keys can change.",
);

/// Reports what needs Java in both directions, and those of `features` that are used.
pub fn java_only(settings: &Settings, features: &[&str]) -> Vec<Problem> {
    const COMMON: &[&str] = &["sql.complex.types.enable"];
    let mut problems = Address::java_only(settings);
    problems.extend(settings.java_features(COMMON));
    problems.extend(settings.java_features(features));
    problems.extend(settings.foreign_classes(&[CREDENTIALS.name], "io.confluent.connect.jdbc.util.Default"));

    let dialect = settings.text(&DIALECT).to_lowercase();
    if !dialect.is_empty()
        && !["mysql", "maria", "postgres", "generic"].iter().any(|ours| dialect.contains(ours))
    {
        problems.push(Problem::needs_java(DIALECT.name));
    }
    problems
}

/// The parameters of the URL that have an effect, as settings.
pub const PARAMETERS: &[&str] = &[
    "connection.ssl",
    "connection.useSSL",
    "connection.requireSSL",
    "connection.verifyServerCertificate",
    "connection.serverSslCert",
    "connection.allowPublicKeyRetrieval",
    "connection.connectTimeout",
    "connection.socketTimeout",
    "connection.serverTimezone",
    "connection.connectionTimeZone",
    "connection.currentSchema",
    "connection.targetServerType",
    "connection.ApplicationName",
    "connection.useSsl",
    "connection.trustServerCertificate",
    "connection.disableSslHostnameVerification",
    "connection.forceConnectionTimeZoneToSession",
    "connection.timezone",
    "connection.sessionVariables",
    "connection.options",
    "connection.prepareThreshold",
    "connection.tinyInt1isBit",
    "connection.transformedBitIsBoolean",
    "connection.yearIsDateType",
    "connection.zeroDateTimeBehavior",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// Also MariaDB.
    MySql,
    Postgres,
}

impl Dialect {
    /// Both databases give no other character a meaning in a quoted name, in any `sql_mode`.
    pub fn quote(self, name: &str) -> String {
        match self {
            Self::MySql => format!("`{}`", name.replace('`', "``")),
            Self::Postgres => format!("\"{}\"", name.replace('"', "\"\"")),
        }
    }

    /// PostgreSQL would cut a long name, and so could write two fields to one column.
    pub fn check_name(self, name: &str) -> Result<(), String> {
        let (length, most, unit) = match self {
            Self::MySql => (name.chars().count(), 64, "characters"),
            Self::Postgres => (name.len(), 63, "bytes"),
        };
        if (1..=most).contains(&length) && !name.contains('\0') {
            return Ok(());
        }
        Err(format!("{name:?} cannot be a name in the database, which allows 1 to {most} {unit} and no NUL"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_change_the_login_or_the_data_need_java() {
        for (name, value, count) in [
            (CREDENTIALS.name, "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider", 0),
            (CREDENTIALS.name, "com.example.Vault", 1),
            (CALENDAR.name, "LEGACY", 0),
            (DIALECT.name, "SqlServerDatabaseDialect", 1),
            (DIALECT.name, "MySqlDatabaseDialect", 0),
            ("query.masked", "SELECT 1", 1),
        ] {
            let problems = java_only(&Settings::from([(name, value)]), &["query.masked"]);
            assert_eq!(problems.len(), count, "{name}={value}");
        }
    }
}
