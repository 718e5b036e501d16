//! The error codes of batches that are refused.

use super::ProduceError;
use klamm_log::ProducerError;
use klamm_protocol::ErrorCode;
use klamm_records::{BatchHeader, InvalidBatch};
use klamm_replication::Refusal;
use klamm_storage::AppendError;

/// The error of a batch that is not appended.
pub(super) fn error_before_append(refusal: Refusal) -> ProduceError {
    match refusal {
        Refusal::NotLeader | Refusal::Draining => ErrorCode::NotLeaderOrFollower.into(),
        Refusal::NotEnoughReplicas { .. } => ErrorCode::NotEnoughReplicas.into(),
        Refusal::NoSpace { .. } => ProduceError {
            code: ErrorCode::KafkaStorageError,
            message: Some(refusal.to_string()),
            records: Vec::new(),
        },
    }
}

/// The error of a batch that is in the log. It may still be committed.
pub(super) fn error_after_append(refusal: Refusal) -> ProduceError {
    let error = error_before_append(refusal);
    let code = match error.code {
        ErrorCode::KafkaStorageError => ErrorCode::NotEnoughReplicasAfterAppend,
        code => code,
    };
    ProduceError { code, ..error }
}

/// The error of a batch that may have overtaken an earlier one. All producers retry in order after this code (ADR 28).
pub(super) fn error_of_unexpected_sequence(header: &BatchHeader) -> ProduceError {
    let (id, sequence) = (header.producer_id, header.base_sequence);
    let message = format!("the leader lacks the batch of producer {id} before sequence number {sequence}");
    ProduceError { code: ErrorCode::NotLeaderOrFollower, message: Some(message), records: Vec::new() }
}

impl From<&AppendError> for ProduceError {
    fn from(error: &AppendError) -> Self {
        let code = match error {
            AppendError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            AppendError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
            AppendError::Producer(ProducerError::Fenced { .. }) => ErrorCode::InvalidProducerEpoch,
            AppendError::Producer(ProducerError::OutOfOrder { .. }) => ErrorCode::OutOfOrderSequenceNumber,
            AppendError::Producer(ProducerError::CoordinatorFenced { .. }) => {
                ErrorCode::TransactionCoordinatorFenced
            }
            AppendError::Producer(
                ProducerError::NotTransactional { .. } | ProducerError::TransactionChanged { .. },
            ) => ErrorCode::InvalidTxnState,
            AppendError::Invalid(error) => return error.clone().into(),
            AppendError::StaleEpoch { .. } => ErrorCode::NotLeaderOrFollower,
            AppendError::NotNext { .. } | AppendError::Contradicted { .. } => ErrorCode::UnknownServerError,
            AppendError::Storage(_) => ErrorCode::KafkaStorageError,
        };
        Self { code, message: Some(error.to_string()), records: Vec::new() }
    }
}

impl From<InvalidBatch> for ProduceError {
    fn from(error: InvalidBatch) -> Self {
        let code = match &error {
            InvalidBatch::Crc => ErrorCode::CorruptMessage,
            InvalidBatch::TooLarge { .. } | InvalidBatch::TooLargeRecompressed { .. } => {
                ErrorCode::MessageTooLarge
            }
            error if error.exceeds_limits() => ErrorCode::MessageTooLarge,
            InvalidBatch::Compression(_) | InvalidBatch::ZstdTooEarly => {
                ErrorCode::UnsupportedCompressionType
            }
            InvalidBatch::TimestampType | InvalidBatch::Timestamp { .. } => ErrorCode::InvalidTimestamp,
            _ => ErrorCode::InvalidRecord,
        };
        let message = Some(error.to_string());
        let records = match error {
            InvalidBatch::NoKey(records) | InvalidBatch::Timestamp { records, .. } => {
                records.into_iter().map(|index| (index, None)).collect()
            }
            InvalidBatch::Contract(records) => {
                records.into_iter().map(|(index, reason)| (index, Some(reason))).collect()
            }
            _ => Vec::new(),
        };
        Self { code, message, records }
    }
}
