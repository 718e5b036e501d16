//! From documents to the graph: subschemas, their identifiers, and `$ref`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::pattern::Patterns;
use super::{BOOLEAN, Model, Node, NodeId, OBJECT, Rule, link, pointer, uri};
use crate::error::shorten;
use crate::json::{self, Json, Object};
use crate::limits::{MAX_DEFINITIONS, MAX_NAME_BYTES};
use crate::schema::Order;
use crate::{Import, Invalid};

pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<Model, Invalid> {
    let document = json::parse_schema(text)?;
    let parse_import = |import: &Import<'_>| {
        json::parse_schema(import.text)
            .map_err(|error| error.within(format_args!("reference {}", shorten(import.name))))
    };
    let imported: Vec<Json> = imports.iter().map(parse_import).collect::<Result<_, _>>()?;

    let mut compiler = Compiler::default();
    let top = Scope { base: "".into(), draft: Draft::Seven, path: "#".into() };
    compiler.add(Rule::All, Vec::new(), &top);
    compiler.resources.insert(String::new(), &document);
    let root = compiler.subschema(&document, top)?;
    compiler.root_base = compiler.scopes[&root].base.clone();
    for (import, json) in imports.iter().zip(&imported) {
        let name = uri::split(import.name).0;
        let base = uri::join(&compiler.root_base, name);
        compiler.resources.entry(base.clone()).or_insert(json);
        compiler.by_reference_name.insert(name, json);
        compiler.subschema(
            json,
            Scope { base: base.into(), draft: Draft::Seven, path: format!("{name}#").into() },
        )?;
    }
    compiler.link_references(root)?;
    let mut nodes = compiler.nodes;
    link::refuse_endless_cycles(&nodes)?;
    link::simplify_unevaluated(&mut nodes);
    link::index_alternatives(&mut nodes);

    let of_nodes: usize = nodes.iter().map(expanded_bytes).sum();
    let expanded_bytes = of_nodes + compiler.patterns.memory_bytes() + 32 * compiler.listed_bytes;
    let has_patterns = !compiler.patterns.is_empty();
    let imported = imports.iter().map(|import| import.name.to_owned()).zip(imported).collect();
    Ok(Model { document, imported, nodes, root, has_patterns, expanded_bytes })
}

fn expanded_bytes(node: &Node) -> usize {
    match &node.rule {
        Rule::All | Rule::Type(0) => size_of::<Node>() + node.path.len(),
        Rule::Members { names, .. } => {
            64 * node.children.len() + names.iter().map(String::len).sum::<usize>()
        }
        _ => size_of::<Node>(),
    }
}

/// Draft 6 differs from 7 only by lacking keywords, and so does 2019-09 from 2020-12 apart from tuples.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    Four,
    Six,
    Seven,
    Of2019,
    Of2020,
}

#[derive(Clone)]
pub(super) struct Scope {
    base: Arc<str>,
    pub draft: Draft,
    pub path: Arc<str>,
}

impl Scope {
    pub fn at(&self, name: &str) -> Scope {
        Scope { path: pointer(&self.path, name).into(), ..self.clone() }
    }

    pub fn invalid(&self, keyword: &str, expected: &str) -> Invalid {
        Invalid::new(format!("{}: \"{keyword}\" must be {expected}", shorten(&self.path)))
    }
}

struct Reference<'a> {
    from: NodeId,
    uri: &'a str,
    is_dynamic: bool,
    scope: Scope,
}

#[derive(Default)]
pub(super) struct Compiler<'a> {
    nodes: Vec<Node>,
    pub patterns: Patterns,
    /// A `$ref` can lead into a listed value, which is then copied again for each level of it.
    pub listed_bytes: usize,
    /// The subschemas by the addresses of their JSON values.
    compiled: BTreeMap<*const Json, NodeId>,
    scopes: BTreeMap<NodeId, Scope>,
    /// Subschemas by their URI. That of an anchor ends with `#name`.
    resources: BTreeMap<String, &'a Json>,
    by_reference_name: BTreeMap<&'a str, &'a Json>,
    root_base: Arc<str>,
    references: Vec<Reference<'a>>,
}

