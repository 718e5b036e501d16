//! Runs the calls of a store on threads of their own.
//!
//! A request to S3 is signed with the SHA-256 of its whole body, which takes tens of milliseconds for an object of
//! 16 MiB. On a worker of the broker, that would delay the clients whose tasks wait for the same worker.

use bytes::Bytes;
use klamm_world::{
    ListKind, ListPage, ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When,
};
use std::{
    io,
    ops::Range,
    sync::{Arc, LazyLock},
    thread,
};
use tokio::{
    runtime::{Builder, Runtime},
    task::JoinSet,
};

/// Each thread signs and encrypts some hundred MB per second.
const THREADS_MAX: usize = 4;

/// All stores of the process share it, also those that are opened again with new keys.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let threads = cores.min(THREADS_MAX);

    Builder::new_multi_thread().worker_threads(threads).thread_name("klamm-bucket").enable_all().build()
});

/// A store whose calls take no time on the caller's thread. A call that is dropped ends there too.
pub struct OnOwnThreads(pub Arc<dyn Objects>);

impl OnOwnThreads {
    fn run<T, F>(&self, call: impl FnOnce(Arc<dyn Objects>) -> F) -> ObjectFuture<'static, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ObjectError>> + Send + 'static,
    {
        let call = call(Arc::clone(&self.0));
        let failed = |cause: String| ObjectError::Unavailable(format!("the threads of the bucket: {cause}"));

        Box::pin(async move {
            let runtime = RUNTIME.as_ref().map_err(|error| failed(error.to_string()))?;

            // unlike a handle, a set aborts its task when it is dropped
            let mut task = JoinSet::new();
            task.spawn_on(call, runtime.handle());

            let ended = task.join_next().await.expect("the set has a task");
            ended.map_err(|error| failed(error.to_string()))?
        })
    }
}

impl Objects for OnOwnThreads {
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        let key = key.to_owned();
        self.run(|store| async move { store.get(&key, range).await })
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        let key = key.to_owned();
        self.run(|store| async move { store.put(&key, parts, when).await })
    }

    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        let folder = folder.to_owned();
        self.run(|store| async move { store.list(&folder).await })
    }

    fn folders<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<String>> {
        let folder = folder.to_owned();
        self.run(|store| async move { store.folders(&folder).await })
    }

    fn list_page<'a>(
        &'a self,
        folder: &'a str,
        kind: ListKind,
        token: Option<String>,
    ) -> ObjectFuture<'a, ListPage> {
        let folder = folder.to_owned();
        self.run(|store| async move { store.list_page(&folder, kind, token).await })
    }

    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()> {
        let key = key.to_owned();
        self.run(|store| async move { store.delete(&key).await })
    }

    fn url(&self) -> &str {
        self.0.url()
    }

    fn can_copy(&self, url: &str) -> bool {
        self.0.can_copy(url)
    }

    fn copy<'a>(&'a self, url: &'a str, key: &'a str) -> ObjectFuture<'a, ()> {
        let url = url.to_owned();
        let key = key.to_owned();
        self.run(|store| async move { store.copy(&url, &key).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Options, open};
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn a_call_runs_on_another_thread_and_ends_with_its_caller() {
        let store = OnOwnThreads(open("/unused", &Options::default()).unwrap());
        let (has_begun, begun) = oneshot::channel();
        let (held, dropped) = oneshot::channel::<()>();
        let call = store.run(|_| async move {
            let _held = held;
            has_begun.send(thread::current().name().map(str::to_owned)).unwrap();
            std::future::pending::<Result<(), ObjectError>>().await
        });

        let name = tokio::select! {
            _ = call => panic!("the call never ends"),
            name = begun => name.unwrap(),
        };

        assert_eq!(name.as_deref(), Some("klamm-bucket"));
        assert!(dropped.await.is_err());
    }
}
