//! The console of a local cluster: `klamm console` in a process of its own, which also stays after `--detach`.

use super::{addresses::Addresses, managed, security::Security};
use crate::{
    connection::{Properties, read_unresolved},
    console::READY,
    local::{
        Companion, Folder, pause,
        ports::{probe, serves_localhost},
        stop_companions, write_secret,
    },
    output,
};
use clap::Args;
use klamm_oidc::CLIENT_SECRET;
use klamm_plan::console::SECRET_VARIABLE;
use klamm_world::real::platform::NULL_DEVICE;
use serde::{Deserialize, Serialize};
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// The worker of `klamm connect`, which may start after the cluster.
pub const DEFAULT_CONNECT: &str = "http://localhost:8083";

pub const COMPANION: &str = "console";

const START_MAX: Duration = Duration::from_secs(60);

#[derive(Args, Clone, Serialize, Deserialize)]
#[group(id = "console-options")]
pub struct Options {
    /// Port of the web console; 0 is a free one
    #[arg(long, env = "KLAMM_UP_CONSOLE_PORT", value_name = "PORT", default_value_t = 3030)]
    pub console_port: u16,
    /// Start no web console
    #[arg(long, env = "KLAMM_UP_NO_CONSOLE", value_parser = clap::builder::FalseyValueParser::new())]
    pub no_console: bool,
}

/// The ways to the cluster.
pub struct Targets<'a> {
    pub bootstrap: &'a [String],
    /// The file with the security settings of clients.
    pub settings: Option<&'a Path>,
    /// The addresses of the registry that this machine reaches.
    pub registry: Option<String>,
    pub connect: Option<&'a str>,
    /// See [`super::workers::has_only_spare`].
    pub has_only_spare: bool,
    /// The worker of the other kind, if both run.
    pub second_worker: Option<&'a str>,
    /// `spec.console.basePath` of the Cluster.
    pub base_path: &'a str,
    /// `spec.console.readOnly` of the Cluster.
    pub is_read_only: bool,
    /// The client settings for `spec.console.oidc`, or none.
    pub sso: Properties,
}

/// Starts the console, unless it runs with these targets, and returns its URL.
/// A console that cannot start is reported, and does not stop the cluster.
pub async fn start(
    options: &Options,
    folder: &Folder,
    addresses: &Addresses,
    targets: Targets<'_>,
) -> anyhow::Result<Option<String>> {
    let (port, listen) = (options.console_port, SocketAddr::new(addresses.listen, options.console_port));
    if options.no_console {
        stop_companions(folder, Some(COMPANION))?;
        return Ok(None);
    }
    let Route { bootstrap, mut settings } = route(folder, addresses, &targets)?;
    let has_sso = !targets.sso.is_empty();
    if has_sso {
        settings = write_sso_settings(folder, &settings, &targets.sso)?;
    }
    // Each option is given, because the variables and the profile of this shell may name another cluster.
    let arguments = [
        "console".to_owned(),
        format!("--listen={listen}"),
        format!("--allow-host={}", addresses.hosts().join(",")),
        format!("--name={}", folder.path.file_name().unwrap_or_default().display()),
        format!("--bootstrap={}", bootstrap.join(",")),
        format!("--command-config={}", settings.display()),
        format!("--registry={}", targets.registry.unwrap_or_default()),
        format!("--connect={}", targets.connect.unwrap_or(DEFAULT_CONNECT)),
        format!("--connect={}", targets.second_worker.unwrap_or_default()),
        format!("--connect-if-up={}", if targets.has_only_spare { DEFAULT_CONNECT } else { "" }),
        format!("--applied={}", managed::file(folder).display()),
        format!("--base-path={}", targets.base_path),
    ];
    let arguments = arguments.into_iter().chain(targets.is_read_only.then(|| "--read-only".to_owned()));
    let arguments = arguments.chain(targets.connect.is_none().then(|| "--optional-connect".to_owned()));
    let url = format!("http://{}{}", addresses.advertised(port), targets.base_path);
    let mut command = Companion::command(arguments.chain(has_sso.then(|| format!("--public-url={url}"))))?;
    if Companion::find(&folder.path, COMPANION).is_some_and(|console| console.has_arguments_of(&command)) {
        return Ok(Some(url));
    }

    stop_companions(folder, Some(COMPANION))?;
    if probe(addresses.listen, port).is_err() {
        output::progress(format_args!(
            "port {port} is not free, so the cluster has no console; --console-port sets another port"
        ));
        return Ok(None);
    }

    let console = Companion::start(&folder.path, COMPANION, &mut command)?;
    let began = Instant::now();
    while !std::fs::read_to_string(&console.log)?.contains(READY) && began.elapsed() < START_MAX {
        if !console.is_running() {
            output::progress(format_args!(
                "the cluster has no console: {}",
                super::broker::last_line(&console.log)
            ));
            console.forget();
            return Ok(None);
        }
        tokio::time::sleep(pause(began)).await;
    }
    Ok(Some(url))
}

/// Returns a file with the connection of `base` and with `sso`. A console that has other settings is stopped.
fn write_sso_settings(folder: &Folder, base: &Path, sso: &Properties) -> anyhow::Result<PathBuf> {
    let file = folder.path.join("console-sso.properties");
    let former = if file.exists() { read_unresolved(&file)? } else { Properties::new() };

    let mut settings = read_unresolved(base)?;
    settings.retain(|name, _| name == "security.protocol" || name.starts_with("ssl.truststore."));
    settings.extend(sso.clone());

    // A later call may lack the variable.
    let is_same_client = sso.iter().all(|(name, value)| former.get(name) == Some(value));
    let secret =
        std::env::var(SECRET_VARIABLE).ok().or(former.get(CLIENT_SECRET).filter(|_| is_same_client).cloned());
    settings.extend(secret.map(|secret| (CLIENT_SECRET.to_owned(), secret)));

    if settings != former {
        stop_companions(folder, Some(COMPANION))?;
        write_secret(&file, &klamm_plan::connect::properties(&settings))?;
    }
    Ok(file)
}

struct Route {
    bootstrap: Vec<String>,
    settings: PathBuf,
}

/// An advertised name may lead here only from elsewhere, as behind NAT or a container's published ports. The console
/// then uses the listeners between the brokers, which know the same users.
fn route(folder: &Folder, addresses: &Addresses, targets: &Targets<'_>) -> anyhow::Result<Route> {
    let mut route = Route {
        bootstrap: targets.bootstrap.to_vec(),
        settings: targets.settings.unwrap_or(Path::new(NULL_DEVICE)).to_owned(),
    };
    if !serves_localhost(addresses.listen) || addresses.hosts()[0] == "localhost" {
        return Ok(route);
    }
    route.bootstrap = folder.internal_addresses().map(|(host, port)| format!("{host}:{port}")).collect();
    if let Some(file) = targets.settings {
        let of_clients = std::fs::read_to_string(file)?;
        let is_kept =
            |line: &&str| line.starts_with("ssl.truststore.") || line.starts_with("sasl.mechanism=");
        let kept: Vec<&str> = of_clients.lines().filter(is_kept).collect();
        route.settings = folder.path.join("console.properties");
        write_secret(
            &route.settings,
            &format!("security.protocol={}\n{}\n", Security::BROKERS, kept.join("\n")),
        )?;
    }
    Ok(route)
}
