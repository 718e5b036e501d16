//! Requests that change the registry, and the records that they become.

mod delete;
mod register;

use crate::{
    Code, Error, Record, Store,
    config::{Config, Mode},
    record::to_json,
    resolve::Submission,
    rights::{Right, Rights, require, require_on_cluster},
    store::Wanted,
    subject::Subject,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Brokers send it to each other as JSON, so its names must stay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    Register {
        subject: Subject,
        sent: Box<Submission>,
    },
    DeleteSubject {
        subject: Subject,
        permanent: bool,
    },
    DeleteVersion {
        subject: Subject,
        version: Wanted,
        permanent: bool,
    },
    /// Changes the fields that are set. `None` removes all settings of the scope.
    Configure {
        scope: Subject,
        change: Option<Box<Config>>,
        /// The fields that the request sets to null.
        #[serde(default)]
        cleared: Vec<String>,
    },
    SetMode {
        scope: Subject,
        mode: Option<Mode>,
        force: bool,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// They must be appended as one batch. There are none if the store is as the command wants it.
    pub records: Vec<Record>,
    /// The body of the response, once the records are committed.
    pub answer: String,
}

impl Command {
    /// Replaces an alias with its subject. The rights are those on the result.
    #[must_use]
    pub fn without_alias(mut self, store: &Store) -> Self {
        if let Self::Register { subject, .. }
        | Self::DeleteSubject { subject, .. }
        | Self::DeleteVersion { subject, .. } = &mut self
        {
            *subject = store.without_alias(subject);
        }
        self
    }

    /// Returns true if a second execution has the same result as the first.
    #[must_use]
    pub fn is_repeatable(&self) -> bool {
        matches!(
            self,
            Self::Register { .. }
                | Self::Configure { change: Some(_), .. }
                | Self::SetMode { mode: Some(_), .. }
        )
    }

    pub fn decide(&self, store: &Store, rights: &dyn Rights) -> Result<Decision, Error> {
        let mut decision = match self {
            Self::Register { subject, sent } => register::register(store, rights, subject, sent),
            Self::DeleteSubject { subject, permanent } => {
                require(rights, Right::Delete, subject)?;
                delete::subject(store, subject, *permanent)
            }
            Self::DeleteVersion { subject, version, permanent } => {
                require(rights, Right::Delete, subject)?;
                delete::version(store, subject, *version, *permanent)
            }
            Self::Configure { scope, change, cleared } => {
                require_on_scope(rights, scope)?;
                // A topic's contract follows the alias, and its refusals quote the fields of that subject.
                let alias = change.as_ref().and_then(|change| change.alias.as_deref());
                if let Some(alias) = alias.filter(|alias| !alias.is_empty()) {
                    let target = Subject::within(scope.context(), alias);
                    if target.topic() != scope.topic() {
                        require(rights, Right::Describe, &target)?;
                    }
                }
                configure(store, scope, change.as_deref(), cleared)
            }
            Self::SetMode { scope, mode, force } => {
                // an import chooses ids, which all subjects of a context share
                if *mode == Some(Mode::Import) {
                    require_on_cluster(rights)
                } else {
                    require_on_scope(rights, scope)
                }?;
                set_mode(store, scope, *mode, *force)
            }
        }?;
        decision.records.extend(store.foreign_tombstones(&decision.records));
        if cfg!(debug_assertions) {
            store.check_decision(&decision.records);
        }
        Ok(decision)
    }
}

fn require_on_scope(rights: &dyn Rights, scope: &Subject) -> Result<(), Error> {
    scope.check()?;
    if scope.name().is_empty() {
        require_on_cluster(rights)
    } else {
        require(rights, Right::AlterConfigs, scope)
    }
}

fn require_writable(store: &Store, scope: &Subject) -> Result<(), Error> {
    let what =
        if scope.as_str().is_empty() { "The registry".to_owned() } else { format!("Subject '{scope}'") };
    match store.mode(scope) {
        Mode::ReadWrite | Mode::Import => Ok(()),
        Mode::ReadOnly | Mode::ReadOnlyOverride => {
            Err(Code::NotPermitted.because(format!("{what} is in read-only mode.")))
        }
    }
}

fn configure(
    store: &Store,
    scope: &Subject,
    change: Option<&Config>,
    cleared: &[String],
) -> Result<Decision, Error> {
    require_writable(store, scope)?;
    let old = store.own_config(scope);
    let (new, answer) = match change {
        Some(change) => {
            // a request and its echo call the level `compatibility`
            let mut echo = json!(Config { compatibility_level: None, ..change.clone() });
            if let Some(level) = change.compatibility_level {
                echo["compatibility"] = json!(level);
            }
            let kept = old.map(|old| old.without(cleared)).unwrap_or_default();
            (Some(change.clone().over(&kept)), echo.to_string())
        }
        None if old.is_none() && !scope.as_str().is_empty() => return Err(scope.not_found()),
        None => (None, to_json(&store.config(scope))),
    };
    let record =
        (new.as_ref() != old).then(|| Record::Config { scope: scope.clone(), config: new.map(Box::new) });
    Ok(Decision { records: record.into_iter().collect(), answer })
}

fn set_mode(store: &Store, scope: &Subject, mode: Option<Mode>, force: bool) -> Result<Decision, Error> {
    let old = store.own_mode(scope);
    if mode.is_none() && old.is_none() && !scope.as_str().is_empty() {
        return Err(scope.not_found());
    }
    if mode == Some(Mode::Import) && store.mode(scope) != Mode::Import && !force {
        let mut within = store.subjects().filter(|(subject, _)| scope.contains(subject));
        if within.any(|(_, versions)| versions.iter().any(|one| !one.deleted)) {
            let text =
                "Cannot import since found existing subjects. With force=true the import adds to them.";
            return Err(Code::NotPermitted.because(text));
        }
    }
    let record = (mode != old).then(|| Record::Mode { scope: scope.clone(), mode });
    let answer = json!({"mode": mode.or(old).unwrap_or_default()}).to_string();
    Ok(Decision { records: record.into_iter().collect(), answer })
}
