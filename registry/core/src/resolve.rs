//! Parses schemas together with those that they refer to, and compares them with stored ones.

use crate::{
    Code, Error, Store,
    config::{Config, Mode},
    content::{Content, Guid, Object, Reference, merge},
    store::{Stored, Version, Wanted, targets},
    subject::Subject,
};
use klamm_registry_formats::{
    Format, Import, Level, Refusal, Schema, limits::MAX_REFERENCES, refusals_in_turn,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};

/// A schema as a client sends it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Submission {
    pub schema: Option<String>,
    pub schema_type: Option<String>,
    pub references: Option<Vec<Reference>>,
    pub metadata: Option<Box<Object>>,
    pub rule_set: Option<Box<Object>>,
    /// These three are for imports.
    pub id: Option<i32>,
    pub version: Option<i32>,
    pub guid: Option<String>,
    /// From the query of the request.
    #[serde(default)]
    pub normalize: bool,
}

/// A submission whose references exist.
pub struct Candidate {
    pub content: Content,
    /// If it does not parse, the content has the text as it was sent. Another registry may have stored that.
    pub schema: Result<Schema, Error>,
    pub ignores_order: bool,
}

pub fn invalid(reason: impl std::fmt::Display) -> Error {
    Code::InvalidSchema.because(format!("Invalid schema: {reason}"))
}

impl Submission {
    pub fn guid(&self) -> Result<Option<Guid>, Error> {
        self.guid.clone().filter(|guid| !guid.is_empty()).map(Guid::try_from).transpose().map_err(invalid)
    }
}

impl Store {
    /// `deleted` permits references to soft-deleted versions.
    pub(crate) fn candidate(
        &self,
        subject: &Subject,
        sent: &Submission,
        deleted: bool,
    ) -> Result<Candidate, Error> {
        let text = sent.schema.as_deref().filter(|text| !text.trim().is_empty());
        let text = text.ok_or_else(|| invalid("the request has no field schema, or it is empty."))?;
        let format = match sent.schema_type.as_deref().map(str::trim) {
            None | Some("") => Format::Avro,
            Some(name) => name.parse().map_err(|_| invalid("schemaType must be AVRO, PROTOBUF or JSON."))?,
        };
        let mut references = sent.references.clone().unwrap_or_default();
        if references.len() > MAX_REFERENCES {
            return Err(too_many_references());
        }
        for Reference { name, subject: target, version } in &mut references {
            let wanted = if *version == -1 { Wanted::Latest } else { Wanted::Number(*version) };
            let found = self.find(&Subject::within(subject.context(), target), wanted, deleted);
            *version = found.map_err(|_| missing_reference(name, target, *version))?.number;
        }
        let is_imported = sent.id.is_some_and(|id| id >= 0) && self.mode(subject) == Mode::Import;
        let is_normalized = !is_imported && (sent.normalize || self.config(subject).normalize == Some(true));
        if is_normalized {
            references.sort();
            references.dedup();
        }
        let (metadata, rule_set) = (sent.metadata.clone(), sent.rule_set.clone());
        let mut content = Content { format, references, metadata, rule_set, schema: String::new() };
        let parse = if is_normalized { Schema::parse_normalized } else { Schema::parse };
        let schema = parse(format, text, &self.imports(subject, &content)?).map_err(invalid);
        // Records and GUIDs of the other registry depend on the exact text.
        content.schema = schema.as_ref().ok().filter(|_| !is_imported).map_or(text, Schema::text).to_owned();
        Ok(Candidate { content, schema, ignores_order: is_normalized })
    }

    /// Parses a stored schema of `subject`, unless the cache has it.
    pub(crate) fn parsed(&self, subject: &Subject, stored: &Stored) -> Result<Schema, Error> {
        if let Some(parsed) = self.cache.get(stored) {
            return parsed.map_err(invalid);
        }
        let content = &stored.content;
        let parsed = Schema::parse(content.format, &content.schema, &self.imports(subject, content)?);
        self.cache.insert(stored, parsed.clone());
        parsed.map_err(invalid)
    }

