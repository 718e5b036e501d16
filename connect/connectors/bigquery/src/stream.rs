//! Appends to one table. Each request names the offset in the write stream at which its rows belong. If its answer is
//! lost, the same rows go to the same offset, and `ALREADY_EXISTS` says that the first request has arrived.

use crate::{
    columns::Column,
    login::Login,
    messages::{AppendRowsRequest, DEFAULT_VALUE, NULL_VALUE, ProtoData, ProtoRows, ProtoSchema, RowError},
    storage::{Connection, Storage},
};
use bytes::Bytes;
use klamm_connect_api::{Error, Result};
use prost_types::DescriptorProto;
use std::time::Duration;
use tonic::{Code, Status};

const PATIENCE: Duration = Duration::from_secs(120);
const LONGEST_PATIENCE: Duration = Duration::from_secs(3600);

pub struct Append {
    pub columns: Vec<Column>,
    pub descriptor: DescriptorProto,
    /// The columns in which a row without a value means null, and not their default.
    pub nullable: Vec<String>,
    /// Each with the position of its record.
    pub rows: Vec<(usize, Bytes)>,
}

pub enum Appended {
    All,
    /// No row was appended.
    BadRows(Vec<RowError>),
}

pub struct Stream {
    /// `projects/…/datasets/…/tables/…`
    table: String,
    name: Option<String>,
    /// Those of the last request.
    columns: Vec<Column>,
    offset: i64,
    /// With the message type that its first request has set.
    connection: Option<(Connection, DescriptorProto)>,
    /// A request for `offset` may have arrived. Only the same rows may follow.
    in_doubt: bool,
    patience: Duration,
}

impl Stream {
    pub fn new(table: String) -> Self {
        Self {
            table,
            name: None,
            columns: Vec::new(),
            offset: 0,
            connection: None,
            in_doubt: false,
            patience: PATIENCE,
        }
    }

    pub fn is_in_doubt(&self) -> bool {
        self.in_doubt
    }

    /// The next append creates another stream.
    pub fn abandon(&mut self) {
        *self = Self { patience: self.patience, ..Self::new(std::mem::take(&mut self.table)) };
    }

    pub async fn append(
        &mut self,
        storage: &mut Storage,
        login: &mut Login,
        append: &Append,
    ) -> Result<Appended> {
        // A stream may keep the types with which it began. A request in doubt comes again with the same columns.
        if self.columns != append.columns {
            self.abandon();
            self.columns.clone_from(&append.columns);
        }

        let (token, was_in_doubt) = (login.token().await?, self.in_doubt);
        let status = match tokio::time::timeout(self.patience, self.exchange(storage, &token, append)).await {
            Ok(Ok(Appended::All)) => return Ok(self.advance(append)),
            Ok(Err(status)) if status.code() == Code::AlreadyExists && was_in_doubt => {
                return Ok(self.advance(append));
            }
            Ok(Ok(bad_rows)) => {
                self.in_doubt = was_in_doubt;
                return Ok(bad_rows);
            }
            Ok(Err(status)) => status,
            Err(_) => {
                self.patience = (self.patience * 2).min(LONGEST_PATIENCE);
                Status::deadline_exceeded("no answer")
            }
        };
        let cause = format!("{}: {:?}: {}", self.table, status.code(), status.message());
        match judge(&status) {
            Failure::Unknown => {}
            Failure::NotNow => self.in_doubt = was_in_doubt,
            Failure::Login => login.forget(),
            Failure::StreamEnded => {
                if was_in_doubt {
                    tracing::warn!(
                        table = self.table,
                        rows = append.rows.len(),
                        "the write stream is gone, so rows may be doubled"
                    );
                }
                self.abandon();
            }
            Failure::Refused => return Err(Error::Fatal(cause)),
        }
        Err(Error::Retriable(cause))
    }

    fn advance(&mut self, append: &Append) -> Appended {
        self.offset += append.rows.len() as i64;
        self.in_doubt = false;
        Appended::All
    }

    async fn exchange(
        &mut self,
        storage: &mut Storage,
        token: &str,
        append: &Append,
    ) -> Result<Appended, Status> {
        let write_stream = match &self.name {
            Some(name) => name.clone(),
            None => self.name.insert(storage.create_stream(token, &self.table).await?).clone(),
        };
        let connection = self.connection.take().filter(|(_, descriptor)| *descriptor == append.descriptor);
        let proto_rows = Some(ProtoData {
            writer_schema: connection
                .is_none()
                .then(|| ProtoSchema { proto_descriptor: Some(append.descriptor.clone()) }),
            rows: Some(ProtoRows {
                serialized_rows: append.rows.iter().map(|(_, row)| row.clone()).collect(),
            }),
        });
        let offset = Some(self.offset);
        let request = AppendRowsRequest {
            write_stream,
            offset,
            proto_rows,
            missing_value_interpretations: append
                .nullable
                .iter()
                .map(|name| (name.clone(), NULL_VALUE))
                .collect(),
            default_missing_value_interpretation: DEFAULT_VALUE,
        };
        self.in_doubt = true;
        let (connection, response) =
            storage.append(token, connection.map(|(connection, _)| connection), request).await?;
        if let Some(error) = response.error.filter(|error| error.code != 0 && response.row_errors.is_empty())
        {
            return Err(Status::new(Code::from_i32(error.code), error.message));
        }
        self.connection = Some((connection, append.descriptor.clone()));
        Ok(if response.row_errors.is_empty() {
            Appended::All
        } else {
            Appended::BadRows(response.row_errors)
        })
    }
}

enum Failure {
    /// The rows may have arrived.
    Unknown,
    NotNow,
    Login,
    /// The stream has expired or is at another offset, or the table is new or gone.
    StreamEnded,
    Refused,
}

fn judge(status: &Status) -> Failure {
    let message = status.message().to_ascii_lowercase();
    match status.code() {
        Code::Unauthenticated => Failure::Login,
        Code::NotFound | Code::AlreadyExists | Code::OutOfRange | Code::FailedPrecondition => {
            Failure::StreamEnded
        }
        Code::InvalidArgument if message.contains("finalized") => Failure::StreamEnded,
        // The Storage Write API learns of a new column or type some minutes after the REST API.
        Code::InvalidArgument if message.contains("more fields than bigquery schema") => Failure::NotNow,
        Code::InvalidArgument if message.contains("mismatched with bigquery field") => Failure::NotNow,
        Code::InvalidArgument | Code::PermissionDenied | Code::Unimplemented => Failure::Refused,
        _ => Failure::Unknown,
    }
}
