//! The transformations of one connector, each with its predicate.

use crate::{
    Class, PREDICATES, Step, StepContext, TRANSFORMATIONS, carried::Probe, filter, outbox, parts::Side,
    unwrap,
};
use klamm_connect_core::{
    Data, DataError, Distortion, Distortions, Key, Problem, Record, Settings, Severity, Type, Value,
    carried::Carried, common, misspelled_class, nearest, resolve_class, unknown_settings,
};
use std::sync::Arc;

const TYPE: Key = Key::required("type", Type::Class, "It names the class.");
pub(crate) const PREDICATE: Key = Key::optional("predicate", Type::String, "");
pub(crate) const NEGATE: Key = Key::new("negate", Type::Boolean, "false", "");

pub struct Chain {
    links: Vec<Link>,
    hidden: common::HiddenFields,
    warnings: Vec<Problem>,
    dropped: Option<Dropped>,
    context: StepContext,
}

/// A filtered change event that the user may miss.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dropped {
    /// ExtractNewRecordState has no row for it.
    Truncate,
    /// EventRouter has skipped it only by default.
    OutboxUpdate,
}

impl Dropped {
    fn by(class: &str, settings: &Settings) -> Option<Self> {
        match class {
            outbox::CLASS => settings.given(&outbox::UPDATES).is_none().then_some(Self::OutboxUpdate),
            _ => class.starts_with("io.debezium.").then_some(Self::Truncate),
        }
    }

    fn matches(self, event: &Data) -> bool {
        unwrap::operation(event) == Some(if self == Self::Truncate { "t" } else { "u" })
    }
}

struct Link {
    class: &'static str,
    step: Step,
    /// The predicate, and the answer with which the step runs.
    condition: Option<(Step, bool)>,
    drops: Option<Dropped>,
    compares_headers: bool,
}

#[derive(Debug)]
pub struct Failure {
    pub class: &'static str,
    pub error: DataError,
}

impl Chain {
    pub fn new(connector: &Settings) -> Result<Self, Vec<Problem>> {
        let (mut links, mut problems) = (Vec::new(), Vec::new());
        let predicates = connector.list(&common::PREDICATES);
        for name in &predicates {
            build(connector, &format!("predicates.{name}."), PREDICATES, &mut problems);
        }
        for name in connector.list(&common::TRANSFORMS) {
            let prefix = format!("transforms.{name}.");
            let own = connector.below(&prefix);
            let condition = own.get(&PREDICATE).filter(|name| !name.is_empty()).and_then(|name| {
                if !predicates.contains(&name) {
                    problems
                        .push(Problem::error(format!("{prefix}predicate"), "is not listed in predicates"));
                }
                let (_, test) =
                    build(connector, &format!("predicates.{name}."), PREDICATES, &mut Vec::new())?;
                Some((test, !own.flag(&NEGATE)))
            });
            let built = build(connector, &prefix, TRANSFORMATIONS, &mut problems);
            links.extend(built.map(|(class, step)| Link {
                class,
                step,
                condition,
                drops: Dropped::by(class, &own),
                compares_headers: class == filter::CLASS && filter::reads_headers(&own),
            }));
        }
        problems.extend(
            [common::TRANSFORMS, common::PREDICATES].iter().flat_map(|list| unlisted(connector, list)),
        );
        if problems.iter().any(|problem| problem.severity == Severity::Error) {
            return Err(problems);
        }
        let context = StepContext { accepted: Distortion::accepted(connector), ..StepContext::default() };
        Ok(Self {
            links,
            hidden: common::HiddenFields::of(connector),
            warnings: problems,
            dropped: None,
            context,
        })
    }

    #[must_use]
    pub fn check(connector: &Settings) -> Vec<Problem> {
        Self::new(connector).map_or_else(|problems| problems, |chain| chain.warnings)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.links.is_empty()
    }

    /// True if a step needs the exact text of headers. `SimpleHeaderConverter` turns `007` into 7, and rounds fractions.
    #[must_use]
    pub fn compares_headers(&self) -> bool {
        self.links.iter().any(|link| link.compares_headers)
    }

    /// The topic to which the records of `topic` go, unless they are tombstones or a predicate asks for their headers.
    /// A name with a date has that of 1970.
    pub fn route(mut self, topic: &str) -> Option<Arc<str>> {
        self.links.retain(|link| link.class.ends_with("Router"));

        let record = Record {
            topic: topic.into(),
            timestamp: Some(0),
            value: Data::schemaless(Value::Boolean(true)),
            ..Record::default()
        };
        Some(self.apply(record, None).ok()??.topic)
    }

    /// Describes the last record that was filtered out.
    #[must_use]
    pub fn dropped(&self) -> Option<Dropped> {
        self.dropped
    }

