//! Prepares the columns for the schema of a record. A table with one row for each key also keeps a [`History`].

use super::{
    ColumnRules, Envelope, Memo, Need, Rows, Typed,
    column::{self, Column},
    migration::revive,
    stated::{Placement, is_whole_event},
};
use crate::{
    changes::Change,
    error::{Failure, Result},
};
use klamm_connect_columns::{Datum, Member, Shape, Slot, json};
use klamm_connect_core::evolution::{
    Alteration, Arrival, COLUMNS_HEADER, DeclaredField, Difference, History, Moment, Role, Stamp,
};
use std::sync::Arc;

const KEPT_SCHEMAS: usize = 32;

/// What [`Rows::recall`] needs to know about the table.
pub struct Background {
    pub memo: Memo,
    pub rules: Arc<ColumnRules>,
    pub is_rewritable: bool,
    pub has_keys: bool,
    /// No row is from a later record.
    pub newest_ms: i64,
}

/// A schema that agrees with the history.
pub struct Settled {
    slots: Arc<[Slot]>,
    header: Option<String>,
    placement: Option<Arc<Placement>>,
}

impl Rows {
    /// Returns the reasons why settings have no effect.
    pub fn recall(&mut self, background: Background) -> Result<Vec<String>> {
        let Background { memo, rules, is_rewritable, has_keys, newest_ms } = background;
        if has_keys && let Some((former, name)) = memo.row.find_renamed_own(&self.root) {
            return Err(Failure::Fatal(format!(
                "the table finds the row of a key by its `_kafka_*` columns: rename `{name}` back to `{former}`"
            )));
        }

        memo.row.attach(&mut self.root);
        column::index(&mut self.root);
        self.history = memo.history;
        self.former_names = memo.former_names;
        self.history.iter_mut().for_each(|history| history.dismiss_findings(rules.reviewed_ms));
        self.newest_ms = newest_ms;
        self.growth.rules = rules;
        self.growth.is_rewritable = is_rewritable;

        let mut obstacles = Vec::new();
        self.growth.apply_rules(&mut self.root, &mut obstacles);
        Ok(obstacles)
    }

    /// The current rows of keys are worth a rewrite of any size.
    pub fn set_role(&mut self, role: Role) {
        self.growth.role = role;
        self.growth.may_retype |= role != Role::Log && self.growth.is_rewritable;
    }

    /// True if a commit would change a column.
    pub fn is_altered(&self) -> bool {
        self.growth.is_altered
    }

