//! The counters of calls to the stores. The broker registers them under their names.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family},
};

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
pub struct MethodLabel {
    pub method: &'static str,
}

#[derive(Clone, Default)]
pub struct BucketRequests {
    pub by_method: Family<MethodLabel, Counter>,
    pub uploaded: Counter,
    pub downloaded: Counter,
}

impl BucketRequests {
    pub(crate) fn count(&self, method: &'static str) {
        self.by_method.get_or_create(&MethodLabel { method }).inc();
    }
}
