//! The responses, with the fields and error codes of the REST Proxy. A record's error also has the bridge's `message`.

use super::{
    batches::Place,
    host::{BatchOutcome, Undelivered},
};
use klamm_client::RegistryReply;
use klamm_protocol::{ErrorCode, Refused};
use klamm_registry_formats::json::quote;
use std::fmt::Write;

pub(super) const UNAUTHENTICATED: u16 = 40101;
pub(super) const FORBIDDEN: u16 = 40301;
const TOPIC_NOT_FOUND: u16 = 40401;
pub(super) const PARTITION_NOT_FOUND: u16 = 40402;
const KAFKA_ERROR: u16 = 50002;
const RETRIABLE_KAFKA_ERROR: u16 = 50003;

pub(super) struct Refusal {
    status: u16,
    code: u16,
    message: String,
}

impl Refusal {
    /// The first three digits of the code are the status.
    pub fn new(code: u16, message: impl Into<String>) -> Self {
        Self { status: if code < 1000 { code } else { code / 100 }, code, message: message.into() }
    }

    pub fn of_topic(cause: Refused) -> Self {
        match cause.code {
            ErrorCode::UnknownTopicOrPartition => {
                Self::new(TOPIC_NOT_FOUND, format!("Topic not found. {}", cause.message))
            }
            _ => Self::of_kafka(cause),
        }
    }

    fn of_kafka(Refused { code, message }: Refused) -> Self {
        let (status, code) = match code {
            ErrorCode::TopicAuthorizationFailed => (403, FORBIDDEN),
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => (413, KAFKA_ERROR),
            ErrorCode::InvalidRecord | ErrorCode::InvalidTimestamp | ErrorCode::InvalidTopicException => {
                (422, KAFKA_ERROR)
            }
            code if code.is_retriable() => (503, RETRIABLE_KAFKA_ERROR),
            _ => (500, KAFKA_ERROR),
        };
        Self { status, code, message }
    }

    fn of_record(batch: &Undelivered, index: i32) -> Self {
        let own = batch.invalid_records.iter().find(|(invalid, _)| *invalid == index);
        let cause = own.map_or(batch.cause.message.as_str(), |(_, reason)| reason.as_str());
        let fate = match own {
            _ if batch.may_be_written => "may have been written",
            None if !batch.invalid_records.is_empty() => {
                "was not written, because its batch has an invalid one"
            }
            _ => "was not written",
        };
        Self::of_kafka(Refused::new(batch.cause.code, format!("The record {fate}: {cause:.500}")))
    }

    fn fields(&self) -> String {
        format!(r#""error_code":{},"message":{}"#, self.code, quote(&self.message))
    }

    pub fn into_reply(self) -> RegistryReply {
        RegistryReply { status: self.status, body: format!("{{{}}}", self.fields()).into() }
    }
}

/// The status is 200 only if all records are written. Both originals answer 200 with errors in `offsets`, but their
/// clients look only at the status, and would lose these records.
pub(super) fn report(places: &[Place], rounds: &[Vec<BatchOutcome>]) -> RegistryReply {
    let mut body = String::from(r#"{"offsets":["#);
    let mut first_refusal = None;
    for (number, place) in places.iter().enumerate() {
        body.push_str(if number == 0 { "" } else { "," });
        let written = match &rounds[place.round][place.batch] {
            Ok(base) => {
                let (partition, offset) = (place.partition.0, base.0 + i64::from(place.index));
                write!(
                    body,
                    r#"{{"partition":{partition},"offset":{offset},"error_code":null,"error":null}}"#
                )
            }
            Err(batch) => {
                let refusal = Refusal::of_record(batch, place.index);
                let (fields, error) = (refusal.fields(), quote(&refusal.message));
                first_refusal.get_or_insert(refusal);
                write!(body, r#"{{"partition":null,"offset":null,{fields},"error":{error}}}"#)
            }
        };
        written.expect("writing to a String cannot fail");
    }

    body.push_str(r#"],"key_schema_id":null,"value_schema_id":null"#);
    if let Some(refusal) = &first_refusal {
        body.extend([",", &refusal.fields()]);
    }
    body.push('}');
    RegistryReply { status: first_refusal.map_or(200, |refusal| refusal.status), body: body.into() }
}
