//! `klamm users`.

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{Context, bail};
use clap::{Args, Subcommand, ValueEnum};
use klamm_sdk::UserInfo;
use klamm_security::scram;
use serde_json::json;
use std::path::PathBuf;

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// List the users with SCRAM credentials (the default)
    List,
    /// Create a user, or change its password. Without --password-file the password is random and is printed
    Set {
        user: String,
        /// File with the password; `-` for standard input
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// Mechanism with which the user authenticates
        #[arg(long, value_enum, default_value_t = Mechanism::ScramSha512)]
        mechanism: Mechanism,
    },
    /// Delete a user
    Delete { user: String },
}

#[derive(Clone, Copy, ValueEnum)]
enum Mechanism {
    #[value(name = "SCRAM-SHA-256")]
    ScramSha256,
    #[value(name = "SCRAM-SHA-512")]
    ScramSha512,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let cluster = arguments.connection.cluster()?;
    match arguments.action.unwrap_or(Action::List) {
        Action::List => {
            let row = |user: &UserInfo| {
                let mechanisms: Vec<_> = user.mechanisms.iter().map(|one| one.name()).collect();
                vec![user.name.as_str().into(), mechanisms.join(", ").into()]
            };
            let rows: Vec<_> = cluster.users().await?.iter().map(row).collect();
            output::rows(arguments.output, &["USER", "MECHANISMS"], &rows)?;
            crate::staleness::note(&cluster).await;
            Ok(())
        }
        Action::Set { user, password_file, mechanism } => {
            let given = password_file.map(read_password).transpose()?;
            let password = given.clone().unwrap_or_else(random_password);
            let mechanism = match mechanism {
                Mechanism::ScramSha256 => scram::Mechanism::Sha256,
                Mechanism::ScramSha512 => scram::Mechanism::Sha512,
            };
            cluster.set_password(&user, mechanism, &password).await?;
            let name = mechanism.name();
            output::progress(format_args!(
                "user {user} has the new password, and logs in with sasl.mechanism={name}"
            ));

            let random = given.is_none().then_some(password);
            match arguments.output {
                Format::Json => output::json(&json!({"user": user, "password": random})),
                Format::Table => random.map_or(Ok(()), output::line),
            }
        }
        Action::Delete { user } => {
            let found = cluster.users().await?.into_iter().find(|one| *one.name == *user);
            let Some(found) = found else { bail!("there is no user {user}") };
            cluster.delete_user(&found).await?;
            output::done(
                arguments.output,
                format_args!("user {user} deleted"),
                &json!({"user": user, "deleted": true}),
            )
        }
    }
}

fn read_password(file: PathBuf) -> anyhow::Result<String> {
    let bytes = crate::input::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let text = klamm_types::decode_text(&bytes).with_context(|| file.display().to_string())?;
    let password = text.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        bail!("{} has no password", file.display());
    }
    Ok(password.to_owned())
}

/// A password of 122 random bits.
pub fn random_password() -> String {
    klamm_world::real::world().uuid().to_string()
}
