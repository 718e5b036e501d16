//! Confluent's clients for the suites of the schema registry. Their sources are in `e2e/clients/registry`.

use crate::installed::{install_npm, install_python, once, write_tool};
use crate::{maven, shell};
use anyhow::Result;
use std::path::Path;
use std::process::Command;

/// Programs that start their own brokers and print TAP.
pub const SUITES: [&str; 3] = ["registry-checks", "registry-serializer-checks", "registry-kill-checks"];

/// Maven Central lacks Confluent's jars. This one has their client under another package name.
const FLINK: (&str, &str) = (
    "org/apache/flink/flink-sql-avro-confluent-registry/2.1.0/flink-sql-avro-confluent-registry-2.1.0.jar",
    "f21b26fc23f2e7d989fdbc1f319c5066605805909d884666f7b4aa40840d6dca",
);

/// This one has their converter for Avro, of release 7.0.1. It needs Guava.
const PULSAR: [(&str, &str); 3] = [
    (
        "org/apache/pulsar/kafka-connect-avro-converter-shaded/2.10.2/kafka-connect-avro-converter-shaded-2.10.2.jar",
        "6381a49d7a74851d409277dd951c028c3a2479d2b7c863bc7b1e103854054884",
    ),
    (
        "com/google/guava/guava/33.4.8-jre/guava-33.4.8-jre.jar",
        "f3d7f57f67fd622f4d468dfdd692b3a5e3909246c28017ac3263405f0fe617ed",
    ),
    (
        "com/google/guava/failureaccess/1.0.3/failureaccess-1.0.3.jar",
        "cbfc3906b19b8f55dd7cfd6dfe0aa4532e834250d7f080bd8d211a3e246b59cb",
    ),
];

/// Installs the clients of one of [`SUITES`], and writes its wrappers into `bin`. `jars` is Kafka's class path.
pub fn install(suite: &str, bin: &Path, jars: &str) -> Result<()> {
    let (cache, clients) = (shell::cache(), shell::root().join("e2e/clients"));
    let sources = clients.join("registry");
    install_python(&cache.join("registry-python"), &sources.join("requirements.txt"))?;
    let python = cache.join("registry-python/bin/python");
    let script = clients.join(format!("python/{}.py", suite.replace('-', "_")));
    write_tool(bin, suite, &format!("exec '{}' -u '{}' \"$@\"", python.display(), script.display()))?;
    if suite != "registry-serializer-checks" {
        return Ok(());
    }

    install_npm(&cache.join("registry-node"), &sources, "Confluent's serializers from npm")?;
    let (modules, script) = (cache.join("registry-node/node_modules"), sources.join("serializers.js"));
    let node = format!("NODE_PATH='{}' exec node '{}' \"$@\"", modules.display(), script.display());
    write_tool(bin, "node-serializers", &node)?;

    let program = cache.join("registry-go/serializers");
    let inputs = [sources.join("main.go"), sources.join("go.mod")];
    once(&cache.join("registry-go"), &inputs, "Confluent's serializers for Go", || {
        // They import librdkafka, so they need cgo.
        let mut go = Command::new("go");
        go.args(["build", "-buildvcs=false", "-trimpath", "-gcflags=all=-dwarf=false -l", "-o"])
            .arg(&program);
        shell::fetch(go.env("CGO_ENABLED", "1").current_dir(&sources))
    })?;
    write_tool(bin, "go-serializers", &format!("exec '{}' \"$@\"", program.display()))?;

    install_java(bin, "java", "Serializers", &[FLINK], jars)?;
    install_java(bin, "converter", "Converter", &PULSAR, jars)
}

/// Compiles our `class` against Confluent's code in `files`. Kafka's jars provide SLF4J, Jackson and Connect's API.
fn install_java(bin: &Path, name: &str, class: &str, files: &[(&str, &str)], jars: &str) -> Result<()> {
    let clients = shell::root().join("e2e/clients");
    let class_path = format!("{}:{jars}", std::env::join_paths(maven::files(files)?)?.display());
    let classes = shell::cache().join(format!("registry-{name}"));
    let source = [clients.join(format!("registry/{class}.java"))];
    once(&classes, &source, "our program on Confluent's Java code", || {
        shell::run(
            Command::new("javac").args(["-proc:none", "-cp", &class_path, "-d"]).arg(&classes).args(&source),
        )
    })?;
    let log4j = clients.join("java/log4j2.yaml");
    let java = format!(
        "exec java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile='{}' -cp '{}:{class_path}' \
         {class} \"$@\"",
        log4j.display(),
        classes.display()
    );
    write_tool(bin, &format!("{name}-serializers"), &java)
}
