//! JDBC URLs. They may contain a password, so no message repeats one.

use super::{Dialect, PASSWORD, TIME_ZONE, URL, USER, parameters};
use crate::time::Zone;
use klamm_connect_core::{Problem, Settings, nearest};
use percent_encoding::percent_decode_str;

/// The zone of a session of MySQL for which the URL names none.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Session {
    Server,
    Utc,
    /// UTC, for a sink that has written in the server's zone before.
    NewlyUtc,
}

#[derive(Clone)]
pub struct Address {
    pub dialect: Dialect,
    /// The URL selects MariaDB's driver, whatever the server is.
    pub is_mariadb: bool,
    /// They are tried in this order.
    pub hosts: Vec<(String, u16)>,
    pub database: Option<String>,
    pub user: Option<String>,
    pub password: Option<String>,
    /// That of `db.timezone`.
    zone: Option<Zone>,
    pub session: Session,
    /// Of two with one name, the last counts.
    pub(super) parameters: Vec<(String, String)>,
}

impl Address {
    pub fn of(settings: &Settings) -> Result<Self, Problem> {
        let mut address = Self::parse(settings.text(&URL)).map_err(|why| Problem::error(URL.name, why))?;
        address.add_parameters(settings);
        let given = |value: Option<&str>| value.filter(|value| !value.is_empty()).map(str::to_owned);
        address.user = given(settings.get(&USER)).or(given(address.parameter("user"))).or(address.user);
        address.password =
            given(settings.get(&PASSWORD)).or(given(address.parameter("password"))).or(address.password);
        if let Some(name) = given(settings.get(&TIME_ZONE)) {
            address.zone = Some(Zone::named(&name).ok_or_else(|| unknown_zone(TIME_ZONE.name, &name))?);
        }
        if let Some(problem) = address.check_parameters().into_iter().find(Problem::is_java_only) {
            return Err(problem);
        }
        if address.zone.is_none()
            && let Some(name) = address.url_zone()
            && !["LOCAL", "SERVER"].contains(&name)
        {
            Zone::named(name).ok_or_else(|| unknown_zone(URL.name, name))?;
        }
        address.check_options().map_err(|why| Problem::error(URL.name, why))?;
        Ok(address)
    }

    /// Reports a database or a parameter for which only Java has a driver. A misspelled name of one of ours is none.
    pub fn java_only(settings: &Settings) -> Vec<Problem> {
        if let Ok(mut address) = Self::parse(settings.text(&URL)) {
            address.add_parameters(settings);
            return address.check_parameters().into_iter().filter(Problem::is_java_only).collect();
        }

        let url = settings.text(&URL).to_lowercase();
        let Some((driver, rest)) = url.strip_prefix("jdbc:").and_then(|rest| rest.split_once(':')) else {
            return Vec::new();
        };
        if !is_driver_name(driver) {
            return Vec::new();
        }

        // `jdbc:mysql:replication://` and the like select features of the driver.
        let is_needed = nearest(driver, ["mysql", "mariadb", "postgresql"]).is_none()
            || rest.find("://").is_some_and(|at| at > 0 && rest[..at].chars().all(char::is_alphabetic));
        Vec::from_iter(is_needed.then(|| Problem::needs_java(URL.name)))
    }

    /// Errors and warnings.
    pub fn check(settings: &Settings) -> Vec<Problem> {
        match settings.get(&URL).map(|_| Self::of(settings)) {
            Some(Ok(address)) => {
                address.check_parameters().into_iter().chain(address.check_trust()).collect()
            }
            Some(Err(problem)) => vec![problem],
            None => Vec::new(),
        }
    }

    /// The drivers also take their parameters from settings such as `connection.sslmode`. Only Connector/J prefers
    /// these to the URL.
    fn add_parameters(&mut self, settings: &Settings) {
        let overrides = self.dialect == Dialect::MySql && !self.is_mariadb;
        for (name, value) in settings.below("connection.").0 {
            if parameters::is_known(&name)
                && (self.parameter(&name).is_none() || (overrides && !value.trim().is_empty()))
            {
                self.parameters.push((name, value.trim().to_owned()));
            }
        }
    }

    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters
            .iter()
            .rfind(|(own, _)| own.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }

    /// The zone of values, if one is named. In Java that of the URL converts nothing.
    pub fn zone(&self) -> Option<Zone> {
        self.zone.clone()
    }

    /// True if MySQL's `TIMESTAMP` is an instant. Whoever names a zone gets Java's reading of the session's clock.
    pub fn has_exact_instants(&self) -> bool {
        let sets_zone =
            self.parameter("sessionVariables").is_some_and(|text| text.to_lowercase().contains("time_zone"));
        self.dialect == Dialect::MySql && self.zone.is_none() && self.session_zone().is_none() && !sets_zone
    }

    pub fn url_zone(&self) -> Option<&str> {
        self.parameter("connectionTimeZone").or(self.parameter("serverTimezone"))
    }

    pub fn flag(&self, name: &str) -> Option<bool> {
        self.parameter(name).map(|value| ["", "true", "yes", "1"].contains(&value.to_lowercase().as_str()))
    }

