//! A store of objects that loses answers, applies writes late and lets calls hang. No cut of the network reaches it, so
//! deposed leaders go on uploading.

use super::rules::{Contents, Rules};
use crate::{Simulation, Violation};
use klamm_archive::{Change, Entry, Head, Point, names};
use klamm_types::{Bytes, TopicId, TopicIdPartition, Wall};
use klamm_world::{ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When, World};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
    ops::Range,
    sync::Arc,
    time::Duration,
};

/// One call in this many has a fault.
const FAULT_ONCE_IN: u64 = 25;

#[derive(Default)]
struct State {
    contents: Contents,
    rules: Rules,
    violation: Option<String>,
    is_faulty: bool,
    is_read_only: bool,
    /// The endings of the keys whose puts fail.
    refused: &'static [&'static str],
    /// The puts of objects with this text fail.
    refused_text: Option<&'static str>,
    down_until: Duration,
    /// Each call takes this much longer.
    distance: Duration,
    calls: u64,
    /// The puts into the folders of partitions, with the times at which they began.
    partition_puts: Vec<(String, Duration)>,
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Store {
    simulation: Simulation,
    state: Arc<Mutex<State>>,
    is_of_copy: bool,
    /// The source of its cluster.
    parent: Option<Arc<Store>>,
}

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    Refusal,
    LostAnswer,
    /// The call fails, and takes effect afterwards.
    Late,
    Hang,
}

impl Store {
    pub fn new(simulation: &Simulation) -> Self {
        Self { simulation: simulation.clone(), state: Arc::default(), is_of_copy: false, parent: None }
    }

    pub fn with_parent(self, parent: Option<Store>) -> Self {
        Self { parent: parent.map(Arc::new), ..self }
    }

    /// This store, and those from which its cluster was restored.
    pub fn ancestry(&self) -> impl Iterator<Item = &Store> {
        std::iter::successors(Some(self), |store| store.parent.as_deref())
    }

    pub fn url(&self) -> String {
        format!("sim://bucket/{}", self.ancestry().count())
    }

    /// Lets a frozen store follow its cluster.
    #[cfg(test)]
    pub fn advance_to(&self, later: &Store) {
        self.state.lock().contents = later.contents();
    }

    /// A copy of the objects as they are now. A write to it is a violation.
    pub fn frozen(&self) -> Self {
        let state = State { contents: self.contents(), is_read_only: true, ..State::default() };
        Self { state: Arc::new(Mutex::new(state)), is_of_copy: false, ..self.clone() }
    }

    pub fn contents(&self) -> Contents {
        self.state.lock().contents.clone()
    }

    pub fn set_faulty(&self, is_faulty: bool) {
        let mut state = self.state.lock();
        (state.is_faulty, state.down_until) = (is_faulty, Duration::ZERO);
    }

    #[cfg(test)]
    pub fn fail_for(&self, duration: Duration) {
        self.state.lock().down_until = self.simulation.elapsed() + duration;
    }

    /// The same store for a copy of the cluster. A write through it is a violation.
    #[cfg(test)]
    pub fn for_copy(&self) -> Self {
        Self { is_of_copy: true, ..self.clone() }
    }

    pub fn with_rules<T>(&self, read: impl FnOnce(&Rules) -> T) -> T {
        read(&self.state.lock().rules)
    }

    pub fn topic_id(&self, name: &str) -> Option<TopicId> {
        super::rules::topic_id(&self.state.lock().contents, name)
    }

    /// Loses the head of a partition, or puts an older version back.
    pub fn tamper_with_head(&self, id: TopicIdPartition) {
        let State { contents, rules, .. } = &mut *self.state.lock();
        let Some(versions) = rules.heads.get(&id) else { return };
        let chosen = self.simulation.random().within(0..2 * versions.len() as u64) as usize;
        let fault = match versions.get(chosen) {
            Some(older) => {
                contents.insert(names::head(id), older.encode());
                "bucket has an older head"
            }
            None => {
                contents.remove(&names::head(id));
                "bucket loses a head"
            }
        };
        rules.tampered.insert(id);
        self.simulation.note(&format!("{fault}: {}", names::head(id)));
        self.simulation.trace().count_fault(fault);
    }

    /// Loses an entry of the history. Only a person can make up for the last ones.
    pub fn lose_entry(&self) {
        let contents = &mut self.state.lock().contents;
        let skipped = self.simulation.random().within(3..20) as usize;
        if let Some(key) = contents.keys().rev().filter(|key| key.ends_with(".entry")).nth(skipped).cloned() {
            contents.remove(&key);
            self.simulation.trace().count_fault("bucket loses an entry");
        }
    }

    /// The keys of the partitions' objects that have this text.
    #[cfg(test)]
    pub fn objects_with(&self, text: &str) -> Vec<String> {
        let mut contents = self.contents();
        contents.retain(|key, bytes| key.ends_with(".records") && contains(bytes, text));
        contents.into_keys().collect()
    }

    #[cfg(test)]
    pub fn lose(&self, key: &str) {
        self.state.lock().contents.remove(key);
    }

