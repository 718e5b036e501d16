//! Why a table cannot be written.

use klamm_world::ObjectError;
use std::fmt;

#[derive(Debug)]
pub enum Failure {
    /// The task starts again, at the offsets that the table has.
    Restart(String),
    /// A person must change the settings or the table.
    Fatal(String),
}

pub type Result<T, E = Failure> = std::result::Result<T, E>;

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Restart(cause) | Self::Fatal(cause)) = self;
        f.write_str(cause)
    }
}

impl From<Failure> for klamm_connect_api::Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Restart(cause) => Self::Restart(cause),
            Failure::Fatal(cause) => Self::Fatal(cause),
        }
    }
}

macro_rules! restarts {
    ($($source:ty),*) => {$(
        impl From<$source> for Failure {
            fn from(error: $source) -> Self {
                Self::Restart(error.to_string())
            }
        }
    )*};
}

restarts!(
    ObjectError,
    arrow_schema::ArrowError,
    iceberg::Error,
    iceberg::spec::DataFileBuilderError,
    jiff::Error,
    parquet::errors::ParquetError,
    serde_json::Error
);
