//! The Java program that runs the worker.

use anyhow::{anyhow, bail};
use std::{ffi::OsString, path::PathBuf, process::Command};

/// Apache Kafka's Connect needs this version.
const OLDEST: u32 = 17;
const REMEDY: &str = "install it, for example with `apt install default-jre-headless`, or set JAVA_HOME";

/// Returns the `java` in `JAVA_HOME`, or else the one in the `PATH`.
pub fn find() -> anyhow::Result<PathBuf> {
    let home = std::env::var_os("JAVA_HOME").filter(|home| !home.is_empty());
    let java = home.map_or_else(|| PathBuf::from("java"), |home| PathBuf::from(home).join("bin/java"));
    let output = Command::new(&java).arg("-version").output();
    let output = output.map_err(|error| {
        anyhow!(
            "Kafka Connect needs Java {OLDEST} or newer, but {} does not start ({error}): {REMEDY}",
            java.display()
        )
    })?;
    let text = String::from_utf8_lossy(&output.stderr);
    match major_version(&text) {
        Some(version) if version >= OLDEST => Ok(java),
        Some(version) => bail!(
            "Kafka Connect needs Java {OLDEST} or newer, and {} is Java {version}: {REMEDY}",
            java.display()
        ),
        None => bail!("{} -version has failed: {}", java.display(), text.trim()),
    }
}

/// Reads the version in the output of `java -version`: `openjdk version "17.0.15" 2025-04-15`, or `java version "1.8.0_402"`.
fn major_version(text: &str) -> Option<u32> {
    let version = text.split_once(" version \"")?.1;
    let mut numbers = version.split(|letter: char| !letter.is_ascii_digit()).map(str::parse);
    match numbers.next()?.ok()? {
        1 => numbers.next()?.ok(),
        major => Some(major),
    }
}

/// Splits the options in an environment variable, as Kafka's scripts do.
pub fn options(variable: &str) -> Vec<OsString> {
    let text = std::env::var(variable).unwrap_or_default();
    text.split_whitespace().map(OsString::from).collect()
}

#[cfg(test)]
mod tests {
    use super::major_version;

    #[test]
    fn versions_of_all_vendors_are_read() {
        let check = |text: &str, expected: Option<u32>| assert_eq!(major_version(text), expected, "{text}");
        check("openjdk version \"17.0.15\" 2025-04-15\nOpenJDK Runtime Environment", Some(17));
        check("java version \"21\" 2023-09-19 LTS", Some(21));
        check("openjdk version \"25-ea\" 2025-09-16", Some(25));
        check("java version \"1.8.0_402\"", Some(8));
        check("Picked up JAVA_TOOL_OPTIONS: -Da=\"1\"\nopenjdk version \"21\"", Some(21));
        check("Error: could not find libjvm.so", None);
    }
}
