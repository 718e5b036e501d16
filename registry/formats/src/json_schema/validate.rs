//! Checks a value against the graph.

use std::collections::BTreeSet;

use super::pattern::Pattern;
use super::{Bound, MAX_DEPTH, Model, Node, NodeId, Rule, describe_types, type_of};
use crate::error::shorten;
use crate::json::{self, Json, Number, Object};
use crate::limits::Budget;
use crate::schema::Order;
use crate::{BadRecord, wire};

pub fn check(model: &Model, payload: &[u8], batch: &mut Budget) -> Result<(), BadRecord> {
    validated(model, payload, batch).map(drop)
}

pub fn to_json(model: &Model, payload: &[u8]) -> Result<String, BadRecord> {
    validated(model, payload, &mut Budget::for_batch()).map(|value| value.print(Order::AsWritten))
}

fn validated(model: &Model, payload: &[u8], batch: &mut Budget) -> Result<Json, BadRecord> {
    let value = json::parse_record(wire::utf8(payload)?)?;
    // Each value of a small record may have to visit the whole schema, as an item does with a long `oneOf`.
    let for_schema =
        (model.nodes.len().saturating_mul(payload.len()) / 128).min(8 << 10) + model.nodes.len() / 16;
    // Nested counts can backtrack for long even in a short text.
    let for_patterns = if model.has_patterns { 1 << 10 } else { 0 };
    batch.lend(payload.len() + for_schema + for_patterns, |budget| {
        let result = Validator { nodes: &model.nodes, budget, depth: 0 }.node(model.root, &value, &mut None);
        // Without steps every check fails, and below a `not` that would look like a success.
        if budget.is_spent() { Err(BadRecord::too_costly()) } else { result }
    })?;
    Ok(value)
}

/// The answer has no meaning if the budget is spent afterwards.
pub(super) fn accepts(nodes: &[Node], id: NodeId, value: &Json, budget: &mut Budget, depth: usize) -> bool {
    Validator { nodes, budget, depth }.node(id, value, &mut None).is_ok()
}

/// The positions of the members or items that a keyword has evaluated. `None` if no keyword asks for them.
type Evaluated = Option<BTreeSet<usize>>;

struct Validator<'a> {
    nodes: &'a [Node],
    budget: &'a mut Budget,
    depth: usize,
}

