//! WriteTxnMarkers: ends transactions in partitions that this broker leads (KIP-98). Transaction coordinators send it, and
//! `kafka-transactions abort`.

use crate::{
    api::call::Call,
    partition_txn::{marker_result, write_markers},
};
use futures::future::join_all;
use klamm_protocol::{ErrorCode, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use klamm_security::acl::Operation;
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse {
    let is_allowed = call.may_on_cluster(Operation::Alter) || call.may_on_cluster(Operation::ClusterAction);
    if !is_allowed {
        call.deny_on_cluster(Operation::Alter);
        let refused =
            |marker| marker_result(marker, std::iter::repeat(ErrorCode::ClusterAuthorizationFailed));
        return WriteTxnMarkersResponse { markers: request.markers.iter().map(refused).collect() };
    }
    let markers = join_all(request.markers.iter().map(|marker| write_markers(&call.broker, marker))).await;
    WriteTxnMarkersResponse { markers }
}
