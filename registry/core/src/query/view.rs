//! A schema in a response.

use crate::{
    Error, Store,
    content::{Content, Guid, Object, Reference},
    record::to_json,
    resolve::invalid,
    store::{Stored, Version},
    subject::Subject,
};
use klamm_registry_formats::Format;
use serde::Serialize;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SchemaView<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<i32>,
    guid: Guid,
    schema_type: Format,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [Reference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Object>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a Object>,
    schema: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_id: Option<i32>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    aliases: &'a [&'a Subject],
}

/// How a client wants a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Shape {
    /// Protobuf as a descriptor in Base64.
    pub serialized: bool,
    /// Avro with the types of its references in it.
    pub resolved: bool,
    /// The schema alone, without an object around it.
    pub bare: bool,
}

impl<'a> SchemaView<'a> {
    pub fn new(content: &'a Content, guid: Guid) -> Self {
        Self {
            subject: None,
            version: None,
            id: None,
            guid,
            schema_type: content.format,
            references: &content.references,
            metadata: content.metadata.as_deref(),
            rule_set: content.rule_set.as_deref(),
            schema: &content.schema,
            deleted: false,
            max_id: None,
            aliases: &[],
        }
    }

    pub fn at(self, subject: &'a Subject, version: i32, id: i32) -> Self {
        Self { subject: Some(subject.as_str()), version: Some(version), id: Some(id), ..self }
    }

    pub fn with_max_id(self, max_id: Option<i32>) -> Self {
        Self { max_id, ..self }
    }

    pub fn with_aliases(self, aliases: &'a [&'a Subject]) -> Self {
        Self { aliases, ..self }
    }

    pub fn of_version(subject: &'a Subject, version: &'a Version) -> Self {
        let view =
            Self::new(&version.stored.content, version.stored.guid).at(subject, version.number, version.id);
        Self { deleted: version.deleted, ..view }
    }
}

impl Shape {
    pub fn needs_parsing(self, stored: &Stored) -> bool {
        match stored.content.format {
            Format::Protobuf => self.serialized,
            Format::Avro => self.resolved && !stored.content.references.is_empty(),
            Format::Json => false,
        }
    }

    /// `subject` is one that has the schema.
    pub fn render(
        self,
        store: &Store,
        subject: &Subject,
        stored: &Stored,
        view: SchemaView<'_>,
    ) -> Result<String, Error> {
        let converted = if self.needs_parsing(stored) {
            let schema = store.parsed(subject, stored)?;
            schema.resolved().transpose().map_err(invalid)?.or_else(|| schema.serialized())
        } else {
            None
        };
        let view = SchemaView { schema: converted.as_deref().unwrap_or(view.schema), ..view };
        Ok(if self.bare { view.schema.to_owned() } else { to_json(&view) })
    }

    pub fn render_version(
        self,
        store: &Store,
        subject: &Subject,
        version: &Version,
    ) -> Result<String, Error> {
        self.render(store, subject, &version.stored, SchemaView::of_version(subject, version))
    }
}