impl<'a> Compiler<'a> {
    pub fn add(&mut self, rule: Rule, children: Vec<NodeId>, scope: &Scope) -> NodeId {
        self.nodes.push(Node { rule, children, path: scope.path.clone(), by_value: None });
        self.nodes.len() - 1
    }

    pub fn subschema(&mut self, json: &'a Json, mut scope: Scope) -> Result<NodeId, Invalid> {
        if let Some(id) = self.compiled.get(&std::ptr::from_ref(json)) {
            return Ok(*id);
        }
        if self.compiled.len() == MAX_DEFINITIONS {
            return Err(Invalid::past_limit("subschemas", MAX_DEFINITIONS));
        }
        if scope.path.len() > MAX_NAME_BYTES {
            return Err(Invalid::past_limit("bytes in the path of a subschema", MAX_NAME_BYTES));
        }
        let id = self.add(Rule::All, Vec::new(), &scope);
        self.compiled.insert(json, id);
        match json {
            Json::Bool(true) => {}
            Json::Bool(false) => self.nodes[id].rule = Rule::Type(0),
            Json::Object(object) => {
                self.identify(json, object, &mut scope)?;
                self.object(id, object, &scope)?;
            }
            other => {
                return Err(Invalid::new(format!(
                    "{}: expected a schema, found {}",
                    scope.path,
                    other.kind()
                )));
            }
        }
        self.scopes.insert(id, scope);
        Ok(id)
    }

    fn object(&mut self, id: NodeId, object: &'a Object, scope: &Scope) -> Result<(), Invalid> {
        for keyword in ["definitions", "$defs"] {
            let definitions = object.get(keyword).and_then(Json::as_object).into_iter();
            for (name, definition) in definitions.flat_map(|all| all.iter(Order::Sorted)) {
                self.subschema(definition, scope.at(keyword).at(name))?;
            }
        }
        // Up to draft 7, `$ref` hides the keywords beside it.
        let is_modern = scope.draft >= Draft::Of2019;
        let mut from = id;
        if is_modern || object.get("$ref").is_none() {
            self.nodes[id].children = self.keywords(object, scope)?;
        }
        for (keyword, rule) in [
            ("unevaluatedProperties", Rule::UnevaluatedMembers),
            ("unevaluatedItems", Rule::UnevaluatedItems),
        ] {
            let Some(rest) = object.get(keyword).filter(|_| is_modern) else { continue };
            let others = std::mem::take(&mut self.nodes[id].children);
            let children = vec![self.add(Rule::All, others, scope), self.subschema(rest, scope.at(keyword))?];
            from = if from == id { children[0] } else { from };
            self.nodes[id].children = vec![self.add(rule, children, scope)];
        }
        for keyword in ["$ref", "$recursiveRef", "$dynamicRef"] {
            let is_dynamic = keyword != "$ref";
            let Some(uri) = object.get(keyword).filter(|_| is_modern || !is_dynamic) else { continue };
            let uri = uri.as_str().ok_or_else(|| scope.invalid(keyword, "a string"))?;
            self.references.push(Reference { from, uri, is_dynamic, scope: scope.clone() });
        }
        Ok(())
    }

    fn identify(&mut self, json: &'a Json, object: &'a Object, scope: &mut Scope) -> Result<(), Invalid> {
        let text = |keyword| object.get(keyword).and_then(Json::as_str);
        scope.draft = text("$schema").and_then(draft_of).unwrap_or(scope.draft);
        let (document, fragment) =
            uri::split(text(if scope.draft == Draft::Four { "id" } else { "$id" }).unwrap_or(""));
        if !document.is_empty() {
            scope.base = uri::join(&scope.base, document).into();
            self.resources.entry(scope.base.to_string()).or_insert(json);
        }
        if scope.base.len() > MAX_NAME_BYTES {
            return Err(Invalid::past_limit("bytes in a URI", MAX_NAME_BYTES));
        }
        let anchors = [Some(fragment.as_str()), text("$anchor"), text("$dynamicAnchor")];
        for anchor in anchors.into_iter().flatten().filter(|anchor| !anchor.is_empty()) {
            self.resources.entry(format!("{}#{anchor}", scope.base)).or_insert(json);
        }
        Ok(())
    }