    /// Flips a bit in the first occurrence of a text.
    #[cfg(test)]
    pub fn damage(&self, key: &str, text: &str) {
        let mut bytes = self.object(key).unwrap().to_vec();
        let position = bytes.windows(text.len()).position(|part| part == text.as_bytes()).unwrap();

        bytes[position] ^= 1;
        self.state.lock().contents.insert(key.to_owned(), bytes.into());
    }

    /// The time of a random exact point with records of a topic. `None` if a jump of the clock has mixed them up.
    pub fn random_time(&self, topic: &str) -> Option<Wall> {
        let contents = self.contents();
        let entries = contents.iter().filter(|(key, _)| key.ends_with(".entry"));
        let entries: Vec<_> = entries.filter_map(|(_, bytes)| Entry::decode(bytes.clone()).ok()).collect();
        let mut points: Vec<_> = entries.iter().filter_map(|entry| entry.point).collect();
        let is_in_order = points.is_sorted_by_key(|point| point.time);

        let kept = entries.last()?.expiry.kept;
        points.retain(|point| is_in_order && point.sampled >= kept);
        let topic = self.topic_id(topic)?;
        points.retain(|point| {
            let content =
                contents.get(&point.name.key("point")).and_then(|bytes| Point::decode(bytes.clone()).ok());
            content
                .is_some_and(|content| content.is_exact() && content.marks.keys().any(|id| id.topic == topic))
        });
        let chosen = self.simulation.random().within(0..points.len().max(1) as u64) as usize;
        Some(points.get(chosen)?.time)
    }

    #[cfg(test)]
    pub fn time_of_last_point(&self) -> Option<Wall> {
        let (_, entry) = self.contents().into_iter().rfind(|(key, _)| key.ends_with(".entry"))?;
        Some(Entry::decode(entry).ok()?.point?.time)
    }

    #[cfg(test)]
    pub fn refuse(&self, endings: &'static [&'static str]) {
        self.state.lock().refused = endings;
    }

    #[cfg(test)]
    pub fn refuse_text(&self, text: Option<&'static str>) {
        self.state.lock().refused_text = text;
    }

    #[cfg(test)]
    pub fn set_distance(&self, distance: Duration) {
        self.state.lock().distance = distance;
    }

    /// The times of the puts for partitions, up to the last one of records.
    #[cfg(test)]
    pub fn uploads(&self) -> Vec<Duration> {
        let puts = &self.state.lock().partition_puts;
        let count = puts.iter().rposition(|(key, _)| key.ends_with(".records")).map_or(0, |last| last + 1);
        puts[..count].iter().map(|(_, began)| *began).collect()
    }

    #[cfg(test)]
    pub fn calls(&self) -> u64 {
        self.state.lock().calls
    }

    pub fn result(&self) -> Result<(), Violation> {
        self.state.lock().violation.clone().map_or(Ok(()), |what| Err(Violation(what)))
    }

    /// The store as a process sees it.
    pub fn client(&self, world: &World) -> Arc<dyn Objects> {
        Arc::new(Client { store: self.clone(), world: world.clone(), url: self.url() })
    }

    fn draw_fault(&self) -> Option<Fault> {
        let (mut state, now) = (self.state.lock(), self.simulation.elapsed());
        state.calls += 1;
        if now < state.down_until {
            return Some(Fault::Refusal);
        }
        if !state.is_faulty || !self.simulation.random().once_in(FAULT_ONCE_IN) {
            return None;
        }
        let drawn = self.simulation.random().within(0..40);
        let (name, fault) = match drawn {
            0 => ("bucket is down", Fault::Refusal),
            1 => ("bucket hangs", Fault::Hang),
            2..10 => ("bucket refuses", Fault::Refusal),
            10..25 => ("bucket loses an answer", Fault::LostAnswer),
            _ => ("bucket applies a call late", Fault::Late),
        };
        self.simulation.trace().count_fault(name);
        if drawn == 0 {
            state.down_until = now + self.millis(100..8000);
        }
        Some(fault)
    }

    fn millis(&self, range: Range<u64>) -> Duration {
        Duration::from_millis(self.simulation.random().by_magnitude(range))
    }

    /// Stores or deletes an object, if the rules allow that.
    fn change(&self, key: &str, value: Option<Bytes>) {
        let State { contents, rules, violation, is_read_only, .. } = &mut *self.state.lock();
        let checked = match &value {
            _ if *is_read_only => Err(format!("a restore writes {key} in its source")),
            _ if self.is_of_copy => Err(format!("a copy of the cluster writes {key}")),
            Some(bytes) => rules.check_put(contents, key, bytes),
            None => rules.check_delete(contents, key),
        };
        if let Some(text) = value.as_ref().and_then(|bytes| describe(key, bytes)) {
            self.simulation.note(&text);
        }
        if let Err(what) = checked {
            self.simulation.note(&what);
            violation.get_or_insert(what);
        }
        match value {
            Some(bytes) => contents.insert(key.to_owned(), bytes),
            None => contents.remove(key),
        };
    }

    fn object(&self, key: &str) -> Option<Bytes> {
        self.state.lock().contents.get(key).cloned()
    }

    fn below(&self, folder: &str) -> Vec<ListedObject> {
        let (state, prefix) = (self.state.lock(), format!("{folder}/"));
        let objects = state.contents.range(prefix.clone()..).take_while(|(key, _)| key.starts_with(&prefix));
        objects
            .map(|(key, bytes)| ListedObject { key: key.clone(), size: bytes.len() as u64, modified_ms: 0 })
            .collect()
    }
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|part| part == text.as_bytes())
}

