//! Avro's schema resolution: can a reader's schema read all records of a writer's schema?
//!
//! A reader chooses the branch of its union by the writer's type alone, and never tries a second one. So every pair
//! of types that is reached must resolve, and a work list that visits each pair once decides it, also with cycles.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use super::encode::is_valid_default;
use super::print::describe;
use super::{Field, Kind, Logical, Model, Primitive, Type, TypeId, Unit, split_name};
use crate::Direction;
use crate::limits::Budget;
use crate::verdict::{MAX_PROBLEMS, Problem, Problems};

pub fn problems(reader: &Model, writer: &Model, direction: Direction) -> Problems {
    let mut comparison = Comparison {
        reader,
        writer,
        direction,
        open: vec![(reader.root, writer.root, "schema".to_owned())],
        seen: BTreeSet::new(),
        problems: Problems::new(),
        budget: Budget::for_comparison(),
    };
    while let Some((reader, writer, path)) = comparison.open.pop() {
        comparison.pair(reader, writer, &path);
        if !comparison.budget.spend(1) {
            return Problems::from([Problem::too_complex(&path)]);
        }
        if comparison.problems.len() >= MAX_PROBLEMS {
            break;
        }
    }
    comparison.problems
}

struct Comparison<'a> {
    reader: &'a Model,
    writer: &'a Model,
    direction: Direction,
    /// The reader's type, the writer's type, and the path of the field that has them.
    open: Vec<(TypeId, TypeId, String)>,
    seen: BTreeSet<(TypeId, TypeId)>,
    problems: Problems,
    budget: Budget,
}