    /// A `$ref` that leads nowhere is an error only if a value can reach it.
    fn link_references(&mut self, root: NodeId) -> Result<(), Invalid> {
        let mut dead = Vec::new();
        while let Some(reference) = self.references.pop() {
            let target = match self.resolve(&reference) {
                Ok((json, scope)) => self.subschema(json, scope)?,
                Err(_) if is_meta_schema(reference.uri) => {
                    self.add(Rule::Type(OBJECT | BOOLEAN), Vec::new(), &reference.scope)
                }
                Err(invalid) => {
                    dead.push((reference.from, invalid));
                    continue;
                }
            };
            self.nodes[reference.from].children.push(target);
        }

        let reachable = link::reachable(&self.nodes, root);
        dead.into_iter()
            .find(|(from, _)| reachable.contains(from))
            .map_or(Ok(()), |(_, invalid)| Err(invalid))
    }

    fn resolve(&self, reference: &Reference<'a>) -> Result<(&'a Json, Scope), Invalid> {
        let unknown = |remedy: &str| {
            let (path, uri) = (shorten(&reference.scope.path), shorten(reference.uri));
            Invalid::new(format!("{path}: the $ref {uri} leads nowhere; {remedy}"))
        };
        let (name, fragment) = uri::split(reference.uri);
        let by_uri = self.resources.get(&uri::join(&reference.scope.base, name));
        let document = by_uri.or_else(|| self.by_reference_name.get(name));
        let mut json =
            *document.ok_or_else(|| unknown("add a reference of that name, because nothing is fetched"))?;
        let mut scope = self.scope_of(json).unwrap_or(&reference.scope).clone();
        if let Some(steps) = fragment.strip_prefix('/') {
            for step in steps.split('/').map(|step| step.replace("~1", "/").replace("~0", "~")) {
                let member = json.as_object().and_then(|object| object.get(&step));
                let item = || json.as_array()?.get(step.parse::<usize>().ok()?);
                json = member.or_else(item).ok_or_else(|| unknown("correct the pointer"))?;
                scope = self.scope_of(json).cloned().unwrap_or_else(|| scope.at(&step));
            }
        } else if !fragment.is_empty() {
            json = self
                .resources
                .get(&format!("{}#{fragment}", scope.base))
                .ok_or_else(|| unknown("add the anchor"))?;
        }
        let outermost = self.outermost(json, &fragment).filter(|_| reference.is_dynamic);
        Ok((outermost.unwrap_or(json), scope))
    }

    /// A dynamic reference leads to the outermost schema with the same dynamic anchor. The root document is outermost
    /// on every path. Anchors in documents between it and the target are not considered.
    fn outermost(&self, target: &'a Json, anchor: &str) -> Option<&'a Json> {
        let (keyword, uri) = match anchor {
            "" => ("$recursiveAnchor", String::new()),
            _ => ("$dynamicAnchor", format!("{}#{anchor}", self.root_base)),
        };
        let root = *self.resources.get(&uri)?;
        let value = target.as_object()?.get(keyword).filter(|value| **value != Json::Bool(false))?;
        (root.as_object()?.get(keyword)? == value).then_some(root)
    }

    fn scope_of(&self, json: &Json) -> Option<&Scope> {
        self.scopes.get(self.compiled.get(&std::ptr::from_ref(json))?)
    }
}

fn is_meta_schema(uri: &str) -> bool {
    uri.contains("://json-schema.org/") && uri.trim_end_matches('#').ends_with("/schema")
}

fn draft_of(uri: &str) -> Option<Draft> {
    let drafts = [
        ("draft-04", Draft::Four),
        ("draft-06", Draft::Six),
        ("draft-07", Draft::Seven),
        ("2019-09", Draft::Of2019),
        ("2020-12", Draft::Of2020),
    ];
    drafts.into_iter().find(|(name, _)| uri.contains(name)).map(|(_, draft)| draft)
}