    /// Returns those of the last record: of its key, and of its value.
    pub fn take_distortions(&mut self) -> [Distortions; 2] {
        [&mut self.context.of_key, &mut self.context.of_value].map(std::mem::take)
    }

    /// Only the record of a sink has an offset. Returns nothing for a record that is filtered out.
    pub fn apply(&mut self, mut record: Record, offset: Option<i64>) -> Result<Option<Record>, Failure> {
        let accepted = std::mem::take(&mut self.context.accepted);
        self.context = StepContext { offset, accepted, ..StepContext::default() };

        let mut carried = if self.is_empty() { Vec::new() } else { Carried::of(&record) };
        let count = carried.len();
        carried.retain(|one| !one.inputs.iter().any(|input| self.hidden.may_have(input)));
        if carried.len() < count {
            Carried::store(&carried, &mut record);
        }

        for Link { class, step, condition, drops, .. } in &mut self.links {
            let failure = |error| Failure { class, error };
            if let Some((test, wanted)) = condition
                && test(&mut record, &mut self.context).map_err(failure)? != *wanted
            {
                continue;
            }

            let dropped = drops.filter(|kind| kind.matches(&record.value));
            let probe = Probe::of(&record, carried);
            if !step(&mut record, &mut self.context).map_err(failure)? {
                self.dropped = dropped;
                return Ok(None);
            }
            carried = probe.map(|probe| probe.follow(class, step, offset, &mut record)).unwrap_or_default();
        }
        Ok(Some(record))
    }
}

fn find(classes: &'static [Class], name: &str) -> Option<&'static Class> {
    classes.iter().find(|class| resolve_class(name, &[class.name], ""))
}

/// The class of which `name` is a misspelling, or which it names without `$Value`.
fn meant(classes: &'static [Class], name: &str) -> Option<&'static str> {
    let names = || classes.iter().map(|class| class.name);
    let meant = |name: &str| nearest(name, names()).or_else(|| misspelled_class(name, names(), ""));
    meant(&format!("{name}$Value")).or_else(|| meant(name))
}

pub(crate) fn build(
    connector: &Settings,
    prefix: &str,
    classes: &'static [Class],
    all: &mut Vec<Problem>,
) -> Option<(&'static str, Step)> {
    let own = connector.below(prefix);
    let mut problems = own.check(&[TYPE, NEGATE]);
    let class = find(classes, own.text(&TYPE));
    let mut step = None;
    if let Some(class) = class {
        problems.extend(own.check(class.keys));
        if problems.is_empty() {
            let side = if class.name.ends_with("$Key") { Side::Key } else { Side::Value };
            step = (class.build)(&own, side).map_err(|problem| problems.push(problem)).ok();
        }
        problems.extend(unknown_settings(
            &own,
            &[class.keys, &[TYPE, PREDICATE, NEGATE]],
            &["plugin.version"],
        ));
    } else if let Some(name) = own.get(&TYPE) {
        let message = match meant(classes, name) {
            Some(meant) => format!("is unknown; did you mean {meant}?"),
            None => {
                format!("only Java's worker can have the class {name}{}", filter::native_alternative(name))
            }
        };
        problems.push(Problem::error("type", message));
    }
    all.extend(problems.into_iter().map(|problem| problem.with_prefix(prefix)));
    Some((class?.name, step?))
}

/// Kafka ignores the settings of a transformation whose name is not in the list.
fn unlisted(connector: &Settings, list: &Key) -> Vec<Problem> {
    let below = connector.below(&format!("{}.", list.name));
    let names = below.0.keys().filter_map(|key| key.strip_suffix(".type").filter(|name| !name.contains('.')));
    let problem = |name| {
        Problem::warning(
            format!("{}.{name}.type", list.name),
            format!("has no effect, because {} does not list {name}", list.name),
        )
    };
    names.filter(|name| !connector.list(list).contains(name)).map(problem).collect()
}

/// The transformations and predicates of a connector that this crate lacks, without misspelled ones.
#[must_use]
pub fn missing_classes(connector: &Settings) -> Vec<String> {
    let lists = [(common::TRANSFORMS, TRANSFORMATIONS), (common::PREDICATES, PREDICATES)];
    let missing = |(list, classes): (Key, &'static [Class])| {
        let named = connector.list(&list).into_iter();
        let named = named.filter_map(move |name| connector.0.get(&format!("{}.{name}.type", list.name)));
        named
            .filter(move |class| find(classes, class).is_none() && meant(classes, class.trim()).is_none())
            .map(|class| class.trim().to_owned())
    };
    lists.into_iter().flat_map(missing).collect()
}
