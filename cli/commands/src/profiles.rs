//! `klamm profiles`. A profile is a `client.properties` in the user's folder of configuration.

use crate::{
    configs::parse_pair,
    connection::{Properties, parse_bootstrap, read_unresolved},
    local::write_secret,
    output::{self, Format},
};
use anyhow::{Context, anyhow, ensure};
use clap::{Args, Subcommand};
use klamm_world::real::platform;
use serde_json::json;
use std::{
    fs,
    path::{Path, PathBuf},
};

const EXTENSION: &str = ".properties";
const BOOTSTRAP: &str = "bootstrap.servers";

/// `klamm profiles show` prints the settings with these endings. Any other one can hold a secret.
const PUBLIC: [&str; 9] = [
    ".servers",
    ".protocol",
    ".mechanism",
    ".location",
    ".type",
    ".class",
    ".scope",
    "client.id",
    "config.providers",
];

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// List the profiles (the default)
    List,
    /// Save a profile, or change one
    Add(Addition),
    /// Make a profile the one for commands that name no cluster
    Use {
        #[arg(value_parser = parse_name, required_unless_present = "none")]
        profile: Option<String>,
        /// Use no profile
        #[arg(long, conflicts_with = "profile")]
        none: bool,
    },
    /// Show the settings of a profile, without its secrets
    Show {
        #[arg(value_parser = parse_name)]
        profile: String,
    },
    /// Delete a profile
    Delete {
        #[arg(value_parser = parse_name)]
        profile: String,
    },
}

#[derive(Args)]
struct Addition {
    #[arg(value_parser = parse_name)]
    profile: String,
    /// Addresses of one or more brokers: host:port, separated by commas
    #[arg(long, short, alias = "bootstrap-server", value_name = "ADDRESSES")]
    bootstrap: Option<String>,
    /// File with settings of Kafka's clients; they replace those of the profile
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Further setting, such as schema.registry.url; can be given several times
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    set: Vec<(String, String)>,
    /// Also make it the current profile
    #[arg(long = "use")]
    is_used: bool,
}

pub fn parse_name(name: &str) -> Result<String, &'static str> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    match is_plain && (1..=200).contains(&name.len()) && !name.starts_with(['.', '-']) {
        true => Ok(name.to_owned()),
        false => Err("a name has letters and digits, and after the first one also '.', '_' and '-'"),
    }
}

fn folder() -> PathBuf {
    let base = std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    base.unwrap_or_else(|| std::env::home_dir().unwrap_or_else(|| "/".into()).join(".config"))
        .join("klamm/profiles")
}

pub fn file(name: &str) -> PathBuf {
    folder().join(format!("{name}{EXTENSION}"))
}

/// The tokens of `klamm login`.
pub fn tokens_file(name: &str) -> PathBuf {
    folder().join(format!("{name}.tokens"))
}

pub fn delete_tokens(name: &str) -> anyhow::Result<()> {
    match fs::remove_file(tokens_file(name)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        deleted => deleted.with_context(|| format!("cannot delete the tokens of the profile {name}")),
    }
}

fn current_file() -> PathBuf {
    folder().join("current")
}

pub fn current() -> Option<String> {
    parse_name(fs::read_to_string(current_file()).ok()?.trim()).ok()
}

pub fn names() -> Vec<String> {
    let entries = fs::read_dir(folder()).into_iter().flatten().flatten();
    let name = |entry: fs::DirEntry| parse_name(entry.file_name().to_str()?.strip_suffix(EXTENSION)?).ok();
    let mut names: Vec<String> = entries.filter_map(name).collect();
    names.sort();
    names
}

pub fn check_exists(name: &str) -> anyhow::Result<()> {
    let exists = parse_name(name).is_ok() && file(name).exists();
    ensure!(exists, "there is no profile {name}; `klamm profiles` lists them");
    Ok(())
}

