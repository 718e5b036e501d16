//! Which of a connector's SMTs get the records of a table.

use crate::{Config, TableName, filter::patterns, records::table_topic};
use klamm_connect_core::{Problem, common};

impl Config {
    /// True unless it is certain that no EventRouter gets the table's records.
    pub fn is_outbox(&self, table: &TableName) -> Result<bool, Problem> {
        self.reaches_router(table, true)
    }

    /// True if an EventRouter gets the table's records, provided that no earlier transform changes their topic.
    pub fn is_routed(&self, table: &TableName) -> Result<bool, Problem> {
        self.reaches_router(table, false)
    }

    #[must_use]
    pub fn has_router(&self) -> bool {
        let kind = |name: &&str| self.settings.0.get(&format!("transforms.{name}.type"));
        let transforms = self.settings.list(&common::TRANSFORMS);
        transforms.iter().filter_map(kind).any(|kind| kind.trim().ends_with("EventRouter"))
    }

    fn reaches_router(&self, table: &TableName, may_be_renamed: bool) -> Result<bool, Problem> {
        for (place, transform) in self.settings.list(&common::TRANSFORMS).into_iter().enumerate() {
            if self.text(&format!("transforms.{transform}.type")).ends_with("EventRouter")
                && ((may_be_renamed && place > 0) || self.matches_predicate(transform, table)? != Some(false))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The SMTs that get the table's records. Behind a router, the topic that a predicate sees is unknown, and its SMT
    /// counts as `if_unknown`.
    pub(crate) fn transforms_of(&self, table: &TableName, if_unknown: bool) -> Result<Vec<&str>, Problem> {
        let mut transforms = Vec::new();
        let mut is_rerouted = false;

        for transform in self.settings.list(&common::TRANSFORMS) {
            let applies = self.matches_predicate(transform, table)?;
            let applies = applies.is_none_or(|matches| if is_rerouted { if_unknown } else { matches });
            transforms.extend(applies.then_some(transform));
            is_rerouted |= applies && self.text(&format!("transforms.{transform}.type")).ends_with("Router");
        }
        Ok(transforms)
    }

    /// Returns `None` if the transform has no predicate on topics.
    pub(crate) fn matches_predicate(
        &self,
        transform: &str,
        table: &TableName,
    ) -> Result<Option<bool>, Problem> {
        let own = |name: &str| self.text(&format!("transforms.{transform}.{name}"));
        let pattern = self.text(&format!("predicates.{}.pattern", own("predicate")));
        if pattern.is_empty() {
            return Ok(None);
        }

        let matches =
            patterns("predicates", &pattern.replace(',', "\\,"))?.matches(&table_topic(self, table))?;
        Ok(Some(matches != own("negate").eq_ignore_ascii_case("true")))
    }

    /// The settings of the SMTs that hide a field, and of their predicates.
    pub(crate) fn settings_of_hiding_transforms(&self) -> impl Iterator<Item = (&String, &String)> {
        let mut prefixes = Vec::new();
        for transform in self.settings.list(&common::TRANSFORMS) {
            if !common::HiddenFields::of_transforms(&self.settings, &[transform]).is_empty() {
                let predicate = self.text(&format!("transforms.{transform}.predicate"));
                prefixes.extend([format!("transforms.{transform}."), format!("predicates.{predicate}.")]);
            }
        }

        self.settings.0.iter().filter(move |(name, _)| prefixes.iter().any(|prefix| name.starts_with(prefix)))
    }

    fn text(&self, setting: &str) -> &str {
        self.settings.0.get(setting).map_or("", |value| value.trim())
    }
}
