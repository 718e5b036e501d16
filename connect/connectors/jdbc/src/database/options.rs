//! From the parameters of the JDBC drivers to those of sqlx.

use super::{Address, Dialect};
use klamm_http::authorities;
use sqlx::{
    ConnectOptions,
    mysql::{MySqlConnectOptions, MySqlSslMode},
    postgres::{PgConnectOptions, PgSslMode},
};
use std::time::Duration;

/// A prepared statement for a thousand rows takes megabytes in MySQL.
const CACHED_STATEMENTS: usize = 24;

/// To ignore one of these would trust other certificates than the user wants, or connect to another server.
pub(super) const REFUSED: &[&str] = &[
    "trustCertificateKeyStoreUrl",
    "clientCertificateKeyStoreUrl",
    "trustStore",
    "keyStore",
    "sslpassword",
    "socketFactory",
];

impl Address {
    pub(super) fn check_options(&self) -> Result<(), String> {
        if let Some(name) = REFUSED.iter().find(|name| self.parameter(name).is_some()) {
            return Err(format!(
                "the parameter {name} needs Java. Name PEM files in sslrootcert, sslcert and sslkey instead."
            ));
        }
        match self.dialect {
            Dialect::MySql => self.mysql_ssl_mode().map(drop),
            Dialect::Postgres => self.postgres_ssl_mode().map(drop),
        }
    }

    /// MySQL's drivers count milliseconds, and PostgreSQL's seconds.
    pub(super) fn timeout(&self, name: &str) -> Option<Duration> {
        let number: u32 = self.parameter(name)?.parse().ok().filter(|number| *number > 0)?;
        Some(Duration::from_millis(if self.dialect == Dialect::MySql { 1 } else { 1000 }) * number)
    }

    pub(super) fn mysql_options(&self, host: &str, port: u16) -> Result<MySqlConnectOptions, String> {
        let mut options = MySqlConnectOptions::new().host(host).port(port).ssl_mode(self.mysql_ssl_mode()?);
        options = options.pipes_as_concat(false).statement_cache_capacity(CACHED_STATEMENTS);
        options = with(options, self.user.as_deref(), MySqlConnectOptions::username);
        options = with(options, self.password.as_deref(), MySqlConnectOptions::password);
        options = with(options, self.database.as_deref(), MySqlConnectOptions::database);
        let authority = self.parameter("sslrootcert").or(self.parameter("serverSslCert"));
        let verifies =
            matches!(options.get_ssl_mode(), MySqlSslMode::VerifyCa | MySqlSslMode::VerifyIdentity);
        if verifies && authority.is_none() {
            options = options.ssl_ca_from_pem(authorities::load_as_pem().into_bytes());
        }
        options = with(options, authority, MySqlConnectOptions::ssl_ca);
        options = with(options, self.parameter("sslcert"), MySqlConnectOptions::ssl_client_cert);
        options = with(options, self.parameter("sslkey"), MySqlConnectOptions::ssl_client_key);
        Ok(options.disable_statement_logging())
    }

    pub(super) fn postgres_options(&self, host: &str, port: u16) -> Result<PgConnectOptions, String> {
        let mut options = PgConnectOptions::new_without_pgpass().host(host).port(port);
        options = options.ssl_mode(self.postgres_ssl_mode()?).statement_cache_capacity(CACHED_STATEMENTS);
        options = options.application_name(self.parameter("ApplicationName").unwrap_or("klamm"));
        options = with(options, self.user.as_deref(), PgConnectOptions::username);
        options = with(options, self.password.as_deref(), PgConnectOptions::password);
        options = with(options, self.database.as_deref(), PgConnectOptions::database);
        let authority = self.parameter("sslrootcert");
        let verifies = matches!(options.get_ssl_mode(), PgSslMode::VerifyCa | PgSslMode::VerifyFull);
        // sqlx has taken the file in the variable already.
        if verifies && authority.is_none() && std::env::var_os("PGSSLROOTCERT").is_none() {
            options = options.ssl_root_cert_from_pem(authorities::load_as_pem().into_bytes());
        }
        options = with(options, authority, PgConnectOptions::ssl_root_cert);
        options = with(options, self.parameter("sslcert"), PgConnectOptions::ssl_client_cert);
        options = with(options, self.parameter("sslkey"), PgConnectOptions::ssl_client_key);
        Ok(options.disable_statement_logging())
    }

    fn mysql_ssl_mode(&self) -> Result<MySqlSslMode, String> {
        let Some(mode) = self.parameter("sslMode") else {
            let verifies = self.flag("verifyServerCertificate") == Some(true)
                || self.parameter("serverSslCert").is_some();
            return Ok(match self.flag("useSSL") {
                Some(false) => MySqlSslMode::Disabled,
                _ if verifies => MySqlSslMode::VerifyCa,
                None if self.flag("requireSSL") != Some(true) => MySqlSslMode::Preferred,
                _ => MySqlSslMode::Required,
            });
        };
        match mode.to_lowercase().replace('-', "_").as_str() {
            "disabled" | "disable" => Ok(MySqlSslMode::Disabled),
            "preferred" => Ok(MySqlSslMode::Preferred),
            "required" | "trust" => Ok(MySqlSslMode::Required),
            "verify_ca" => Ok(MySqlSslMode::VerifyCa),
            "verify_identity" | "verify_full" => Ok(MySqlSslMode::VerifyIdentity),
            _ => {
                Err("sslMode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY".to_owned())
            }
        }
    }

    fn postgres_ssl_mode(&self) -> Result<PgSslMode, String> {
        let default = if self.flag("ssl") == Some(true) { "verify-full" } else { "prefer" };
        let mode = self.parameter("sslmode").unwrap_or(default).parse();
        mode.map_err(|_| {
            "sslmode must be disable, allow, prefer, require, verify-ca or verify-full".to_owned()
        })
    }
}

fn with<'a, O>(options: O, value: Option<&'a str>, set: impl FnOnce(O, &'a str) -> O) -> O {
    match value {
        Some(value) => set(options, value),
        None => options,
    }
}
