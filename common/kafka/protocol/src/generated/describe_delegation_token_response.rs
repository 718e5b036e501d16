//! `DescribeDelegationTokenResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Bytes, Str};
use std::ops::RangeInclusive;

/// Kafka's `DescribeDelegationTokenResponse`, versions 1–3.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DescribeDelegationTokenResponse {
    pub error_code: i16,
    pub tokens: Vec<DescribedDelegationToken>,
    pub throttle_time_ms: i32,
}

impl Structure for DescribeDelegationTokenResponse {
    const LEAST: usize = 8;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let error_code = reader.i16()?;
        let tokens = reader.array(flexible, DescribedDelegationToken::LEAST, |reader| {
            DescribedDelegationToken::read(reader, version)
        })?;
        let throttle_time_ms = reader.i32()?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { error_code, tokens, throttle_time_ms })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        out.i16(self.error_code)?;
        out.array(&self.tokens, flexible, |out, element| element.write(out, version))?;
        out.i32(self.throttle_time_ms)?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `DescribeDelegationTokenResponse`, versions 1–3.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DescribedDelegationToken {
    pub principal_type: Str,
    pub principal_name: Str,

    /// In versions 3.
    pub token_requester_principal_type: Str,

    /// In versions 3.
    pub token_requester_principal_name: Str,
    pub issue_timestamp: i64,
    pub expiry_timestamp: i64,
    pub max_timestamp: i64,
    pub token_id: Str,
    pub hmac: Bytes,
    pub renewers: Vec<DescribedDelegationTokenRenewer>,
}

impl Structure for DescribedDelegationToken {
    const LEAST: usize = 30;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let principal_type = reader.str(flexible)?;
        let principal_name = reader.str(flexible)?;
        let token_requester_principal_type = if version >= 3 { reader.str(true)? } else { Str::default() };
        let token_requester_principal_name = if version >= 3 { reader.str(true)? } else { Str::default() };
        let issue_timestamp = reader.i64()?;
        let expiry_timestamp = reader.i64()?;
        let max_timestamp = reader.i64()?;
        let token_id = reader.str(flexible)?;
        let hmac = reader.bytes(flexible)?;
        let renewers = reader.array(flexible, DescribedDelegationTokenRenewer::LEAST, |reader| {
            DescribedDelegationTokenRenewer::read(reader, version)
        })?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self {
            principal_type,
            principal_name,
            token_requester_principal_type,
            token_requester_principal_name,
            issue_timestamp,
            expiry_timestamp,
            max_timestamp,
            token_id,
            hmac,
            renewers,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        out.str(&self.principal_type, flexible)?;
        out.str(&self.principal_name, flexible)?;
        if version >= 3 {
            out.str(&self.token_requester_principal_type, true)?;
        }
        if version >= 3 {
            out.str(&self.token_requester_principal_name, true)?;
        }
        out.i64(self.issue_timestamp)?;
        out.i64(self.expiry_timestamp)?;
        out.i64(self.max_timestamp)?;
        out.str(&self.token_id, flexible)?;
        out.bytes(&self.hmac, flexible)?;
        out.array(&self.renewers, flexible, |out, element| element.write(out, version))?;
        if version < 3 && !self.token_requester_principal_type.bytes().is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "DescribedDelegationToken",
                field: "TokenRequesterPrincipalType",
                version,
            });
        }
        if version < 3 && !self.token_requester_principal_name.bytes().is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "DescribedDelegationToken",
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
/// A part of `DescribeDelegationTokenResponse`, versions 1–3.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DescribedDelegationTokenRenewer {
    pub principal_type: Str,
    pub principal_name: Str,
}

impl Structure for DescribedDelegationTokenRenewer {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let principal_type = reader.str(flexible)?;
        let principal_name = reader.str(flexible)?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { principal_type, principal_name })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        out.str(&self.principal_type, flexible)?;
        out.str(&self.principal_name, flexible)?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
impl Message for DescribeDelegationTokenResponse {
    const NAME: &'static str = "DescribeDelegationTokenResponse";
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

impl Response for DescribeDelegationTokenResponse {
    const KEY: ApiKey = ApiKey::DescribeDelegationToken;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
