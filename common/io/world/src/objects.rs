//! A store of objects: a bucket with a prefix, or a folder.

use crate::BoxFuture;
use bytes::Bytes;
use std::{fmt, ops::Range};

/// Each call is one attempt: retries and deadlines belong to the caller. A call that fails or is dropped may still
/// take effect, also later. Keys are relative to the prefix, and `/` separates their parts.
pub trait Objects: Send + Sync {
    /// Reads an object, or the part of `range` that it has.
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object>;
    /// Writes a whole object, which consists of `parts`. Nobody sees half of it.
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion>;
    /// Lists the objects in `folder` and below it, in the order of their keys. The empty name is the whole store.
    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>>;
    /// Lists the names of the folders that are directly in `folder`, in order.
    fn folders<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<String>>;
    /// Lists one page with one request. `token` is [`ListPage::next`] of the page before.
    fn list_page<'a>(
        &'a self,
        folder: &'a str,
        kind: ListKind,
        _token: Option<String>,
    ) -> ObjectFuture<'a, ListPage> {
        Box::pin(async move {
            Ok(match kind {
                ListKind::Objects => ListPage { objects: self.list(folder).await?, ..ListPage::default() },
                ListKind::Folders => ListPage { folders: self.folders(folder).await?, ..ListPage::default() },
            })
        })
    }
    /// Succeeds also if the object does not exist.
    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()>;
    /// The URL of the prefix, without credentials and without a slash at the end.
    fn url(&self) -> &str;
    /// Returns true if [`Self::copy`] may work for the object with this URL.
    fn can_copy(&self, _url: &str) -> bool {
        false
    }
    /// Has the service copy the object at `url` to `key`. Azure may finish after it has responded, and shows an empty
    /// object until then.
    fn copy<'a>(&'a self, url: &'a str, _key: &'a str) -> ObjectFuture<'a, ()> {
        Box::pin(async move { Err(ObjectError::Refused(format!("the store cannot copy {url}"))) })
    }
}

pub type ObjectFuture<'a, T> = BoxFuture<'a, Result<T, ObjectError>>;

#[derive(Clone, Debug)]
pub struct Object {
    pub bytes: Bytes,
    /// The size of the whole object.
    pub size: u64,
    pub version: ObjectVersion,
}

/// What the store compares for [`When::Unchanged`]. Equal content can have an equal version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectVersion {
    pub tag: Option<String>,
    /// Google's store compares this instead of the tag.
    pub generation: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedObject {
    pub key: String,
    pub size: u64,
    /// Milliseconds since 1970, by the clock of the store.
    pub modified_ms: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListKind {
    /// As in [`Objects::list`].
    Objects,
    /// As in [`Objects::folders`].
    Folders,
}

/// A part of a listing, in any order. It can be empty although more pages follow.
#[derive(Clone, Debug, Default)]
pub struct ListPage {
    pub objects: Vec<ListedObject>,
    pub folders: Vec<String>,
    /// `None` on the last page.
    pub next: Option<String>,
}

/// The condition of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum When {
    Always,
    Absent,
    Unchanged(ObjectVersion),
}

/// The texts are for users, and contain no credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectError {
    /// The bucket exists, and the object does not.
    NotFound,
    /// The condition of a write is false. The write had no effect.
    Conflict,
    /// The object is in a storage class that cannot be read directly, such as S3 Glacier Deep Archive.
    Archived,
    /// A wrong key, missing rights, a missing bucket: the same call fails until somebody changes something.
    Refused(String),
    /// The store is slow, busy or down. A write may have happened.
    Unavailable(String),
}

impl fmt::Display for ObjectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotFound => f.write_str("the object does not exist"),
            Self::Conflict => f.write_str("somebody else has written the object"),
            Self::Archived => f.write_str("the object is in an archive storage class"),
            Self::Refused(cause) | Self::Unavailable(cause) => f.write_str(cause),
        }
    }
}

impl std::error::Error for ObjectError {}
