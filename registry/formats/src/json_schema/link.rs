//! Passes over the whole graph, after all references are resolved.

use std::collections::{BTreeMap, BTreeSet};

use super::{ANYTHING, Node, NodeId, Rule};
use crate::Invalid;
use crate::limits::Budget;

/// A cycle must pass into a member or an item. Otherwise validation never ends, and the comparison could prove
/// anything by assuming it.
pub fn refuse_endless_cycles(nodes: &[Node]) -> Result<(), Invalid> {
    #[derive(Clone, Copy, PartialEq)]
    enum Visit {
        Not,
        Running,
        Done,
    }
    let mut visits = vec![Visit::Not; nodes.len()];
    // A node with the number of its children that were visited.
    let mut stack: Vec<(NodeId, usize)> = (0..nodes.len()).rev().map(|id| (id, 0)).collect();
    while let Some((id, next)) = stack.pop() {
        let node = &nodes[id];
        if visits[id] == Visit::Done || next == node.rule.in_place(node.children.len()) {
            visits[id] = Visit::Done;
            continue;
        }
        visits[id] = Visit::Running;
        let child = node.children[next];
        if visits[child] == Visit::Running {
            let reason = "the $ref leads back to itself without passing a property or an item";
            return Err(Invalid::new(format!("{}: {reason}", node.path)));
        }
        stack.extend([(id, next + 1), (child, 0)]);
    }
    Ok(())
}

/// Turns `unevaluatedProperties` into `additionalProperties` where the evaluated names are the same for all values.
/// That is its usual use, to close an `allOf`, and the comparison understands only the second keyword.
pub fn simplify_unevaluated(nodes: &mut Vec<Node>) {
    let mut budget = Budget::for_comparison();
    for id in 0..nodes.len() {
        if nodes[id].rule != Rule::UnevaluatedMembers {
            continue;
        }
        let Some((rule, count)) = evaluated_members(nodes, nodes[id].children[0], &mut budget) else {
            continue;
        };
        let children = [vec![ANYTHING; count], vec![nodes[id].children[1]]].concat();
        nodes.push(Node { rule, children, path: nodes[id].path.clone(), by_value: None });
        nodes[id].rule = Rule::All;
        nodes[id].children[1] = nodes.len() - 1;
    }
}

/// Returns the rule with all names and patterns below `start`, and their number.
fn evaluated_members(nodes: &[Node], start: NodeId, budget: &mut Budget) -> Option<(Rule, usize)> {
    let (mut all_names, mut all_patterns) = (BTreeSet::new(), Vec::new());
    let (mut open, mut seen) = (vec![start], BTreeSet::new());
    while let Some(id) = open.pop() {
        let Node { rule, children, .. } = &nodes[id];
        budget.spend(1 + 20 * children.len()).then_some(())?;
        match rule {
            Rule::All => open.extend(children.iter().filter(|child| seen.insert(**child))),
            Rule::Members { names, patterns } if children.len() == names.len() + patterns.len() => {
                budget.spend(names.iter().map(String::len).sum::<usize>() / 8).then_some(())?;
                all_names.extend(names.iter().cloned());
                all_patterns.extend(patterns.iter().cloned());
            }
            Rule::Members { .. } => return None,
            _ if rule.in_place(children.len()) > 0 && *rule != Rule::Not => return None,
            _ => {}
        }
    }
    let count = all_names.len() + all_patterns.len();
    Some((Rule::Members { names: all_names.into_iter().collect(), patterns: all_patterns }, count))
}

/// A `oneOf` of `const` is the usual way to give titles to the values of an enum. With an index it is as cheap.
pub fn index_alternatives(nodes: &mut [Node]) {
    for id in 0..nodes.len() {
        if matches!(nodes[id].rule, Rule::AnyOf | Rule::OneOf) {
            nodes[id].by_value = by_value(nodes, &nodes[id].children);
        }
    }
}

fn by_value(nodes: &[Node], branches: &[NodeId]) -> Option<BTreeMap<String, Vec<NodeId>>> {
    let mut index: BTreeMap<String, Vec<NodeId>> = BTreeMap::new();
    for branch in branches {
        let values = nodes[*branch].children.iter().find_map(|keyword| match &nodes[*keyword].rule {
            Rule::Enum(values) => Some(values),
            _ => None,
        })?;
        for value in &values.canonical {
            index.entry(value.clone()).or_default().push(*branch);
        }
    }
    Some(index)
}

/// Returns the nodes that the check of a value can visit.
pub fn reachable(nodes: &[Node], root: NodeId) -> BTreeSet<NodeId> {
    let mut seen = BTreeSet::from([root]);
    let mut open = vec![root];
    while let Some(id) = open.pop() {
        open.extend(nodes[id].children.iter().filter(|child| seen.insert(**child)));
    }
    seen
}