    /// Returns the values that rows get in the columns that were added after them.
    pub fn initial_values(&self) -> Datum<'_> {
        let members = self.root.children().iter().filter_map(|column| {
            Some((column.name.as_str().into(), json::parse(column.notes.initial.as_ref()?.as_bytes()).ok()?))
        });
        Datum::Object(members.collect())
    }

    pub fn history(&self) -> Option<&History> {
        self.history.as_ref()
    }

    /// Returns true if there were any.
    pub fn dismiss_findings(&mut self) -> bool {
        let Some(history) = &mut self.history else { return false };
        let has_findings = !history.findings().is_empty();

        history.dismiss_findings(i64::MAX);
        has_findings
    }

    pub fn has_column(&self, field: &str) -> bool {
        column::find(&self.root, &self.growth.dialect.column_name(field)).is_some()
    }

    /// Returns the paths of all columns, and those of the fields whose columns a user has dropped.
    pub fn paths(&self) -> (Vec<&str>, Vec<String>) {
        let mut present = Vec::new();
        let mut dropped = Vec::new();
        let mut open = vec![&self.root];

        while let Some(column) = open.pop() {
            present.push(column.notes.path.as_str());
            dropped.extend(column.notes.dropped.iter().map(|gone| column::path_in(column, &gone.name)));
            open.extend(column.children());
        }
        (present, dropped)
    }

    /// Returns another row for a record of an outdated schema.
    pub(super) fn prepare_columns<'a>(
        &mut self,
        envelope: &Envelope<'_>,
        row: &Typed<'a>,
        change: Option<&Change<'_>>,
    ) -> Result<Option<Typed<'a>>, Need> {
        self.placement = None;
        let updated = self.follow_schema(envelope, row, change)?;

        match self.placement.clone() {
            Some(placement) => self.declare(&placement.shape)?,
            None => self.declare(&updated.as_ref().unwrap_or(row).shape)?,
        }
        Ok(updated)
    }

    /// A change event without a schema still names all columns of its table.
    fn untyped_slots(&self, members: &[Member<'_>]) -> Arc<[Slot]> {
        let fits = |slots: &&Arc<[Slot]>| {
            let fields = slots.iter().map(|slot| (slot.name.as_str(), slot.shape == Shape::Any));
            fields.eq(members.iter().map(|(name, _)| (&**name, true)))
        };

        let known = self.settled.iter().map(|known| &known.slots).find(fits).cloned();
        known.unwrap_or_else(|| members.iter().map(|(name, _)| Slot::new(&**name, Shape::Any)).collect())
    }

    fn follow_schema<'a>(
        &mut self,
        envelope: &Envelope<'_>,
        row: &Typed<'a>,
        change: Option<&Change<'_>>,
    ) -> Result<Option<Typed<'a>>, Need> {
        let role = self.growth.role;
        let header = envelope.header(COLUMNS_HEADER);
        let slots = &match (&row.shape, role, row.value.members()) {
            (Shape::Struct(slots), Role::Latest | Role::Replica, _) => slots.clone(),
            (_, Role::Replica, members @ [_, ..]) if header.is_some() => self.untyped_slots(members),
            _ => return Ok(None),
        };

        // The table skips most events that PostgreSQL repeats, so the others must not count as new.
        let at = match change.map(Change::position) {
            Some(position) if position.lsn > 0 => {
                Moment { time_ms: position.time_ms, sequence: position.lsn }
            }
            _ => Moment { time_ms: envelope.timestamp_ms.unwrap_or(-1), sequence: envelope.offset },
        };
        let is_newest = at.time_ms > self.newest_ms;
        let arrival = Arrival {
            topic: "",
            partition: envelope.partition,
            at,
            logged: None,
            is_newest,
            role,
            now_ms: self.now_ms,
        };

        let known =
            self.settled.iter().find(|one| Arc::ptr_eq(&one.slots, slots) && one.header.as_deref() == header);
        self.placement = known.and_then(|known| known.placement.clone());

        let is_known = self.placement.is_some()
            || (known.is_some() && self.history.as_ref().is_some_and(|history| history.ignores(&arrival)));
        if !is_known {
            self.follow_history(
                slots,
                header,
                &Arrival { logged: change.and_then(Change::logged), ..arrival },
            )?;
        }
        self.newest_ms = self.newest_ms.max(at.time_ms);
        if let Some(placement) = &self.placement {
            return Ok(placement.apply(row));
        }

        // A record without a field may be older than the column, and then its row has the default.
        let lacks_default = |column: &Column| {
            column.notes.initial.is_some()
                && self.history().is_some_and(|history| history.is_dropped(&column.name))
        };
        let may_be_old =
            !is_known || (role == Role::Replica && self.root.children().iter().any(lacks_default));
        Ok(may_be_old.then(|| self.update_row(row, slots, at)).flatten())
    }

    fn follow_history(
        &mut self,
        slots: &Arc<[Slot]>,
        header: Option<&str>,
        arrival: &Arrival<'_>,
    ) -> Result<(), Need> {
        let is_field = |column: &&Column| !column.notes.is_reserved && column.notes.id.is_some();
        let columns = self.root.children().iter().filter(is_field).map(column::identity);
        let is_empty = self.newest_ms == i64::MIN;
        let before = self.history.clone().unwrap_or_else(|| History::of_identities(columns, is_empty));

        let fields: Vec<_> = slots.iter().map(|slot| self.declared_field(slot)).collect();
        let is_row =
            arrival.role == Role::Replica || !is_whole_event(|name| slots.iter().any(|one| one.name == name));
        let stamp = header.filter(|_| is_row).and_then(Stamp::parse);
        let stamp = stamp.map(|stamp| stamp.with_names(|name| self.growth.dialect.column_name(name)));

        let mut transition = before.follow_stamp(&fields, arrival, stamp.as_ref());
        if let Some(targets) = transition.targets.take() {
            if transition.history != before {
                self.follow_ids(&before, transition.history.clone(), &transition.alterations)?;
            }

            let is_old = !transition.is_settled || stamp.is_none_or(|stamp| before.is_ahead_of(&stamp));
            self.placement = Some(self.place(slots, targets, is_old)?);
        } else if transition.history != before {
            if !transition.alterations.is_empty() {
                self.growth.commit_first()?;
            }
            for alteration in &transition.alterations {
                if let Alteration::SetAside { from, to } = alteration
                    && !self.set_aside(from, to)
                {
                    transition.history.add_finding(from, Difference::Returned, self.now_ms);
                }
            }

            let current = fields.iter().filter(|field| !before.is_superseded(field, arrival.at));
            for DeclaredField { identity, kind, .. } in current {
                // A field that reuses a former name does not continue the renamed column.
                if before.current_name(&identity.name) != identity.name
                    && fields.iter().any(|other| other.identity.name == before.current_name(&identity.name))
                {
                    continue;
                }
                if let Some(at) = column::find(&self.root, &identity.name) {
                    self.growth.follow_change(
                        &mut self.root.children_mut()[at],
                        [before.kind(&identity.name), *kind],
                    )?;
                }
            }
            self.settled.clear();
            self.declared.clear();
        }

        let mut found = transition.history.findings().iter().skip(before.findings().len());
        let is_swapped = found.any(|finding| finding.difference == Difference::Swapped);
        self.history = Some(transition.history);

        // The writer stops if that column is in the key. Only a stored finding can be dismissed.
        if is_swapped {
            return Err(Need::Commit);
        }
        if transition.is_settled {
            let header = header.map(str::to_owned);
            remember(
                &mut self.settled,
                Settled { slots: slots.clone(), header, placement: self.placement.clone() },
            );
        }
        Ok(())
    }

    fn declared_field(&self, slot: &Slot) -> DeclaredField {
        let mut field = slot.declared(self.growth.role);
        let renames =
            self.growth.rules.renames_in("").filter(|(_, new)| new.eq_ignore_ascii_case(&slot.name));

        field.identity.name = self.growth.dialect.column_name(&slot.name);
        field.identity.aliases.extend(renames.map(|(former, _)| self.growth.dialect.column_name(former)));
        field
    }

    /// Frees a name for a new column. Returns false if that is not possible.
    pub(super) fn set_aside(&mut self, from: &str, to: &str) -> bool {
        self.root.notes.dropped.retain(|gone| !gone.has_name(from));
        let Some(at) = column::find(&self.root, from) else { return true };
        if column::find(&self.root, to).is_some()
            || !self.growth.may_rename(&self.root.children()[at], self.growth.is_rewritable)
        {
            return false;
        }

        let column = &mut self.root.children_mut()[at];
        column.name = self.growth.rules.spell(to);
        column.notes.aliases.clear();
        column::index(&mut self.root);
        true
    }

    /// Moves the values of an old record to the columns that were set aside since, unless a user has dropped those.
    /// Later columns get their defaults, as in the database.
    fn update_row<'a>(&self, row: &Typed<'a>, slots: &[Slot], at: Moment) -> Option<Typed<'a>> {
        let history = self.history.as_ref()?;
        let column_name = |name: &str| self.growth.dialect.column_name(name);
        let superseded = slots.iter().filter(|slot| history.is_superseded(&self.declared_field(slot), at));
        let superseded: Vec<&str> = superseded.map(|slot| slot.name.as_str()).collect();
        if self.growth.role != Role::Replica && superseded.is_empty() {
            return None;
        }

        let destination = |name: &str| match history.former_column(&column_name(name), at) {
            _ if superseded.contains(&name) => None,
            Some(former) => self.has_column(former).then(|| former.to_owned()),
            None => Some(name.to_owned()),
        };

        let live: Arc<[Slot]> = slots
            .iter()
            .filter_map(|slot| Some(Slot { name: destination(&slot.name)?, ..slot.clone() }))
            .collect();
        let members = row.value.members().iter();
        let mut members: Vec<_> =
            members.filter_map(|(name, value)| Some((destination(name)?.into(), value.clone()))).collect();

        let filled: Vec<_> =
            live.iter().filter_map(|slot| column::find(&self.root, &column_name(&slot.name))).collect();
        for (at, column) in self.root.children().iter().enumerate() {
            if let Some(member) = initial_member(column)
                && !filled.contains(&at)
                && column::identity(column)
                    .names()
                    .any(|name| history.is_present(name) || history.is_dropped(name))
            {
                members.push(member);
            }
        }

        let is_redirected = history.former_columns(at).next().is_some() || !superseded.is_empty();
        let shape = if is_redirected { Shape::Struct(live) } else { row.shape.clone() };
        Some(Typed { shape, value: Datum::Object(members) })
    }

    fn declare(&mut self, shape: &Shape) -> Result<(), Need> {
        let Shape::Struct(slots) = shape else { return Ok(()) };
        if !self.declared.iter().any(|known| Arc::ptr_eq(known, slots)) {
            self.growth.declare(&mut self.root, shape, 0)?;
            self.declare_sources(shape)?;
            remember(&mut self.declared, slots.clone());
        }
        Ok(())
    }

    /// Records what makes a replica differ from its source, so that the notice outlasts this task.
    pub(super) fn add_findings(&mut self) {
        let (Some(history), Role::Replica) = (&mut self.history, self.growth.role) else { return };

        for column in self.root.children() {
            if column.notes.initial.is_some() && column.notes.id.is_none() && !self.growth.is_rewritable {
                history.add_finding(&column.name, Difference::NoBackfill, self.now_ms);
            }
        }
    }
}

/// Returns the value of a column in the rows that are older than it.
pub(super) fn initial_member(column: &Column) -> Option<Member<'static>> {
    let value = json::parse(column.notes.initial.as_ref()?.as_bytes()).unwrap_or_default();
    Some((column.name.clone().into(), own_scalar(revive(column, value))))
}

fn remember<T>(recent: &mut Vec<T>, schema: T) {
    recent.insert(0, schema);
    recent.truncate(KEPT_SCHEMAS);
}

/// For what [`revive`] makes of a scalar of JSON.
fn own_scalar(value: Datum<'_>) -> Datum<'static> {
    match value {
        Datum::Boolean(flag) => Datum::Boolean(flag),
        Datum::Long(number) => Datum::Long(number),
        Datum::Float(number) => Datum::Float(number),
        Datum::Time(nanos) => Datum::Time(nanos),
        Datum::Number(digits) => Datum::Number(digits.into_owned().into()),
        Datum::Text(text) => Datum::Text(text.into_owned().into()),
        Datum::Bytes(bytes) => Datum::Bytes(bytes.into_owned().into()),
        _ => Datum::Null,
    }
}
