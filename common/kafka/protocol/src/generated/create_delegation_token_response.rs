//! `CreateDelegationTokenResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Bytes, Str};
use std::ops::RangeInclusive;

/// Kafka's `CreateDelegationTokenResponse`, versions 1–3.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CreateDelegationTokenResponse {
    pub error_code: i16,
    pub principal_type: Str,
    pub principal_name: Str,

    /// In versions 3.
    pub token_requester_principal_type: Str,

    /// In versions 3.
    pub token_requester_principal_name: Str,
    pub issue_timestamp_ms: i64,
    pub expiry_timestamp_ms: i64,
    pub max_timestamp_ms: i64,
    pub token_id: Str,
    pub hmac: Bytes,
    pub throttle_time_ms: i32,
}

impl Structure for CreateDelegationTokenResponse {
    const LEAST: usize = 35;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let error_code = reader.i16()?;
        let principal_type = reader.str(flexible)?;
        let principal_name = reader.str(flexible)?;
        let token_requester_principal_type = if version >= 3 { reader.str(true)? } else { Str::default() };
        let token_requester_principal_name = if version >= 3 { reader.str(true)? } else { Str::default() };
        let issue_timestamp_ms = reader.i64()?;
        let expiry_timestamp_ms = reader.i64()?;
        let max_timestamp_ms = reader.i64()?;
        let token_id = reader.str(flexible)?;
        let hmac = reader.bytes(flexible)?;
        let throttle_time_ms = reader.i32()?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self {
            error_code,
            principal_type,
            principal_name,
            token_requester_principal_type,
            token_requester_principal_name,
            issue_timestamp_ms,
            expiry_timestamp_ms,
            max_timestamp_ms,
            token_id,
            hmac,
            throttle_time_ms,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        out.i16(self.error_code)?;
        out.str(&self.principal_type, flexible)?;
        out.str(&self.principal_name, flexible)?;
        if version >= 3 {
            out.str(&self.token_requester_principal_type, true)?;
        }
        if version >= 3 {
            out.str(&self.token_requester_principal_name, true)?;
        }
        out.i64(self.issue_timestamp_ms)?;
        out.i64(self.expiry_timestamp_ms)?;
        out.i64(self.max_timestamp_ms)?;
        out.str(&self.token_id, flexible)?;
        out.bytes(&self.hmac, flexible)?;
        out.i32(self.throttle_time_ms)?;
        if version < 3 && !self.token_requester_principal_type.bytes().is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "CreateDelegationTokenResponse",
                field: "TokenRequesterPrincipalType",
                version,
            });
        }
        if version < 3 && !self.token_requester_principal_name.bytes().is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "CreateDelegationTokenResponse",
                field: "TokenRequesterPrincipalName",
                version,
            });
        }
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
impl Message for CreateDelegationTokenResponse {
    const NAME: &'static str = "CreateDelegationTokenResponse";
    const VERSIONS: RangeInclusive<i16> = 1..=3;
    const FLEXIBLE_FROM: i16 = 2;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Response for CreateDelegationTokenResponse {
    const KEY: ApiKey = ApiKey::CreateDelegationToken;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