impl Validator<'_> {
    fn node(&mut self, id: NodeId, value: &Json, evaluated: &mut Evaluated) -> Result<(), BadRecord> {
        if !self.budget.spend(if self.depth < MAX_DEPTH { 1 } else { usize::MAX }) {
            return Err(BadRecord::too_costly());
        }
        let node = &self.nodes[id];
        self.depth += 1;
        let result = match (&node.rule, value) {
            (Rule::All, _) => node.children.iter().try_for_each(|child| self.node(*child, value, evaluated)),
            (Rule::AnyOf | Rule::OneOf, _) => self.alternatives(node, value, evaluated),
            (Rule::Members { names, patterns }, Json::Object(object)) => {
                self.members(node, names, patterns, object, evaluated)
            }
            (Rule::Items { prefix }, Json::Array(items)) => self.items(node, *prefix, items, evaluated),
            (Rule::UnevaluatedMembers | Rule::UnevaluatedItems, _) => {
                self.unevaluated(node, value, evaluated)
            }
            _ if node.children.is_empty() => self.leaf(&node.rule, value),
            _ => self.conditional(node, value, evaluated),
        };
        self.depth -= 1;
        result
    }

    fn leaf(&mut self, rule: &Rule, value: &Json) -> Result<(), BadRecord> {
        if let Json::Number(digits) = value {
            self.budget.spend(digits.len() / 8);
        }
        if let Rule::Required(name) = rule {
            self.budget.spend(name.len() / 64);
        }
        let reason = match (rule, value) {
            (Rule::Type(0), _) => "the schema does not allow it".to_owned(),
            (Rule::Type(types), _) if types & type_of(value) == 0 => {
                format!("expected {}, found {}", describe_types(*types), value.kind())
            }
            (Rule::Enum(values), _) if !values.canonical.contains(&self.canonical(value)) => {
                "it is none of the allowed values".to_owned()
            }
            (Rule::Bound(bound), _) if !self.is_within(bound, value) => {
                format!("it breaks {}", bound.describe())
            }
            (Rule::MultipleOf(divisor), Json::Number(digits))
                if !Number::new(digits).is_multiple_of(divisor) =>
            {
                format!("it is no multiple of {divisor}")
            }
            (Rule::Pattern(pattern), Json::String(text)) if !pattern.matches(text, self.budget) => {
                format!("it does not match {}", shorten(&pattern.text))
            }
            (Rule::Required(name), Json::Object(object)) if object.get(name).is_none() => {
                return Err(BadRecord::new("it is required").within(name));
            }
            (Rule::Unique, Json::Array(items)) if !self.are_unique(items) => "two items are equal".to_owned(),
            _ => return Ok(()),
        };
        self.budget.spend(reason.len() / 64);
        Err(BadRecord::new(reason))
    }

    fn conditional(&mut self, node: &Node, value: &Json, evaluated: &mut Evaluated) -> Result<(), BadRecord> {
        let child = node.children[0];
        match (&node.rule, value) {
            (Rule::Not, _) if self.node(child, value, &mut None).is_ok() => {
                Err(BadRecord::new("it matches \"not\""))
            }
            (Rule::If, _) => {
                let branch = if self.attempt(child, value, evaluated).is_ok() { 1 } else { 2 };
                self.node(node.children[branch], value, evaluated)
            }
            (Rule::Dependent(name), Json::Object(object)) if object.get(name).is_some() => {
                self.node(child, value, evaluated)
            }
            (Rule::PropertyNames, Json::Object(object)) => {
                object.iter(Order::AsWritten).try_for_each(|(name, _)| {
                    self.budget.spend(name.len() / 64);
                    self.node(child, &Json::String(name.to_owned()), &mut None)
                        .map_err(|bad| bad.within(name))
                })
            }
            (Rule::Contains { min, max }, Json::Array(items)) => {
                let found: Vec<usize> =
                    (0..items.len()).filter(|at| self.node(child, &items[*at], &mut None).is_ok()).collect();
                evaluated.iter_mut().for_each(|evaluated| evaluated.extend(&found));
                let is_within = (*min..=max.unwrap_or(u64::MAX)).contains(&(found.len() as u64));
                is_within
                    .then_some(())
                    .ok_or_else(|| BadRecord::new("too few or too many items match \"contains\""))
            }
            _ => Ok(()),
        }
    }

    fn alternatives(
        &mut self,
        node: &Node,
        value: &Json,
        evaluated: &mut Evaluated,
    ) -> Result<(), BadRecord> {
        let (mut matches, mut deepest) = (0, BadRecord::new("it matches none of the alternatives"));
        let candidates = match &node.by_value {
            Some(index) => index.get(&self.canonical(value)).map_or(&[][..], Vec::as_slice),
            None => &node.children,
        };
        for child in candidates {
            match self.attempt(*child, value, evaluated) {
                Ok(()) if node.rule == Rule::AnyOf && evaluated.is_none() => return Ok(()),
                Ok(()) => matches += 1,
                Err(bad) if self.budget.is_spent() => return Err(bad),
                Err(bad) if bad.depth() > deepest.depth() => deepest = bad,
                Err(_) => {}
            }
        }
        match matches {
            0 => Err(deepest),
            2.. if node.rule == Rule::OneOf => {
                Err(BadRecord::new("it matches several alternatives of \"oneOf\""))
            }
            _ => Ok(()),
        }
    }

    /// A subschema that fails has evaluated nothing.
    fn attempt(&mut self, id: NodeId, value: &Json, evaluated: &mut Evaluated) -> Result<(), BadRecord> {
        let mut own = evaluated.as_ref().map(|_| BTreeSet::new());
        self.node(id, value, &mut own)?;
        if let (Some(evaluated), Some(own)) = (evaluated, own) {
            self.budget.spend(own.len());
            evaluated.extend(own);
        }
        Ok(())
    }

    fn members(
        &mut self,
        node: &Node,
        names: &[String],
        patterns: &[Pattern],
        object: &Object,
        evaluated: &mut Evaluated,
    ) -> Result<(), BadRecord> {
        for (at, (name, value)) in object.iter(Order::AsWritten).enumerate() {
            for child in schemas_of_member(node, names, patterns, name, self.budget) {
                self.node(child, value, &mut None).map_err(|bad| bad.within(name))?;
                evaluated.iter_mut().for_each(|evaluated| evaluated.extend([at]));
            }
        }
        Ok(())
    }

    fn items(
        &mut self,
        node: &Node,
        prefix: usize,
        items: &[Json],
        evaluated: &mut Evaluated,
    ) -> Result<(), BadRecord> {
        for (at, item) in items.iter().enumerate() {
            let Some(child) = node.children.get(at.min(prefix)) else { break };
            self.node(*child, item, &mut None).map_err(|bad| bad.within(at))?;
            evaluated.iter_mut().for_each(|evaluated| evaluated.extend([at]));
        }
        Ok(())
    }

    fn unevaluated(&mut self, node: &Node, value: &Json, evaluated: &mut Evaluated) -> Result<(), BadRecord> {
        let parts: Vec<(String, &Json)> = match (&node.rule, value) {
            (Rule::UnevaluatedMembers, Json::Object(object)) => {
                object.iter(Order::AsWritten).map(|(name, value)| (shorten(name), value)).collect()
            }
            (Rule::UnevaluatedItems, Json::Array(items)) => {
                (0usize..).map(|at| at.to_string()).zip(items).collect()
            }
            _ => return self.node(node.children[0], value, evaluated),
        };
        self.budget.spend(4 * parts.len());
        let mut own = Some(BTreeSet::new());
        self.node(node.children[0], value, &mut own)?;
        let own = own.unwrap_or_default();
        for (_, (name, part)) in parts.iter().enumerate().filter(|(at, _)| !own.contains(at)) {
            self.node(node.children[1], part, &mut None).map_err(|bad| bad.within(name))?;
        }
        evaluated.iter_mut().for_each(|evaluated| evaluated.extend(0..parts.len()));
        Ok(())
    }

    fn is_within(&mut self, bound: &Bound, value: &Json) -> bool {
        let length = match value {
            _ if bound.of & type_of(value) == 0 => return true,
            Json::String(text) => {
                self.budget.spend(text.len() / 64);
                text.chars().count()
            }
            Json::Array(items) => items.len(),
            Json::Object(object) => object.len(),
            _ => return value.as_number().is_none_or(|number| bound.admits(&number)),
        };
        bound.admits(&(length as u64).into())
    }

    fn are_unique(&mut self, items: &[Json]) -> bool {
        let mut seen = BTreeSet::new();
        items.iter().all(|item| seen.insert(self.canonical(item)))
    }

    fn canonical(&mut self, value: &Json) -> String {
        let text = value.canonical();
        self.budget.spend(1 + text.len() / 8);
        text
    }
}

/// Returns the children of a `Rule::Members` that apply to the member `name`.
pub(super) fn schemas_of_member(
    node: &Node,
    names: &[String],
    patterns: &[Pattern],
    name: &str,
    budget: &mut Budget,
) -> Vec<NodeId> {
    budget.spend(1 + name.len() / 64);
    let by_name = names.binary_search_by_key(&name, String::as_str).ok();
    let by_pattern = patterns.iter().zip(names.len()..).filter(|(pattern, _)| pattern.matches(name, budget));
    let mut positions: Vec<usize> = by_name.into_iter().chain(by_pattern.map(|(_, at)| at)).collect();
    if positions.is_empty() {
        positions.push(names.len() + patterns.len());
    }
    positions.into_iter().filter_map(|at| node.children.get(at).copied()).collect()
}
