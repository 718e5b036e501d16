//! The objects of the cluster as a whole.

use crate::{
    BadObject, PointRef,
    codec::{self, Field, Kind, fields, sealed},
};
use klamm_metadata::{
    Record,
    decide::{Backup, BackupTopic},
};
use klamm_types::{Bytes, Offset, Str, Uuid};

/// The cluster to which a prefix belongs. It is written once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// For messages. It is not unique: the images of Docker have a default.
    pub cluster_id: Str,
    /// The random token in the cluster's metadata.
    pub token: Uuid,
}

/// The backup from which the cluster was restored. Its restore points refer to it for records that are not copied yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parent {
    pub url: Str,
    /// Another cluster can get the same URL later. `None` if the backup had lost its identity.
    pub identity: Option<Identity>,
    /// `None` for a partial restore.
    pub point: Option<PointRef>,
}

sealed!(Parent);

/// The part of the metadata that a restore needs.
#[derive(Clone, Debug, PartialEq)]
pub struct MetadataObject {
    /// The end of the metadata log. A controller does not replace an object with a higher one.
    pub position: Offset,
    pub backup: Backup,
}

fields! {
    Identity { cluster_id, token }
    Parent { url, identity, point }
    MetadataObject { position, backup }
    Backup { brokers, topics, records }
    BackupTopic { name, id, partitions, replicas }
}

impl Field for Record {
    fn write(&self, out: &mut Vec<u8>) {
        self.to_value(0).expect("the metadata log has the records of a backup in this version").write(out);
    }

    fn read(bytes: &mut Bytes) -> Option<Self> {
        Self::from_value(Bytes::read(bytes)?, |_| i16::MAX).ok()
    }
}

impl Identity {
    #[must_use]
    pub fn encode(&self) -> Bytes {
        codec::seal(Kind::Identity, self)
    }

    pub fn decode(bytes: Bytes) -> Result<Self, BadObject> {
        codec::open(Kind::Identity, bytes)
    }
}

impl MetadataObject {
    #[must_use]
    pub fn encode(&self) -> Bytes {
        codec::seal(Kind::Metadata, self)
    }

    pub fn decode(bytes: Bytes) -> Result<Self, BadObject> {
        codec::open(Kind::Metadata, bytes)
    }
}
