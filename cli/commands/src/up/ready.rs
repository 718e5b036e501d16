//! The message of `klamm up` when the cluster is ready.

use super::{manifest::Manifest, security::Security};
use crate::{
    local::{Folder, shell_word},
    output::Format,
};
use std::path::Path;

#[derive(Clone, Copy)]
pub enum Style {
    Text {
        is_detached: bool,
    },
    Json,
    /// The caller prints the addresses.
    Silent,
}

impl Style {
    pub fn new(format: Format, is_detached: bool) -> Self {
        match format {
            Format::Table => Self::Text { is_detached },
            Format::Json => Self::Json,
        }
    }
}

/// `hosts` has the addresses of the brokers for each advertised host. `services` are the names and URLs of
/// those that run.
pub fn message(
    manifest: &Manifest,
    hosts: &[Vec<String>],
    detached: bool,
    folder: &Folder,
    security: Option<&Security>,
    services: &[(&str, Option<String>)],
    is_standby: bool,
) -> String {
    let addresses = &hosts[0];
    let cluster = manifest.cluster.metadata.name.as_deref().unwrap_or_default();
    // A line of text could fail the consumers of any other topic.
    let topic = "hello";
    let klamm = program();
    let down = folder.down_command().replacen("klamm", &klamm, 1);
    let stop = if detached { format!("`{down}`") } else { "Ctrl-C".to_owned() };
    let is_set = |variable| std::env::var_os(variable).is_some();
    let has_other_default =
        is_set("KLAMM_BOOTSTRAP") || is_set("KLAMM_PROFILE") || crate::profiles::current().is_some();
    let is_default = addresses[0] == "localhost:9092" && !has_other_default;
    let all = addresses.join(",");
    let bootstrap = if is_default { String::new() } else { format!(" -b {all}") };
    let create = match manifest.topics.iter().all(|one| klamm_plan::topic::kafka_name(one) != topic) {
        true => format!("  {klamm} topics create {topic} --if-not-exists{bootstrap}\n"),
        false => String::new(),
    };
    let has_sso = manifest.cluster.spec.console.as_ref().is_some_and(|console| console.oidc.is_some());
    let status = format!("  {klamm} standby status{bootstrap}\n  {klamm} topics list{bootstrap}\n");
    let commands = match security {
        Some(security) if is_standby => {
            let export = format!("  export KLAMM_COMMAND_CONFIG={}\n", shell_word(&security.client_settings));
            export + &status + &logins(&all, "-L", security, has_sso)
        }
        None if is_standby => status,
        Some(security) => {
            secure_commands(&klamm, &all, &bootstrap, topic, &create, &security.client_settings)
                + &logins(&all, &format!("-C -t {topic} -e"), security, has_sso)
        }
        None => create + &commands(&klamm, &all, &bootstrap, topic),
    };
    let others = hosts[1..].iter().map(|addresses| format!("It is also at {}\n", addresses.join(",")));
    let services =
        services.iter().filter_map(|(name, url)| Some(format!("Its {name} is at {}\n", url.as_ref()?)));
    let more: String = others.chain(services).collect();
    format!(
        "\nThe cluster {cluster} is ready at {}\n{more}\nTo try it in a second terminal:\n\n{commands}\n\
         {stop} stops the cluster. Its data stays in {}\n",
        addresses.join(","),
        folder.path.display()
    )
}

/// A command that prints one line. In Windows' shell, `date` would ask for a new date.
const RECORD: &str = if cfg!(windows) { "echo hello" } else { "date" };

/// Commands that write and read a record. Each one ends by itself.
fn commands(klamm: &str, address: &str, bootstrap: &str, topic: &str) -> String {
    format!(
        "  {RECORD} | {klamm} produce {topic}{bootstrap}
  {klamm} consume {topic} --from-beginning --max 1{bootstrap}

  {RECORD} | kcat -P -b {address} -t {topic}
  kcat -C -b {address} -t {topic} -e

  kafka-console-consumer --bootstrap-server {address} --topic {topic} --from-beginning --max-messages 1
"
    )
}

/// Like [`commands`], with the user admin. `create` is the line that creates the topic, or empty.
fn secure_commands(
    klamm: &str,
    address: &str,
    bootstrap: &str,
    topic: &str,
    create: &str,
    settings: &Path,
) -> String {
    let settings = shell_word(settings);
    format!(
        "  export KLAMM_COMMAND_CONFIG={settings}
{create}  {RECORD} | {klamm} produce {topic}{bootstrap}
  {klamm} consume {topic} --from-beginning --max 1{bootstrap}
  {klamm} users set alice{bootstrap}

  kafka-console-consumer --bootstrap-server {address} --command-config {settings} --topic {topic} --from-beginning --max-messages 1
"
    )
}

/// The login of the admin for the console and librdkafka. It names the file of the password, since output gets logged.
/// The mechanism is PLAIN, because librdkafka before 2.6.1 cannot log in with SCRAM.
fn logins(addresses: &str, kcat_mode: &str, security: &Security, has_sso: bool) -> String {
    let console = if has_sso { "the console with single sign-on, and to" } else { "the console and" };
    let password = shell_word(&security.admin_password_file);
    let certificate = shell_word(&security.certificate);
    let password_text = serde_json::Value::from(security.admin_password_file.to_string_lossy());
    let certificate_text = serde_json::Value::from(security.certificate.to_string_lossy());
    format!(
        r#"
  kcat {kcat_mode} -b {addresses} -X security.protocol=SASL_SSL -X sasl.mechanism=PLAIN \
    -X sasl.username=admin -X sasl.password="$(cat {password})" -X ssl.ca.location={certificate}

The settings for Python's confluent-kafka:

  {{"bootstrap.servers": "{addresses}", "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN",
   "sasl.username": "admin", "sasl.password": open({password_text}).read(),
   "ssl.ca.location": {certificate_text}}}

Log in to {console} the schema registry as admin, with the password in {password}
"#
    )
}

/// The command that runs this program in any folder.
fn program() -> String {
    let typed = std::env::args().next().unwrap_or_default();
    let path = std::env::current_exe().ok().filter(|_| typed.contains(std::path::is_separator));
    path.map_or_else(|| "klamm".to_owned(), |path| shell_word(&path))
}

#[cfg(test)]
mod tests {
    use super::commands;

    #[test]
    fn readme_has_the_same_commands() {
        let readme = include_str!("../../../../README.md");
        for command in
            commands("klamm", "127.0.0.1:9092", "", "hello").lines().filter(|line| !line.is_empty())
        {
            assert!(readme.contains(&format!("$ {}\n", command.trim())), "{command}");
        }
    }
}
