//! The bucket from which a bucket's cluster was restored, and server-side copies between two stores.

use super::{OpenStore, Request, Store};
use crate::{
    error::{BucketError, Result},
    source::Source,
};
use klamm_archive::{Identity, Parent, names};
use klamm_world::{BoxFuture, Object};
use std::{
    ops::Range,
    sync::{Arc, OnceLock},
};
use tokio::sync::OnceCell;

/// Gives access to the bucket with a URL, with the credentials of a restore's source.
pub type OpenUrl = Arc<dyn Fn(&str) -> OpenStore + Send + Sync>;

#[derive(Default)]
pub(super) struct ParentLink {
    open: OnceLock<OpenUrl>,
    source: OnceCell<Arc<Source>>,
}

impl Store {
    pub fn open_parents_with(&self, open: &OpenUrl) {
        self.parent.open.get_or_init(|| Arc::clone(open));
    }

    /// `None` if it is lost or damaged, which does not prevent a restore.
    pub async fn identity(&self) -> Result<Option<Identity>> {
        match self.read(names::IDENTITY, Identity::decode).await {
            Err(BucketError::Missing(_) | BucketError::Damaged { .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    pub async fn parent(&self) -> Result<&Arc<Source>> {
        self.parent.source.get_or_try_init(|| self.open_parent()).await
    }

    async fn open_parent(&self) -> Result<Arc<Source>> {
        let Parent { url, identity, point } = self.read(names::PARENT, Parent::decode).await?;
        let open = self.parent.open.get();
        let open = open.ok_or_else(|| BucketError::Refused(format!("the restore point needs {url}")))?;

        let store = Store::new(self.world.clone(), open(&url), self.requests.clone());
        store.open_parents_with(open);
        if store.identity().await? != identity {
            return Err(BucketError::Missing(format!(
                "the backup in {url}, from which its cluster was restored,"
            )));
        }
        Ok(Arc::new(Source::new(Arc::new(store), point)))
    }

    pub(super) fn get_in_parent<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, Result<Object>> {
        Box::pin(async move { self.parent().await?.store.get(key, range).await })
    }

    /// The store that has an object, and its key there, as far as the parents are open.
    pub(super) fn resolve<'a>(&self, key: &'a str) -> (&Self, &'a str) {
        match key.strip_prefix(names::IN_PARENT).zip(self.parent.source.get()) {
            Some((key, parent)) => parent.store.resolve(key),
            None => (self, key),
        }
    }

    pub async fn can_copy(&self, url: &str) -> bool {
        self.objects().await.is_ok_and(|objects| objects.can_copy(url))
    }

    pub async fn copy(&self, url: &str, key: &str) -> Result<()> {
        let objects = self.objects().await?;
        self.call(Request { method: "copy", key, bytes: Some(0) }, || objects.copy(url, key)).await
    }
}
