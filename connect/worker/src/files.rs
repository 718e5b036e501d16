//! The files on the command line, and their check before the start.

use crate::{
    Plugins,
    check::{check_connector, is_error, java_only},
    predecessor::reason_to_stay,
    rest::initial_state,
    sample,
    settings::{OFFSET_FILE, Providers, WorkerSettings, clients, unused},
    store::OffsetStore,
};
use klamm_connect_converters::{check_converters, missing_classes};
use klamm_connect_core::{
    Problem, Properties, Settings, common,
    file::{File, check_worker},
};
use klamm_connect_state::Target;
use klamm_connect_transforms::native_alternative;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

const UNKNOWN_WORKER: &str =
    "without --worker, the stored offsets select the worker, and they cannot be read";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Invalid,
    /// The files name a class or a feature that only Kafka's worker has.
    NeedsJava,
}

#[derive(Clone, Copy, Debug)]
pub struct CheckOptions {
    /// A CDC connector that last ran on Java needs Java.
    pub keeps_java: bool,
    /// Compares the converters of sinks with their topics. A start leaves that to the tasks, because one sink that
    /// fails must not stop the other connectors.
    pub reads_topics: bool,
}

/// Files without errors.
pub struct Checked {
    pub(crate) settings: WorkerSettings,
    pub(crate) plugins: Plugins,
    pub(crate) connectors: Vec<NewConnector>,
}

pub(crate) struct NewConnector {
    pub name: String,
    pub config: Properties,
    pub target: Option<Target>,
}

impl Checked {
    /// Adds a line to `report` for each problem of each file, also for warnings.
    pub async fn of(
        worker: &Path,
        connectors: &[PathBuf],
        plugins: Plugins,
        CheckOptions { keeps_java, reads_topics }: CheckOptions,
        report: &mut Vec<String>,
    ) -> Result<Self, Refusal> {
        let (mut file, _) = read(worker, report).ok_or(Refusal::Invalid)?;
        if file.settings.given(&common::CLASS).is_some() {
            let problems = check_worker(&mut file.settings);
            add(&mut file, problems);
            report.extend(file.report());
            return Err(Refusal::Invalid);
        }
        let settings = check_worker_file(&mut file, worker);
        let files: Vec<_> = connectors.iter().filter_map(|path| read(path, report)).collect();
        let mut java = java_needs(&file.name, settings.java_only(), &settings.values);
        let mut unknown = Vec::new();
        for (file, _) in &files {
            let values = settings.providers.resolve(&file.settings.0).0;
            let plugin = plugins.of(&values.0).ok().map(AsRef::as_ref);
            let mut problems = java_only(plugin, &values);
            if plugin.is_none() {
                problems.extend(foreign_class(&plugins, &values));
            }
            java.extend(java_needs(&file.name, problems, &values));

            if keeps_java && java.is_empty() {
                match reason_to_stay(&settings, &plugins, &values).await {
                    Ok(reason) => java.extend(reason),
                    Err(cause) => unknown.push(format!("{}: error: {UNKNOWN_WORKER}: {cause}", file.name)),
                }
            }
        }
        if !java.is_empty() {
            report.extend(java);
            return Err(Refusal::NeedsJava);
        }
        let mut has_errors = file.has_errors() || files.len() < connectors.len() || !unknown.is_empty();
        report.extend(unknown);
        report.extend(file.report());
        let mut checked = Self { settings, plugins, connectors: Vec::new() };
        for (mut file, target) in files {
            let (settings, problems) =
                check_connector(&checked.settings, &checked.plugins, &file.settings.0).await;
            add(&mut file, problems);
            if reads_topics && !file.has_errors() {
                add(
                    &mut file,
                    sample::check_converters(&checked.settings, &checked.plugins, &settings).await,
                );
            }
            let name = settings.text(&common::NAME).to_owned();
            if checked.connectors.iter().any(|other| other.name == name) {
                add(
                    &mut file,
                    vec![Problem::error(common::NAME.name, "another file has a connector with this name")],
                );
            }
            has_errors |= file.has_errors();
            report.extend(file.report());
            checked.connectors.push(NewConnector { name, config: file.settings.0, target });
        }
        if has_errors { Err(Refusal::Invalid) } else { Ok(checked) }
    }
}

/// One line for each setting and class of a file that only Kafka's worker has.
fn java_needs(file: &str, problems: Vec<Problem>, settings: &Settings) -> Vec<String> {
    let classes = missing_classes(settings)
        .into_iter()
        .map(|class| format!("{class} needs Kafka's Java worker{}", native_alternative(&class)));
    let needs = problems.iter().map(Problem::to_string).chain(classes);
    needs.map(|need| format!("{file}: error: {need}")).collect()
}

/// A misspelled class is an error for both workers.
fn foreign_class(plugins: &Plugins, settings: &Settings) -> Option<Problem> {
    let class = settings.given(&common::CLASS).filter(|class| plugins.meant(class).is_none())?;
    Some(Problem::error(common::CLASS.name, format!("{class} needs Kafka's Java worker")))
}

/// Also returns `initial_state` of a JSON file. Returns `None` if the file gives no settings to check.
fn read(path: &Path, report: &mut Vec<String>) -> Option<(File, Option<Target>)> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| report.push(format!("{name}: error: {error}"))).ok()?;
    let mut file = File::read(&name, &bytes);
    if !file.is_readable {
        report.extend(file.report());
        return None;
    }
    let target = initial_state(&file.initial_state.clone().into()).unwrap_or_else(|reason| {
        add(&mut file, vec![Problem::error("initial_state", reason)]);
        None
    });
    Some((file, target))
}

/// A pipe can be read only once.
fn read_again(path: &Path, providers: &Providers) -> Option<Settings> {
    let bytes = path.is_file().then(|| std::fs::read(path))?.ok()?;
    providers.resolve_logins(&File::read("", &bytes).settings.0)
}

fn check_worker_file(file: &mut File, path: &Path) -> WorkerSettings {
    let providers = Providers::of(&file.settings);
    let (mut values, problems) = providers.resolve(&file.settings.0);
    add(file, problems);
    add(file, check_worker(&mut values));

    let (path, of_start) = (path.to_owned(), providers.clone());
    let reread = Arc::new(move || read_again(&path, &of_start));
    let settings = WorkerSettings { values, providers, reread };
    add(file, settings.check());
    let mut unused = unused::of_worker(&settings.values);
    unused.retain(|new| file.problems.iter().all(|old| old.key != new.key));
    add(file, unused);
    add(file, check_converters(&settings.values));
    match clients::connect(&settings.values, "") {
        Ok(_) => add(file, clients::check(&settings.values, None)),
        Err(reason) => add(file, vec![clients::problem(&reason)]),
    }
    let offset_file = settings.text(OFFSET_FILE.name).filter(|_| settings.group().is_none());
    let unusable = offset_file.and_then(|path| OffsetStore::check_file(Path::new(path)));
    add(file, Vec::from_iter(unusable.map(|reason| Problem::error(OFFSET_FILE.name, reason))));
    settings
}

/// Leaves out a setting for which an earlier check has found an error. That error is the cause.
fn add(file: &mut File, mut problems: Vec<Problem>) {
    problems.retain(|new| !file.problems.iter().any(|old| old.key == new.key && is_error(old)));
    file.problems.extend(problems);
}