impl Comparison<'_> {
    fn pair(&mut self, reader_id: TypeId, writer_id: TypeId, path: &str) {
        let (reader, writer) = (self.reader.get(reader_id), self.writer.get(writer_id));
        self.units(reader, writer, path);

        match (&reader.kind, &writer.kind) {
            (Kind::Union(readers), Kind::Union(writers)) => self.branches(readers, writers, path),
            (Kind::Union(readers), _) => self.branches(readers, &[writer_id], path),
            (_, Kind::Union(writers)) => {
                self.open.extend(writers.iter().map(|id| (reader_id, *id, path.into())))
            }
            (Kind::Array(reader), Kind::Array(writer)) | (Kind::Map(reader), Kind::Map(writer)) => {
                self.open.push((*reader, *writer, path.into()));
            }
            (Kind::Primitive(reader), Kind::Primitive(writer)) if reads(*reader, *writer) => {}
            _ if reader.name.is_some() && is_same_kind(reader, writer) => {
                if self.seen.insert((self.reader.resolve(reader_id), self.writer.resolve(writer_id))) {
                    self.named(reader, writer);
                }
            }
            _ => {
                let (read, written) = (describe(self.reader, reader_id), describe(self.writer, writer_id));
                let text = format!("{} has {read}, which cannot read {written}", self.direction.reader());
                let backward = format!("use a union with {written}, or keep the type and add another field");
                let remedy = self.direction.pick(backward, format!("keep {read}, and add another field"));
                self.problems.insert(Problem::new(path, "type-mismatch", text, remedy));
            }
        }
    }

    /// Avro's libraries take the number as it is, so 24.90 would be read as 2.490, or a time as one in 1970.
    fn units(&mut self, reader: &Type, writer: &Type, path: &str) {
        let (old, new) = self.direction.pick((writer, reader), (reader, writer));
        let (Some(before), Some(now)) = (unit(old), unit(new)) else { return };

        // The schemas of Connect's converters follow a database, and a refusal would stop its source.
        if before != now && new.property("connect.name").is_none() {
            let text = format!("the type changes from {before} to {now}");
            let remedy = format!("keep {before}, and add another field");
            self.problems.insert(Problem::new(path, "unit-mismatch", text, remedy));
        }
    }

    fn branches(&mut self, readers: &[TypeId], writers: &[TypeId], path: &str) {
        let by_label: BTreeMap<&str, TypeId> =
            readers.iter().map(|id| (self.reader.get(*id).label(), *id)).collect();
        let has_aliases =
            |id: &&TypeId| self.reader.get(**id).name.as_ref().is_some_and(|n| !n.aliases.is_empty());
        let aliased: Vec<TypeId> = readers.iter().filter(has_aliases).copied().collect();
        self.budget.spend(readers.len());
        // Java's reader takes an enum or a fixed type from another namespace only between unions of one shape.
        let has_same_shape = readers.len() == writers.len() && readers.len() > 1;
        for &writer_id in writers {
            let writer = self.writer.get(writer_id);
            let needs_full_name =
                !has_same_shape && matches!(writer.kind, Kind::Enum { .. } | Kind::Fixed(_));
            let mut find = |ids: &[TypeId], fits: fn(&Type, &Type) -> bool| {
                let has_steps = self.budget.spend(ids.len());
                ids.iter().copied().find(|id| has_steps && fits(self.reader.get(*id), writer))
            };
            let branch = find(&aliased, has_alias)
                .or_else(|| by_label.get(writer.label()).copied())
                .or_else(|| find(readers, is_substitute).filter(|_| !needs_full_name));
            if let Some(branch) = branch {
                self.open.push((branch, writer_id, path.into()));
                continue;
            }
            let written = describe(self.writer, writer_id);
            let text = format!("the union of {} has no branch for {written}", self.direction.reader());
            let backward = format!("add {written} to the union");
            let remedy =
                self.direction.pick(backward, format!("leave {written} out, and add another field for it"));
            self.problems.insert(Problem::new(path, "missing-union-branch", text, remedy));
        }
    }

    fn named(&mut self, reader: &Type, writer: &Type) {
        let (old, new) =
            self.direction.pick((writer.label(), reader.label()), (reader.label(), writer.label()));
        if split_name(old).1 != split_name(new).1 && !has_alias(reader, writer) {
            let backward = format!("add \"aliases\": [\"{old}\"], or keep the name");
            let remedy = self.direction.pick(backward, "keep the name".to_owned());
            self.problems.insert(Problem::new(
                new,
                "name-mismatch",
                format!("the type was named {old}"),
                remedy,
            ));
        }
        match (&reader.kind, &writer.kind) {
            (Kind::Record { fields: readers, .. }, Kind::Record { fields: writers, .. }) => {
                // Java's reader finds the aliases of fields by the full name of their record.
                let has_aliases = old == new || has_alias(reader, writer);
                self.fields(reader.label(), readers, writers, has_aliases);
            }
            (Kind::Enum { symbols: known, default: None }, Kind::Enum { symbols, .. }) => {
                self.symbols(writer.label(), known, symbols);
            }
            (Kind::Fixed(read), Kind::Fixed(written)) if read != written => {
                let (old, now) = self.direction.pick((written, read), (read, written));
                let text = format!("the size changes from {old} to {now}");
                self.problems.insert(Problem::new(
                    new,
                    "fixed-size-mismatch",
                    text,
                    format!("keep the size {old}"),
                ));
            }
            _ => {}
        }
    }

    fn symbols(&mut self, name: &str, known: &[String], written: &[String]) {
        self.budget.spend(known.len() + written.len());
        let known: BTreeSet<&String> = known.iter().collect();
        for symbol in written.iter().filter(|symbol| !known.contains(symbol)).take(MAX_PROBLEMS) {
            let text =
                format!("the enum of {} has neither this symbol nor a default", self.direction.reader());
            let remedy = self.direction.pick(
                "keep the symbol, or give the enum a default",
                "give the enum a default in one version, and add the symbol in the next",
            );
            self.problems.insert(Problem::new(
                &format!("{name}.{symbol}"),
                "missing-enum-symbol",
                text,
                remedy,
            ));
        }
    }

    /// An alias renames the writer's field, even if the reader has a field with the old name too.
    fn fields(&mut self, record: &str, readers: &[Field], writers: &[Field], has_aliases: bool) {
        let aliases = readers.iter().flat_map(|field| field.aliases.iter().map(|alias| (alias, &field.name)));
        let renamed: BTreeMap<&String, &String> = aliases.filter(|_| has_aliases).collect();
        self.budget.spend(readers.len() + writers.len() + renamed.len());
        let mut sources: BTreeMap<&String, Vec<&Field>> = BTreeMap::new();
        for field in writers {
            sources.entry(renamed.get(&field.name).copied().unwrap_or(&field.name)).or_default().push(field);
        }
        for field in readers {
            let path = format!("{record}.{}", field.name);
            match sources.get(&field.name).map_or(&[][..], Vec::as_slice) {
                [] => {
                    self.unwritten(field, &path);
                    // Java's check follows an alias that its reader ignores.
                    let aliased = field.aliases.iter().filter_map(|alias| sources.get(alias)).flatten();
                    self.open
                        .extend(aliased.filter(|_| !has_aliases).map(|old| (field.of, old.of, path.clone())));
                }
                [source] => self.open.push((field.of, source.of, path)),
                [first, second, ..] => {
                    let text = format!("the field stands for both {} and {}", first.name, second.name);
                    let remedy = self.direction.pick("remove the alias", "keep only one of them");
                    self.problems.insert(Problem::new(&path, "ambiguous-alias", text, remedy));
                }
            }
        }
    }

    fn unwritten(&mut self, field: &Field, path: &str) {
        let (rule, default) = match &field.default {
            Some(default) if is_valid_default(self.reader, field.of, default, &mut self.budget) => return,
            Some(_) => ("invalid-default", "a default that does not fit its type"),
            None => ("missing-default", "no default"),
        };
        let text = format!("the field is {} and has {default}", self.direction.pick("new", "removed"));
        let backward = format!("give it a default of the type {}", describe(self.reader, field.of));
        let forward = "give it a default in one version, and remove it in the next".to_owned();
        self.problems.insert(Problem::new(path, rule, text, self.direction.pick(backward, forward)));
    }
}

