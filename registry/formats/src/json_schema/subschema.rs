//! The keywords of a JSON schema as they were written, for those who derive types from them.

use super::Model;
use crate::json::Json;

/// A place in a JSON schema, or in one of its references.
#[derive(Clone, Copy)]
pub struct Subschema<'a> {
    /// All keywords, also `format`, `title` and `connect.type`.
    pub json: &'a Json,
    document: &'a Json,
    model: &'a Model,
}

impl<'a> Subschema<'a> {
    pub(crate) fn root(model: &'a Model) -> Self {
        Subschema { json: &model.document, document: &model.document, model }
    }

    /// Returns the subschema of a keyword such as `items`.
    pub fn child(self, keyword: &str) -> Option<Self> {
        self.json.get(keyword).map(|json| Subschema { json, ..self })
    }

    /// Returns the subschemas of a keyword such as `oneOf`.
    pub fn children(self, keyword: &str) -> Option<Vec<Self>> {
        Some(self.json.get(keyword)?.items().iter().map(|json| Subschema { json, ..self }).collect())
    }

    pub fn properties(self) -> impl Iterator<Item = (&'a str, Self)> {
        let members = self.json.get("properties").into_iter().flat_map(Json::members);
        members.map(move |(name, json)| (name.as_str(), Subschema { json, ..self }))
    }

    pub fn requires(self, property: &str) -> bool {
        self.json
            .get("required")
            .into_iter()
            .flat_map(Json::items)
            .any(|name| name.as_str() == Some(property))
    }

    /// Returns the words of the keyword `type`.
    pub fn types(self) -> impl Iterator<Item = &'a str> {
        let types = self.json.get("type").into_iter();
        types.flat_map(|types| types.items().iter().chain([types])).filter_map(Json::as_str)
    }

    /// Follows a `$ref` that is the name of a reference, a path of members, or both. Returns `None` for other forms.
    /// References can form a cycle.
    pub fn referenced(self) -> Option<Self> {
        let reference = self.json.text("$ref")?;
        let (name, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let document = if name.is_empty() { self.document } else { self.model.imported.get(name)? };

        let mut path = pointer.split('/');
        path.next().filter(|anchor| anchor.is_empty())?;
        Some(Subschema { json: path.try_fold(document, Json::get)?, document, ..self })
    }
}
