//! The profiles in the files `config` and `credentials` of Amazon's tools.
//!
//! The files are read only if a variable asks for them. Otherwise a forgotten `~/.aws` would replace the identity of a
//! machine or pod. As in Amazon's tools, variables win over the profile, and `credentials` wins over `config`.

use crate::{
    Options,
    options::{ENDPOINTS, REGIONS, read_text},
};
use std::{collections::BTreeMap, env, io, path::PathBuf};

const PROFILE: &str = "AWS_PROFILE";
const CONFIG_FILE: &str = "AWS_CONFIG_FILE";
const CREDENTIALS_FILE: &str = "AWS_SHARED_CREDENTIALS_FILE";
pub const VARIABLES: [&str; 3] = [PROFILE, CONFIG_FILE, CREDENTIALS_FILE];

/// Entries that give a profile another identity or address than its plain ones.
const UNSUPPORTED: [&str; 6] =
    ["role_arn", "credential_process", "sso_session", "sso_start_url", "login_session", "services"];

type Entries = BTreeMap<String, String>;

#[derive(Debug, thiserror::Error)]
pub enum ProfileError {
    #[error("cannot read {}: {cause}", path.display())]
    Unreadable { path: PathBuf, cause: io::Error },
    #[error("AWS_PROFILE is {name}, but neither {} nor {} has this profile", files[0].display(), files[1].display())]
    Missing { name: String, files: [PathBuf; 2] },
    #[error(
        "the AWS profile {name} has {entry}, which Klamm does not support: give the keys and the address as \
         variables; `aws configure export-credentials --format env` prints the keys"
    )]
    Unsupported { name: String, entry: &'static str },
}

/// Adds the values of the profile that the variables lack.
pub fn complete(mut options: Options) -> Result<Options, ProfileError> {
    if !options.has_profile() {
        return Ok(options);
    }
    let name = options.get(PROFILE).unwrap_or("default").to_owned();
    let needs_keys = !options.has_any(&["AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE"]);

    let files =
        [path_of(&options, CONFIG_FILE, "config"), path_of(&options, CREDENTIALS_FILE, "credentials")];
    let mut entries = Entries::new();
    for path in &files {
        match read_text(path) {
            Ok(text) => entries.extend(entries_of(&text, &name)),
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
            Err(cause) => return Err(ProfileError::Unreadable { path: path.clone(), cause }),
        }
    }

    let value = |entry: &str| entries.get(entry).map_or("", String::as_str);
    if needs_keys {
        if entries.is_empty() && name != "default" {
            return Err(ProfileError::Missing { name, files });
        }
        if let Some(entry) = UNSUPPORTED.into_iter().find(|entry| entries.contains_key(*entry)) {
            return Err(ProfileError::Unsupported { name, entry });
        }
        for entry in ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"] {
            options = options.with(entry, value(entry));
        }
    }
    for (entry, variables) in
        [("region", REGIONS), ("endpoint_url", ENDPOINTS), ("ca_bundle", &["AWS_CA_BUNDLE"])]
    {
        if !options.has_any(variables) {
            options = options.with(variables[0], value(entry));
        }
    }
    Ok(options)
}

fn path_of(options: &Options, variable: &str, name: &str) -> PathBuf {
    let home = env::home_dir().unwrap_or_else(|| "/".into());
    match options.get(variable) {
        Some(path) => path.strip_prefix("~/").map_or_else(|| path.into(), |rest| home.join(rest)),
        None => home.join(".aws").join(name),
    }
}

/// Returns the entries of the sections `[NAME]` and `[profile NAME]`.
fn entries_of(text: &str, name: &str) -> Entries {
    let mut entries = Entries::new();
    let mut is_wanted = false;
    // A line that is indented more than the last entry belongs to its value, like the settings below `s3 =`.
    let mut entry_indent = usize::MAX;

    for line in text.lines() {
        let indent = line.len() - line.trim_start().len();
        let line = without_comment(line).trim();
        if let Some((title, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            let title = title.trim();
            is_wanted =
                title.strip_prefix("profile ").unwrap_or(title).trim().trim_matches(['"', '\'']) == name;
            entry_indent = usize::MAX;
        } else if let Some((entry, value)) =
            line.split_once('=').filter(|_| is_wanted && indent <= entry_indent)
        {
            entries.insert(entry.trim().to_ascii_lowercase(), value.trim().to_owned());
            entry_indent = indent;
        }
    }
    entries
}

/// A comment begins a line or follows white space. The first character of a value, such as a password, begins none.
fn without_comment(line: &str) -> &str {
    let mut before_marks = line.match_indices(['#', ';']).map(|(at, _)| &line[..at]);
    let code = before_marks.find(|code| {
        let begins_value = code.split_once('=').is_some_and(|(_, value)| value.trim().is_empty());
        code.is_empty() || code.ends_with([' ', '\t']) && !begins_value
    });
    code.unwrap_or(line)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const CONFIG: &str = "[default]\nregion=a\n[ profile shop ] # ours\nRegion = b ; near\ns3 =\n  region = nested\n\
                          aws_access_key_id = old\n[profile login]\nsso_session = acme\n";
    const CREDENTIALS: &str = "\u{feff}[shop]\r\n  aws_access_key_id = id\r\n  aws_secret_access_key = #a#b=\r\n\
                               # region = c\r\n";

    #[test]
    fn a_profile_works_or_is_named() {
        let folder = env::temp_dir().join(format!("klamm-profile-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let mut files = Options::default();
        for (variable, text) in [(CONFIG_FILE, CONFIG), (CREDENTIALS_FILE, CREDENTIALS)] {
            fs::write(folder.join(variable), text).unwrap();
            files = files.with(variable, folder.join(variable).to_str().unwrap());
        }

        for (profile, variable, expected) in [
            ("shop", "OTHER", "id #a#b= b"),
            ("shop", "AWS_ACCESS_KEY_ID", "given - b"),
            ("shop", "AWS_DEFAULT_REGION", "id #a#b= -"),
            ("", "OTHER", "- - a"),
            ("login", "OTHER", "the AWS profile login has sso_session"),
            ("login", "AWS_ACCESS_KEY_ID", "given - -"),
            ("shoq", "OTHER", "AWS_PROFILE is shoq"),
        ] {
            let found = match complete(files.clone().with(PROFILE, profile).with(variable, "given")) {
                Ok(options) => ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"]
                    .map(|name| options.get(name).unwrap_or("-"))
                    .join(" "),
                Err(error) => error.to_string(),
            };
            assert_eq!(found.split(',').next(), Some(expected), "{profile}, {variable}");
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
