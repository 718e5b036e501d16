//! `AlterUserScramCredentialsRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Bytes, Str};
use std::ops::RangeInclusive;

/// Kafka's `AlterUserScramCredentialsRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AlterUserScramCredentialsRequest {
    pub deletions: Vec<ScramCredentialDeletion>,
    pub upsertions: Vec<ScramCredentialUpsertion>,
}

impl Structure for AlterUserScramCredentialsRequest {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let deletions = reader.array(true, ScramCredentialDeletion::LEAST, |reader| {
            ScramCredentialDeletion::read(reader, version)
        })?;
        let upsertions = reader.array(true, ScramCredentialUpsertion::LEAST, |reader| {
            ScramCredentialUpsertion::read(reader, version)
        })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { deletions, upsertions })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.deletions, true, |out, element| element.write(out, version))?;
        out.array(&self.upsertions, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `AlterUserScramCredentialsRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScramCredentialDeletion {
    pub name: Str,
    pub mechanism: i8,
}

impl Structure for ScramCredentialDeletion {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let mechanism = reader.i8()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, mechanism })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.i8(self.mechanism)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `AlterUserScramCredentialsRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScramCredentialUpsertion {
    pub name: Str,
    pub mechanism: i8,
    pub iterations: i32,
    pub salt: Bytes,
    pub salted_password: Bytes,
}

impl Structure for ScramCredentialUpsertion {
    const LEAST: usize = 9;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let mechanism = reader.i8()?;
        let iterations = reader.i32()?;
        let salt = reader.bytes(true)?;
        let salted_password = reader.bytes(true)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, mechanism, iterations, salt, salted_password })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.i8(self.mechanism)?;
        out.i32(self.iterations)?;
        out.bytes(&self.salt, true)?;
        out.bytes(&self.salted_password, true)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for AlterUserScramCredentialsRequest {
    const NAME: &'static str = "AlterUserScramCredentialsRequest";
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const FLEXIBLE_FROM: i16 = 0;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Request for AlterUserScramCredentialsRequest {
    const KEY: ApiKey = ApiKey::AlterUserScramCredentials;
    type Response = super::alter_user_scram_credentials_response::AlterUserScramCredentialsResponse;
}