pub fn run(arguments: Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    match arguments.action.unwrap_or(Action::List) {
        Action::List => {
            let (mut rows, current) = (Vec::new(), current());
            for name in names() {
                let properties = read_unresolved(&file(&name))?;
                let protocol = properties.get("security.protocol").map_or("PLAINTEXT", String::as_str);
                let is_current = current.as_ref() == Some(&name);
                rows.push(vec![
                    json!(name),
                    json!(is_current),
                    json!(properties.get(BOOTSTRAP)),
                    json!(protocol),
                ]);
            }
            output::rows(format, &["PROFILE", "CURRENT", "BOOTSTRAP", "PROTOCOL"], &rows)
        }
        Action::Add(addition) => {
            let (name, path) = (&addition.profile, save(&addition)?);
            let document = json!({"profile": name, "file": path.to_string_lossy()});
            output::done(format, format_args!("profile {name} saved in {}", path.display()), &document)
        }
        Action::Use { profile, .. } => {
            profile.as_deref().map(check_exists).transpose()?;
            set_current(profile.as_deref())?;
            let text = format!("the current profile is {}", profile.as_deref().unwrap_or("none"));
            output::done(format, text, &json!({"profile": profile}))
        }
        Action::Show { profile } => {
            check_exists(&profile)?;
            let row = |(name, value): (String, String)| {
                let is_url = name.ends_with(".url") && !value.contains(['@', '?']);
                let is_public = is_url || PUBLIC.iter().any(|ending| name.ends_with(ending));
                vec![json!(name), json!(if is_public { &value } else { "(hidden)" })]
            };
            let rows: Vec<_> = read_unresolved(&file(&profile))?.into_iter().map(row).collect();
            output::rows(format, &["SETTING", "VALUE"], &rows)
        }
        Action::Delete { profile } => {
            check_exists(&profile)?;
            if current().as_ref() == Some(&profile) {
                set_current(None)?;
            }
            delete_tokens(&profile)?;
            fs::remove_file(file(&profile))
                .with_context(|| format!("cannot delete the profile {profile}"))?;
            output::done(format, format_args!("profile {profile} deleted"), &json!({"profile": profile}))
        }
    }
}

fn save(addition: &Addition) -> anyhow::Result<PathBuf> {
    let path = file(&addition.profile);
    let mut properties = if path.exists() { read_unresolved(&path)? } else { Properties::new() };
    if let Some(source) = &addition.command_config {
        properties.retain(|name, _| name == BOOTSTRAP);
        properties.extend(read_unresolved(source)?);
    }
    properties.extend(addition.set.iter().cloned());
    properties.extend(addition.bootstrap.clone().map(|addresses| (BOOTSTRAP.to_owned(), addresses)));
    let addresses =
        properties.get(BOOTSTRAP).context("the profile has no address; add --bootstrap HOST:PORT")?;
    if !addresses.contains("${") {
        parse_bootstrap(addresses).map_err(|reason| anyhow!(reason))?;
    }
    // The profile must work in any folder.
    for (name, value) in &mut properties {
        if name.ends_with(".location") && !value.trim().is_empty() && !value.contains("${") {
            *value = std::path::absolute(value.trim())?.to_string_lossy().into_owned();
        }
    }
    write(&path, &klamm_plan::connect::properties(&properties))?;
    if addition.is_used {
        set_current(Some(&addition.profile))?;
    }
    Ok(path)
}

fn set_current(name: Option<&str>) -> anyhow::Result<()> {
    write(&current_file(), name.unwrap_or_default())
}

/// A full disk leaves the old content, which may be the only copy of a password.
fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let created = platform::create_private_directory(&folder());
    created.with_context(|| format!("cannot create {}", folder().display()))?;
    let new = folder().join(format!(".new-{}", std::process::id()));
    write_secret(&new, text)?;
    fs::rename(&new, path).with_context(|| format!("cannot write {}", path.display()))
}