    /// Visits each name once, so that it ends on a cycle too. Where two references have one name, the nearer one wins.
    fn imports<'a>(&'a self, subject: &Subject, content: &'a Content) -> Result<Vec<Import<'a>>, Error> {
        let (mut imports, mut names) = (Vec::new(), BTreeSet::new());
        let mut pending = VecDeque::from([(subject.clone(), content)]);
        while let Some((subject, content)) = pending.pop_front() {
            for (Reference { name, .. }, place) in content.references.iter().zip(targets(&subject, content)) {
                if !names.insert(name) {
                    continue;
                }
                if names.len() > MAX_REFERENCES {
                    return Err(too_many_references());
                }
                let found = self.version(&place);
                let found =
                    found.ok_or_else(|| missing_reference(name, place.subject.as_str(), place.version))?;
                imports.push(Import { name, text: &found.stored.content.schema });
                pending.push_back((place.subject, &found.stored.content));
            }
        }
        Ok(imports)
    }

    /// The reasons why the candidate may not follow the subject's versions.
    pub(crate) fn refusals_of(
        &self,
        subject: &Subject,
        config: &Config,
        new: &Candidate,
    ) -> Result<Vec<Refusal>, Error> {
        let group = config.compatibility_group.as_deref();
        let in_group = |one: &&Version| {
            group.is_none_or(|key| one.stored.content.property(key) == new.content.property(key))
        };
        let mut earlier: Vec<_> = self.visible(subject, false).filter(in_group).collect();
        if !config.level().is_transitive() {
            earlier.drain(..earlier.len().saturating_sub(1));
        }
        self.refusals_against(subject, config.level(), new, &earlier)
    }

    pub(crate) fn refusals_against(
        &self,
        subject: &Subject,
        level: Level,
        new: &Candidate,
        earlier: &[&Version],
    ) -> Result<Vec<Refusal>, Error> {
        let schema = new.schema.clone()?;
        if level == Level::None {
            return Ok(Vec::new());
        }
        let parsed = earlier.iter().map(|Version { number, stored, .. }| {
            let unreadable = |error| {
                Code::InvalidSchema.because(format!(
                    "Version {number} of '{subject}' cannot be compared. Delete it, or set the level NONE. {error}"
                ))
            };
            Ok((*number, self.parsed(subject, stored).map_err(unreadable)?))
        });
        refusals_in_turn(level, &schema, parsed)
    }
}

impl Candidate {
    /// Fails unless the candidate may become a new version.
    pub fn check_as_new(&self, config: &Config) -> Result<(), Error> {
        let schema = self.schema.clone()?;
        if config.validate_new_schemas == Some(false) {
            return Ok(());
        }
        schema
            .check_as_new()
            .map_err(|error| invalid(format!("{error}. Correct it, or set validateNewSchemas to false.")))
    }

    /// Metadata and rules that a submission omits are those of the latest version. The settings add theirs.
    pub fn complete(&mut self, config: &Config, latest: Option<&Version>) {
        let (content, latest) = (&mut self.content, latest.map(|latest| &latest.stored.content));
        let metadata = content.metadata.as_deref().or(latest.and_then(|old| old.metadata.as_deref()));
        content.metadata =
            merge([config.default_metadata.as_ref(), metadata, config.override_metadata.as_ref()]);
        let rule_set = content.rule_set.as_deref().or(latest.and_then(|old| old.rule_set.as_deref()));
        content.rule_set =
            merge([config.default_rule_set.as_ref(), rule_set, config.override_rule_set.as_ref()]);
    }

    /// The candidate, for a comparison under normalization.
    pub fn normalized(self) -> Self {
        Self { ignores_order: true, ..self }
    }
}

fn missing_reference(name: &str, subject: &str, version: i32) -> Error {
    invalid(format!(
        "the reference '{name}' names version {version} of the subject '{subject}', which does not exist."
    ))
}

fn too_many_references() -> Error {
    invalid(format!("it refers to more than {MAX_REFERENCES} schemas, directly or through others."))
}
