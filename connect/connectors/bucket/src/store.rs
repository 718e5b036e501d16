//! Writes the plans and the objects of one partition. A call that failed continues where it stopped.

use crate::{partition::Work, plan::Plan};
use bytes::Bytes;
use futures::{StreamExt, stream};
use klamm_connect_api::{Error, Log, Relation, Result, panics};
use klamm_world::{ObjectError, ObjectFuture, Objects, When};
use std::{sync::Arc, time::Duration};

const PARALLEL_OBJECTS: usize = 8;
pub const PATIENCE: Duration = Duration::from_secs(120);

pub struct Store {
    objects: Arc<dyn Objects>,
    plan_key: String,
    /// The condition of the next plan.
    when: When,
    pending: Option<Pending>,
    /// It doubles after each timeout, so that a slow line ends each object at last.
    patience: Duration,
}

struct Pending {
    start: i64,
    plan: Option<Bytes>,
    uploads: Vec<Upload>,
}

#[derive(Clone)]
struct Upload {
    key: String,
    pieces: Vec<Bytes>,
    /// The name in an inherited plan. It differs from `key` if the format has changed since.
    unless_exists: Option<String>,
}

impl Store {
    pub async fn open(objects: Arc<dyn Objects>, plan_key: String, log: &Log) -> Result<(Self, Plan)> {
        let mut store = Self { objects, plan_key, when: When::Absent, pending: None, patience: PATIENCE };
        let object = match within(PATIENCE, store.objects.get(&store.plan_key, None)).await {
            Err(ObjectError::NotFound) => return Ok((store, Plan::default())),
            other => other.map_err(|error| store.failure(error))?,
        };
        let place = format!("{}/{}", store.objects.url(), store.plan_key);
        let mut plan: Plan = serde_json::from_slice(&object.bytes)
            .map_err(|error| Error::Fatal(format!("{place} is damaged: {error}")))?;
        if log.relation_of(&plan.log(), None) == Relation::OtherTopic && !plan.move_to_restored(log) {
            return Err(Error::Restart(format!(
                "the bucket has objects of an earlier topic with this name, which new ones would replace. The sink \
                 continues if you undelete that topic with `klamm topics restore --replace`. To export the new topic \
                 instead, choose another topics.dir, or move the objects away and delete {place}."
            )));
        }
        store.when = When::Unchanged(object.version);
        Ok((store, plan))
    }

    pub fn plan_key(&self) -> &str {
        &self.plan_key
    }

    /// Removes from `keys` the objects that the bucket has, up to the first that it lacks.
    pub async fn strike_existing(&self, keys: &mut Vec<String>) -> Result<()> {
        while let Some(key) = keys.last() {
            match within(self.patience, self.objects.get(key, Some(0..1))).await {
                Ok(_) => keys.pop(),
                Err(ObjectError::NotFound) => break,
                Err(error) => return Err(self.failure(error)),
            };
        }
        Ok(())
    }

    pub fn first_pending(&self) -> Option<i64> {
        self.pending.as_ref().map(|pending| pending.start)
    }

    pub async fn begin(&mut self, work: Work) -> Result<()> {
        assert!(self.pending.is_none(), "a plan is replaced only after its objects are written");
        self.pending = Some(panics::blocking(|| encode(work)).await??);
        Ok(())
    }

    pub async fn finish(&mut self) -> Result<()> {
        let Some(mut pending) = self.pending.take() else { return Ok(()) };
        let began = tokio::time::Instant::now();
        let result = self.write(&mut pending).await;
        if result.is_err() {
            self.pending = Some(pending);
            if began.elapsed() >= self.patience {
                self.patience *= 2;
            }
        }
        result.map_err(|error| self.failure(error))
    }

