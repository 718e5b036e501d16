//! `klamm quotas`.

use crate::{
    configs::parse_pair,
    connection::Connection,
    output::{self, Format},
};
use anyhow::ensure;
use clap::{Args, Subcommand};
use klamm_sdk::QuotaEntity;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The types of entities, in the order of the columns.
const TYPES: [&str; 3] = ["user", "client-id", "ip"];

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
    /// List all quotas (the default)
    List,
    /// Set quotas of a user, a client id, both together, or an address
    Set {
        #[command(flatten)]
        entity: Entity,
        /// producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate or
        /// connection_creation_rate
        #[arg(required = true, value_name = "NAME=VALUE", value_parser = parse_quota)]
        quotas: Vec<(String, f64)>,
    },
    /// Delete quotas of a user, a client id, both together, or an address
    Delete {
        #[command(flatten)]
        entity: Entity,
        /// Quotas to delete [default: all]
        #[arg(value_name = "NAME")]
        names: Vec<String>,
    },
}

#[derive(Args)]
#[group(required = true, multiple = true)]
struct Entity {
    /// Name of a user
    #[arg(long, short)]
    user: Option<String>,
    /// Each user that has no quota of its own
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// A client.id
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Each client id that has no quota of its own
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,
    /// Address of a client
    #[arg(long, value_name = "ADDRESS")]
    ip: Option<String>,
    /// Each address that has no quota of its own
    #[arg(long, conflicts_with = "ip")]
    default_ip: bool,
}

impl From<Entity> for QuotaEntity {
    fn from(entity: Entity) -> Self {
        let Entity { user, default_user, client_id, default_client_id, ip, default_ip } = entity;
        let parts =
            TYPES.into_iter().zip([(user, default_user), (client_id, default_client_id), (ip, default_ip)]);
        let parts = parts.filter(|(_, (name, is_default))| name.is_some() || *is_default);
        Self(parts.map(|(kind, (name, _))| (kind.to_owned(), name)).collect())
    }
}

fn parse_quota(text: &str) -> Result<(String, f64), &'static str> {
    let (name, value) = parse_pair(text)?;
    let value = value.parse().ok().filter(|value: &f64| value.is_finite() && *value > 0.0);
    Ok((name, value.ok_or("the value is a number above 0, without a unit")?))
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let cluster = arguments.connection.cluster()?;
    let (entity, changes, verb): (QuotaEntity, BTreeMap<_, _>, _) = match arguments
        .action
        .unwrap_or(Action::List)
    {
        Action::List => {
            let mut rows = Vec::new();
            for quota in cluster.quotas().await? {
                let name = |kind| match quota.entity.0.get(kind) {
                    Some(name) => json!(name.as_deref().unwrap_or("<default>")),
                    None if arguments.output == Format::Table => json!("-"),
                    None => Value::Null,
                };
                let row = |(key, value)| [&TYPES.map(name)[..], &[json!(key), number(value)]].concat();
                rows.extend(quota.values.iter().map(|(key, value)| row((key, *value))));
            }
            output::rows(arguments.output, &["USER", "CLIENT-ID", "IP", "QUOTA", "VALUE"], &rows)?;
            crate::staleness::note(&cluster).await;
            return Ok(());
        }
        Action::Set { entity, quotas } => {
            (entity.into(), quotas.into_iter().map(|(name, value)| (name, Some(value))).collect(), "set")
        }
        Action::Delete { entity, names } => {
            let entity = QuotaEntity::from(entity);
            let own = cluster.quotas().await?.into_iter().filter(|quota| quota.entity == entity);
            let keys = own.flat_map(|quota| quota.values.into_keys());
            let changes: BTreeMap<_, _> =
                keys.filter(|key| names.is_empty() || names.contains(key)).map(|key| (key, None)).collect();
            let has_all = !changes.is_empty() && names.iter().all(|name| changes.contains_key(name));
            ensure!(has_all, "{entity} has no such quota; `klamm quotas` lists all");
            (entity, changes, "deleted")
        }
    };
    cluster.alter_quotas(&entity, &changes).await?;
    let names: Vec<&str> = changes.keys().map(String::as_str).collect();
    output::done(
        arguments.output,
        format_args!("{verb} for {entity}: {}", names.join(", ")),
        &json!({verb: names}),
    )
}

/// A whole number has no `.0`.
fn number(value: f64) -> Value {
    if value.fract() == 0.0 && value.abs() < 1e18 { json!(value as i64) } else { json!(value) }
}