/// The line of the trace for an object that decides about deletions.
fn describe(key: &str, bytes: &Bytes) -> Option<String> {
    let version =
        |head: &Head| format!("revision {:x} of epoch {} up to {}", head.revision, head.claim, head.end);
    let content = match key.rsplit(['/', '.']).next()? {
        "head" => version(&Head::decode(bytes.clone()).ok()?),
        "change" => {
            let change = Change::decode(bytes.clone()).ok()?;
            format!("entry {}, after {}", change.entry, version(&change.before))
        }
        "entry" => {
            let entry = Entry::decode(bytes.clone()).ok()?;
            format!("point {:?}, kept {}", entry.point.map(|point| point.sampled), entry.expiry.kept)
        }
        _ => return None,
    };

    Some(format!("put {key}: {content}"))
}

/// As in S3, equal content has an equal version.
fn version(bytes: &Bytes) -> ObjectVersion {
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    ObjectVersion { tag: Some(hasher.finish().to_string()), generation: None }
}

struct Client {
    store: Store,
    world: World,
    url: String,
}

impl Client {
    fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, ObjectError> + Send + 'static,
    ) -> ObjectFuture<'_, T> {
        Box::pin(async move {
            let store = self.store.clone();
            let distance = store.state.lock().distance;
            self.world.sleep(store.millis(1..40) + distance).await;
            let fault = store.draw_fault();
            match fault {
                None => {
                    let result = work(&store);
                    self.world.sleep(store.millis(1..40)).await;
                    return result;
                }
                Some(Fault::Refusal) => {}
                Some(Fault::LostAnswer) => drop(work(&store)),
                Some(Fault::Late | Fault::Hang) => {
                    let delay = store.millis(10..20_000);
                    self.store.simulation.spawn("late call", async move {
                        store.simulation.sleep(delay).await;
                        drop(work(&store));
                    });
                }
            }
            if fault == Some(Fault::Hang) {
                std::future::pending::<()>().await;
            }
            Err(ObjectError::Unavailable("the simulated store fails".to_owned()))
        })
    }
}

impl Objects for Client {
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        let key = key.to_owned();
        self.call(move |store| {
            let whole = store.object(&key).ok_or(ObjectError::NotFound)?;
            let size = whole.len() as u64;
            let (range, version) =
                range.map_or_else(|| (0..size, version(&whole)), |range| (range, Default::default()));
            Ok(Object {
                bytes: whole.slice(range.start.min(size) as usize..range.end.min(size) as usize),
                size,
                version,
            })
        })
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        let (key, bytes) = (key.to_owned(), Bytes::from(parts.concat()));
        if key.starts_with(names::TOPICS) {
            let now = self.store.simulation.elapsed();
            self.store.state.lock().partition_puts.push((key.clone(), now));
        }

        self.call(move |store| {
            let has_refused_text = store.state.lock().refused_text.is_some_and(|text| contains(&bytes, text));
            if has_refused_text || store.state.lock().refused.iter().any(|ending| key.ends_with(ending)) {
                return Err(ObjectError::Unavailable("the simulated store is full".to_owned()));
            }
            let holds = match when {
                When::Always => true,
                When::Absent => store.object(&key).is_none(),
                When::Unchanged(expected) => {
                    store.object(&key).is_some_and(|present| version(&present) == expected)
                }
            };
            if !holds {
                return Err(ObjectError::Conflict);
            }
            store.change(&key, Some(bytes.clone()));
            Ok(version(&bytes))
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        let folder = folder.to_owned();
        self.call(move |store| Ok(store.below(&folder)))
    }

    fn folders<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<String>> {
        let folder = folder.to_owned();
        self.call(move |store| {
            let name =
                |object: ListedObject| Some(object.key[folder.len() + 1..].split_once('/')?.0.to_owned());
            Ok(store
                .below(&folder)
                .into_iter()
                .filter_map(name)
                .collect::<BTreeSet<_>>()
                .into_iter()
                .collect())
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()> {
        let key = key.to_owned();
        self.call(move |store| {
            store.change(&key, None);
            Ok(())
        })
    }

    fn url(&self) -> &str {
        &self.url
    }

    fn can_copy(&self, _: &str) -> bool {
        true
    }

    fn copy<'a>(&'a self, url: &'a str, key: &'a str) -> ObjectFuture<'a, ()> {
        let original = |store: &Store| store.object(url.strip_prefix(&store.url())?.strip_prefix('/')?);

        Box::pin(async move {
            let bytes = self.store.ancestry().find_map(original).ok_or(ObjectError::NotFound)?;
            self.put(key, vec![bytes], When::Always).await.map(drop)
        })
    }
}
