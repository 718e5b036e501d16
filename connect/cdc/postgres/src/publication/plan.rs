//! Decides for each table whether the stream has it, and what must change.

use super::{Publication, is_captured};
use crate::catalog::TableSummary;
use klamm_cdc::{Config, settings::SKIPPED};
use klamm_connect_core::Problem;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Why the stream lacks a captured table, or what is wrong with a published one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gap {
    Unpublished,
    NoIdentity,
    /// It has no identity, but [`Inserts`](super::Inserts) can publish it.
    InsertsOnly,
    /// It is [held back](super::Held).
    LeftOut,
    Unlogged,
    UnderPartitions,
    UnderRoot,
    RefusesUpdates,
    WeakKey,
    UnloggedKey,
}

impl Gap {
    pub const ALL: [Self; 10] = [
        Self::Unpublished,
        Self::NoIdentity,
        Self::InsertsOnly,
        Self::LeftOut,
        Self::Unlogged,
        Self::UnderPartitions,
        Self::UnderRoot,
        Self::RefusesUpdates,
        Self::WeakKey,
        Self::UnloggedKey,
    ];

    /// True if the table is not sent, although the publication for inserts may have it.
    pub fn stops_inserts(self) -> bool {
        matches!(self, Self::NoIdentity | Self::LeftOut)
    }

    /// False if the stream has the table, although something is wrong with it.
    pub fn omits_table(self) -> bool {
        !matches!(self, Self::RefusesUpdates | Self::WeakKey | Self::UnloggedKey)
    }
}

/// Each table is its index in the list.
#[derive(Debug, Default)]
pub struct Plan {
    /// With the membership through which each is published.
    pub streamed: Vec<(usize, u32)>,
    pub additions: Vec<usize>,
    pub removals: Vec<usize>,
    pub gaps: Vec<(Gap, usize)>,
    /// The OIDs of the partitions below a table that can have brought rows with them.
    pub attached: HashMap<usize, BTreeSet<u32>>,
    /// By OID: the names of the partitions that hold the rows of a table. A partition has itself.
    pub partitions: HashMap<u32, BTreeMap<u32, String>>,
}

impl Plan {
    pub fn new(config: &Config, publication: &Publication, tables: &[TableSummary]) -> Result<Self, Problem> {
        let captured = tables.iter().map(|table| is_captured(config, &table.table_name()));
        let captured: Vec<_> = captured.collect::<Result<_, _>>()?;

        let indexes: HashMap<_, _> =
            tables.iter().enumerate().map(|(index, table)| (table.oid, index)).collect();
        let parent = |index: &usize| indexes.get(&tables[*index].parent?).copied();
        let ancestors = |index: usize| std::iter::successors(parent(&index), parent);

        // Publishing a partitioned table publishes all its partitions.
        let mut without_identity: Vec<_> =
            (0..tables.len()).map(|index| (!tables[index].has_identity).then_some(index)).collect();
        let mut has_all_partitions = vec![true; tables.len()];
        for (index, table) in tables.iter().enumerate().filter(|(_, table)| !table.is_partitioned) {
            for ancestor in ancestors(index) {
                without_identity[ancestor] =
                    without_identity[ancestor].or((!table.has_identity).then_some(index));
                has_all_partitions[ancestor] &= captured[index];
            }
        }

        let sends_deletes = !config.settings.list(&SKIPPED).contains(&"d");
        let mut plan = Self::default();
        for (index, table) in tables.iter().enumerate() {
            for ancestor in ancestors(index).filter(|_| table.was_attached) {
                plan.attached.entry(ancestor).or_default().insert(table.oid);
            }
            if table.parent.is_some() && !table.is_partitioned {
                for owner in ancestors(index).chain([index]) {
                    plan.partitions
                        .entry(tables[owner].oid)
                        .or_default()
                        .insert(table.oid, table.name.clone());
                }
            }
            if publication.is_managed && table.membership.is_some() && without_identity[index].is_some() {
                plan.removals.push(index);
            }

            let membership =
                table.membership.or_else(|| ancestors(index).find_map(|above| tables[above].membership));
            if membership.is_some() && publication.needs_identity() && !table.is_safe_to_publish() {
                plan.gaps.push((Gap::RefusesUpdates, index));
            }
            if !captured[index] {
                continue;
            }

            if table.has_identity
                && table.has_weak_key
                && !config.has_custom_key(&table.table_name(), &table.columns)
            {
                plan.gaps.push((Gap::WeakKey, index));
            }
            if sends_deletes && config.has_custom_key(&table.table_name(), &table.unlogged_columns) {
                plan.gaps.push((Gap::UnloggedKey, index));
            }

            let root = ancestors(index)
                .filter(|above| captured[*above] || tables[*above].membership.is_some())
                .last();

            if let Some(root) = root.filter(|_| publication.is_via_root) {
                plan.gaps.extend((!captured[root]).then_some((Gap::UnderRoot, index)));
            } else if table.is_partitioned && !publication.is_via_root {
                plan.gaps.extend((!has_all_partitions[index]).then_some((Gap::UnderPartitions, index)));
            } else if !table.is_logged {
                plan.gaps.push((Gap::Unlogged, index));
            } else if let Some(membership) = membership {
                plan.streamed.push((index, membership));
            } else if let Some(culprit) = without_identity[index] {
                let can_publish = publication.is_managed && !table.is_partitioned;
                plan.gaps.push((if can_publish { Gap::InsertsOnly } else { Gap::NoIdentity }, culprit));
            } else if publication.is_managed {
                plan.additions.push(index);
            } else {
                plan.gaps.push((Gap::Unpublished, index));
            }
        }
        Ok(plan)
    }
}