/// Names what the number of a decimal or a time counts.
fn unit(of: &Type) -> Option<String> {
    Some(match of.logical()? {
        Logical::Decimal(decimal) => format!("the scale {}", decimal.scale),
        Logical::Date => "days".to_owned(),
        Logical::Time(unit) | Logical::Timestamp(unit) | Logical::LocalTimestamp(unit) => match unit {
            Unit::Millis => "milliseconds".to_owned(),
            Unit::Micros => "microseconds".to_owned(),
            Unit::Nanos => "nanoseconds".to_owned(),
        },
        Logical::Uuid | Logical::Duration => return None,
    })
}

fn reads(reader: Primitive, writer: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    reader == writer
        || matches!(
            (writer, reader),
            (Int, Long | Float | Double)
                | (Long, Float | Double)
                | (Float, Double)
                | (String, Bytes)
                | (Bytes, String)
        )
}

fn is_same_kind(reader: &Type, writer: &Type) -> bool {
    discriminant(&reader.kind) == discriminant(&writer.kind)
}

fn has_alias(reader: &Type, writer: &Type) -> bool {
    let mut aliases = reader.name.iter().flat_map(|name| &name.aliases);
    is_same_kind(reader, writer) && aliases.any(|alias| alias == writer.label())
}

/// A branch that takes a type which the union lacks: a promotion, or the same name in another namespace.
fn is_substitute(reader: &Type, writer: &Type) -> bool {
    match (&reader.kind, &writer.kind) {
        (Kind::Primitive(reader), Kind::Primitive(writer)) => reads(*reader, *writer),
        _ => is_same_kind(reader, writer) && split_name(reader.label()).1 == split_name(writer.label()).1,
    }
}
