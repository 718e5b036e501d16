//! The command lines of the two brokers.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// A valid cluster id: 16 bytes in URL-safe base64.
const CLUSTER_ID: &str = "a2xhbW0tY2xpZW50LXRlcw";

/// The broker under test.
#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    /// Path of `klamm-broker`.
    Klamm(PathBuf),
    /// Class path of Apache Kafka.
    Kafka(String),
}

impl Kind {
    /// `klamm` or `kafka`.
    pub fn name(&self) -> &'static str {
        match self {
            Kind::Klamm(_) => "klamm",
            Kind::Kafka(_) => "kafka",
        }
    }

    /// The command line that formats the log directories of a configuration.
    pub(crate) fn format(&self, config: &Path) -> Vec<OsString> {
        let mut words = self.program(&[], "kafka.tools.StorageTool");
        words.extend(["format", "--cluster-id", CLUSTER_ID, "--config"].map(OsString::from));
        words.push(config.into());
        words
    }

    /// The command line that starts a node.
    pub(crate) fn start(&self, config: &Path, java_options: &[String]) -> Vec<OsString> {
        let mut words = self.program(java_options, "kafka.Kafka");
        words.extend(matches!(self, Kind::Klamm(_)).then(|| "--config".into()));
        words.push(config.into());
        words
    }

    fn program(&self, java_options: &[String], class: &str) -> Vec<OsString> {
        let jars = match self {
            Kind::Klamm(program) => return vec![program.into()],
            Kind::Kafka(jars) => jars,
        };
        let options = match java_options {
            [] => vec!["-Xmx512M", "-XX:+UseSerialGC", "-Xshare:auto"],
            given => given.iter().map(String::as_str).collect(),
        };
        [&["java"][..], &options, &["-cp", jars, class]].concat().into_iter().map(OsString::from).collect()
    }
}