    fn parse(url: &str) -> Result<Self, String> {
        let (scheme, rest) = match url.split_once("://") {
            Some((scheme, rest)) => (scheme.to_lowercase(), rest.to_owned()),
            None => match url
                .strip_prefix("jdbc:postgresql:")
                .filter(|rest| *rest == "/" || !rest.starts_with('/'))
            {
                Some(database) => ("jdbc:postgresql".to_owned(), format!("localhost/{database}")),
                None => Default::default(),
            },
        };
        let (dialect, port) = match scheme.as_str() {
            "jdbc:mysql" | "jdbc:mariadb" | "jdbc:mariadb:sequential" => (Dialect::MySql, 3306),
            "jdbc:postgresql" => (Dialect::Postgres, 5432),
            _ => {
                return Err("must begin with jdbc:mysql://, jdbc:mariadb:// or jdbc:postgresql://. Other \
                            databases need the Java connector and their driver."
                    .to_owned());
            }
        };
        let (rest, query) = rest.split_once('?').unwrap_or((&rest, ""));
        let (authority, database) = rest.split_once('/').unwrap_or((rest, ""));
        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let present = |text: &str| (!text.is_empty()).then(|| decode(text));
        let parameter = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let name = name.trim_start_matches("amp;").trim();
            let value = if name == "options" { decode(&value.replace('+', " ")) } else { decode(value) };
            (name.to_owned(), value)
        };
        let hosts: Option<_> = hosts.split(',').map(|host| parse_host(host.trim(), port)).collect();
        Ok(Self {
            dialect,
            is_mariadb: scheme.starts_with("jdbc:mariadb") || query.contains("permitMysqlScheme"),
            hosts: hosts.ok_or("must have host or host:port between // and /")?,
            database: present(database),
            user: present(user),
            password: present(password),
            zone: None,
            session: Session::Server,
            parameters: query.split('&').filter(|pair| !pair.is_empty()).map(parameter).collect(),
        })
    }
}

fn unknown_zone(key: &str, name: &str) -> Problem {
    Problem::error(key, format!("{name:?} is not a time zone. Examples are UTC, Europe/Berlin and +02:00."))
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn parse_host(text: &str, default_port: u16) -> Option<(String, u16)> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !text.ends_with(']') => (host, port.parse().ok()?),
        _ => (text, default_port),
    };
    let host = if host.is_empty() { "localhost" } else { host };
    url::Host::parse(host).ok()?;
    Some((host.trim_matches(['[', ']']).to_owned(), port))
}

/// False for what a typo leaves between the first two colons, as in `jdbc:mysql//localhost:3306`.
fn is_driver_name(text: &str) -> bool {
    !["", "jdbc"].contains(&text)
        && text.chars().all(|letter| letter.is_alphanumeric() || "+-._".contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(url: &str) -> Result<Address, Problem> {
        Address::of(&Settings::from([("connection.url", url)]))
    }

    #[test]
    fn urls_of_the_drivers_are_read() {
        let address =
            parse("jdbc:mysql://a,[::1]:7/my%20shop?user=u&amp;password=p%26+&useSSL=false").unwrap();
        assert_eq!(address.hosts, [("a".to_owned(), 3306), ("::1".to_owned(), 7)]);
        assert_eq!(address.database.as_deref(), Some("my shop"));
        assert_eq!((address.user.as_deref(), address.password.as_deref()), (Some("u"), Some("p&+")));
        assert_eq!(address.flag("usessl"), Some(false));
        assert_eq!(parse("jdbc:postgresql:shop").unwrap().hosts, [("localhost".to_owned(), 5432)]);
    }

    #[test]
    fn other_drivers_need_java_and_misspelled_ones_do_not() {
        for (url, needs_java) in [
            ("jdbc:sqlite:shop.db", true),
            ("jdbc:sqlserver://db;databaseName=shop", true),
            ("jdbc:mysql:replication://a,b/shop", true),
            ("jdbc:mysql://db/shop?trustCertificateKeyStoreUrl=file:a", true),
            ("jdbc:mysql://db/shop", false),
            ("jdbc:mysql://db:port/shop", false),
            ("jdbc:postgres://db/shop", false),
            ("mysql://db/shop", false),
            ("jdbc:mysql//db:3306/shop", false),
            ("jdbc:postgresql;//db:5432/shop", false),
            ("jdbc:mysql:://db/shop", false),
            ("jdbc::mysql://db/shop", false),
            ("jdbc://db:3306/shop", false),
            ("jdbc:jdbc:mysql://db/shop", false),
            ("jdbc:aws-wrapper:mysql://db/shop", true),
        ] {
            assert_eq!(
                !Address::java_only(&[("connection.url", url)].into()).is_empty(),
                needs_java,
                "{url}"
            );
        }
    }

    #[test]
    fn bad_urls_are_not_repeated() {
        for (url, cause) in [
            ("jdbc:oracle:thin:u/secret@db", "must begin with"),
            ("jdbc:postgresql:/db:5432/shop?password=secret", "must begin with"),
            ("jdbc:mysql://u:secret/x@db/shop", "host:port"),
            ("jdbc:mysql://db/shop?password=secret&sslMode=maybe", "sslMode"),
            ("jdbc:mysql://db/shop?trustCertificateKeyStoreUrl=file:secret", "trustCertificateKeyStoreUrl"),
            ("jdbc:mysql://db/shop?serverTimezone=Mars", "not a time zone"),
        ] {
            let message = parse(url).err().unwrap().message;
            assert!(message.contains(cause) && !message.contains("secret"), "{message}");
        }
    }
}
