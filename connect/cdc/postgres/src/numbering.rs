//! Finds the column numbers of a relation when the stream is behind the catalog.
//!
//! A relation lists the columns of its time in the order of their numbers, and numbers are only ever appended. So it
//! has each column that still exists, up to some number. The only question is which of the dropped ones it has too.

use crate::{catalog::Attribute, pgoutput::RelationColumn};
use klamm_connect_core::evolution::TableDescription;

#[derive(Default)]
pub struct Numbering {
    pub numbers: Vec<u32>,
    /// Existing columns whose values may have been taken for those of a dropped one.
    pub doubtful: Vec<String>,
}

/// `earlier` describes a former relation. Returns `None` if the catalog has too few columns.
pub fn number(
    mut cells: &[RelationColumn],
    attributes: &[Attribute],
    earlier: &TableDescription,
) -> Option<Numbering> {
    let slots: Vec<_> = (1..).zip(attributes).collect();
    let is_named = |(number, attribute): &(u32, &Attribute), cell: &RelationColumn| {
        attribute.name == cell.name || earlier.column(*number).is_some_and(|column| column.name == cell.name)
    };
    let mut numbering = Numbering::default();

    for (place, slot) in slots.iter().enumerate() {
        let Some((cell, rest)) = cells.split_first() else { break };
        let later = &slots[place + 1..];

        if !slot.1.is_published && cells.len() <= later.len() {
            let kept: Vec<_> = later.iter().filter(|(_, attribute)| attribute.is_published).collect();
            let is_known = is_named(slot, cell);
            let is_listed = |slot: &(u32, &Attribute)| cells.iter().any(|cell| is_named(slot, cell));

            // The columns that the relation is known to have need their cells.
            let last =
                kept.iter().rposition(|one| earlier.column(one.0).is_some() || (!is_known && is_listed(one)));
            let is_next_behind =
                kept.first().is_some_and(|next| rest.iter().any(|cell| is_named(next, cell)));
            let is_spare = last.is_none_or(|last| last < rest.len()) || is_next_behind;
            if !is_spare || (!is_known && later.iter().any(|other| is_named(other, cell))) {
                continue;
            }

            let is_guess = !is_known && !is_next_behind;
            let rivals =
                kept.iter().filter(|one| is_guess && one.1.type_oid == cell.type_oid && !is_listed(one));
            numbering.doubtful.extend(rivals.map(|(_, attribute)| attribute.name.clone()));
        }

        numbering.numbers.push(slot.0);
        cells = rest;
    }
    cells.is_empty().then_some(numbering)
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_core::evolution::ColumnDescription;

    /// A letter is a column, and `-` a dropped one. The result has the numbers, and then the doubtful columns.
    #[test]
    fn a_relation_gets_the_numbers_of_its_time() {
        for (earlier, relation, catalog, expected) in [
            ("ab", "ab", "ba", "12"),
            ("abc", "abc", "a-cd", "123"),
            ("abc", "ax", "a-y", "13"),
            ("abc", "ab", "a-bd", "13"),
            ("ab", "abc", "a-b", "123"),
            ("ab", "ab", "a-b", "12"),
            ("abc", "ac", "a--", "13"),
            ("a-c", "axn", "a-yn", "134"),
            ("a-cd", "abc", "a-cd", "123"),
            ("a", "aq", "a-r", "12r"),
            ("ab", "ab", "", ""),
        ] {
            let columns = (1..).zip(earlier.chars()).filter(|(_, name)| *name != '-');
            let columns = columns.map(|(id, name)| ColumnDescription {
                id,
                name: name.into(),
                ..ColumnDescription::default()
            });
            let description = TableDescription::first("t", columns.collect(), 0);

            let cell = |name: char| RelationColumn {
                name: name.into(),
                is_identity: false,
                type_oid: 0,
                modifier: -1,
            };
            let attribute = |name: char| Attribute {
                name: name.into(),
                is_published: name != '-',
                ..Attribute::default()
            };
            let cells: Vec<_> = relation.chars().map(cell).collect();
            let attributes: Vec<_> = catalog.chars().map(attribute).collect();

            let found = number(&cells, &attributes, &description).unwrap_or_default();
            let found: String = found.numbers.iter().map(u32::to_string).chain(found.doubtful).collect();
            assert_eq!(found, expected, "{earlier} {relation} {catalog}");
        }
    }
}
