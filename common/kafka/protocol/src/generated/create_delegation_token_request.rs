//! `CreateDelegationTokenRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `CreateDelegationTokenRequest`, versions 1–3.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CreateDelegationTokenRequest {
    /// In versions 3.
    pub owner_principal_type: Option<Str>,

    /// In versions 3.
    pub owner_principal_name: Option<Str>,
    pub renewers: Vec<CreatableRenewers>,
    pub max_lifetime_ms: i64,
}

impl Structure for CreateDelegationTokenRequest {
    const LEAST: usize = 10;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let owner_principal_type = if version >= 3 { reader.nullable_str(true)? } else { None };
        let owner_principal_name = if version >= 3 { reader.nullable_str(true)? } else { None };
        let renewers = reader
            .array(flexible, CreatableRenewers::LEAST, |reader| CreatableRenewers::read(reader, version))?;
        let max_lifetime_ms = reader.i64()?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { owner_principal_type, owner_principal_name, renewers, max_lifetime_ms })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        if version >= 3 {
            out.nullable_str(self.owner_principal_type.as_ref(), true)?;
        }
        if version >= 3 {
            out.nullable_str(self.owner_principal_name.as_ref(), true)?;
        }
        out.array(&self.renewers, flexible, |out, element| element.write(out, version))?;
        out.i64(self.max_lifetime_ms)?;
        if version < 3 && self.owner_principal_type.as_ref().is_some_and(|value| !value.is_empty()) {
            return Err(EncodeError::FieldAbsent {
                structure: "CreateDelegationTokenRequest",
                field: "OwnerPrincipalType",
                version,
            });
        }
        if version < 3 && self.owner_principal_name.as_ref().is_some_and(|value| !value.is_empty()) {
            return Err(EncodeError::FieldAbsent {
                structure: "CreateDelegationTokenRequest",
                field: "OwnerPrincipalName",
                version,
            });
        }
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `CreateDelegationTokenRequest`, versions 1–3.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CreatableRenewers {
    pub principal_type: Str,
    pub principal_name: Str,
}

impl Structure for CreatableRenewers {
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
impl Message for CreateDelegationTokenRequest {
    const NAME: &'static str = "CreateDelegationTokenRequest";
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

impl Request for CreateDelegationTokenRequest {
    const KEY: ApiKey = ApiKey::CreateDelegationToken;
    type Response = super::create_delegation_token_response::CreateDelegationTokenResponse;
}
