//! Divides the rows of a batch into statements.

use super::{
    plan::Plan,
    statement::{Action, Limits, Row, Target},
};
use crate::database::Statement;
use std::{borrow::Cow, sync::Arc};

/// Consecutive records with the same plan.
pub struct Run {
    pub plan: Arc<Plan>,
    pub rows: Vec<Row>,
    /// It precedes the rows.
    pub moving: Option<Statement>,
}

impl Run {
    /// True if other statements must precede those of its rows.
    pub fn has_preface(&self) -> bool {
        self.moving.is_some() || self.plan.adoption.is_some()
    }
}

/// The rows of one statement.
pub struct Step<'a> {
    pub plan: &'a Plan,
    pub action: Action,
    pub rows: Vec<&'a Row>,
    /// In the first step of a run that [has one](Run::has_preface).
    pub preface: Option<&'a Run>,
}

impl<'a> Step<'a> {
    /// Returns as many steps as the rows need.
    pub fn split(plan: &'a Plan, action: Action, mut rows: &[&'a Row], limits: Limits) -> Vec<Self> {
        let target = target_of(plan, action);

        let mut steps = Vec::new();
        while !rows.is_empty() {
            let (first, rest) = rows.split_at(target.capacity(rows, limits));
            steps.push(Self { plan, action, rows: first.to_vec(), preface: None });
            rows = rest;
        }
        steps
    }

    pub fn target(&self) -> Cow<'a, Target> {
        target_of(self.plan, self.action)
    }

    pub fn size(&self) -> usize {
        self.rows.iter().map(|row| row.size()).sum()
    }
}

fn target_of(plan: &Plan, action: Action) -> Cow<'_, Target> {
    match action == plan.target.action {
        true => Cow::Borrowed(&plan.target),
        false => Cow::Owned(plan.target.with_action(action)),
    }
}

/// Each row is written, in the order of the records.
pub fn in_order(runs: &[Run], limits: Limits) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for run in runs.iter().filter(|run| !run.plan.target.columns.is_empty()) {
        let action = if run.plan.is_partial() { Action::Update } else { run.plan.target.action };
        let mut own = Step::split(&run.plan, action, &Vec::from_iter(&run.rows), limits);

        if let Some(first) = own.first_mut() {
            first.preface = run.has_preface().then_some(run);
        }
        steps.append(&mut own);
    }
    steps
}