    async fn write(&mut self, pending: &mut Pending) -> Result<(), ObjectError> {
        if let Some(plan) = &pending.plan {
            self.when = self.replace_plan(plan).await?;
            pending.plan = None;
        }
        let (objects, patience) = (&self.objects, self.patience);
        let uploads = pending.uploads.clone().into_iter().enumerate().map(|(position, upload)| {
            let objects = objects.clone();
            async move { (position, upload.write(objects.as_ref(), patience).await) }
        });
        let mut uploads = stream::iter(uploads.collect::<Vec<_>>()).buffer_unordered(PARALLEL_OBJECTS);
        let (mut written, mut failure, mut failures) = (vec![false; pending.uploads.len()], Ok(()), 0);
        // One failure lets the others go on. Many mean that the bucket is down.
        while failures < PARALLEL_OBJECTS
            && let Some((position, result)) = uploads.next().await
        {
            written[position] = result.is_ok();
            failures += usize::from(result.is_err());
            failure = failure.and(result);
        }
        let mut written = written.into_iter();
        pending.uploads.retain(|_| written.next() != Some(true));
        failure
    }

    async fn replace_plan(&self, plan: &Bytes) -> Result<When, ObjectError> {
        let put = self.objects.put(&self.plan_key, vec![plan.clone()], self.when.clone());
        match within(self.patience, put).await {
            // An earlier attempt may have succeeded without an answer.
            Err(ObjectError::Conflict) => {
                match within(self.patience, self.objects.get(&self.plan_key, None)).await? {
                    stored if stored.bytes == plan => Ok(When::Unchanged(stored.version)),
                    _ => Err(ObjectError::Conflict),
                }
            }
            other => other.map(When::Unchanged),
        }
    }

    fn failure(&self, error: ObjectError) -> Error {
        let url = self.objects.url();
        let located = |cause: String| if cause.starts_with(url) { cause } else { format!("{url}: {cause}") };

        match error {
            ObjectError::Unavailable(cause) => Error::Retriable(located(cause)),
            // The next task reads the credentials again, which may have been rotated.
            ObjectError::Refused(cause) => Error::Restart(located(cause)),
            ObjectError::Archived => Error::Fatal(format!("{url}: {error}")),
            ObjectError::Conflict | ObjectError::NotFound => {
                Error::Restart(format!("somebody else has changed {url}/{}", self.plan_key))
            }
        }
    }
}

impl Upload {
    async fn write(self, objects: &dyn Objects, patience: Duration) -> Result<(), ObjectError> {
        if let Some(key) = &self.unless_exists {
            match within(patience, objects.get(key, Some(0..1))).await {
                Err(ObjectError::NotFound) => {}
                other => return other.map(drop),
            }
        }
        within(patience, objects.put(&self.key, self.pieces, When::Always)).await.map(drop)
    }
}

fn encode(Work { start, plan, is_repetition, files }: Work) -> Result<Pending> {
    let mut uploads = Vec::new();
    for file in files {
        let planned =
            is_repetition.then(|| plan.files.iter().find(|planned| planned.stem == file.stem)).flatten();
        for (position, (_, extension, content)) in file.contents.into_iter().enumerate() {
            let key = format!("{}{extension}", file.stem);
            let pieces = content
                .finish()
                .map_err(|error| Error::Fatal(format!("{key} cannot be encoded: {error}")))?;
            let unless_exists = planned
                .and_then(|planned| Some(format!("{}{}", file.stem, planned.extensions.get(position)?)));
            uploads.push(Upload { key, pieces, unless_exists });
        }
    }
    let plan = serde_json::to_vec(&plan).map_err(|error| Error::Fatal(error.to_string()))?;
    Ok(Pending { start, plan: (!is_repetition).then(|| plan.into()), uploads })
}

pub async fn within<T>(patience: Duration, call: ObjectFuture<'_, T>) -> Result<T, ObjectError> {
    let late = |_| ObjectError::Unavailable(format!("no answer within {} s", patience.as_secs()));
    tokio::time::timeout(patience, call).await.map_err(late)?
}
