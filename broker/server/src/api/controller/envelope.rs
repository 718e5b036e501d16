//! Envelope (KIP-590): a client's request that a broker forwards to the active controller, with the client's principal and address.

use crate::api::{
    authorization::decide_allowed,
    call::{Call, Scope},
};
use klamm_auth::session::Client;
use klamm_broker_controller::NotController;
use klamm_metadata::decide::Refused;
use klamm_net::Peer;
use klamm_protocol::{
    DefaultPrincipalData, EnvelopeRequest, ErrorCode, Message, Reader, Request, RequestFrame, Writer,
    encode_response,
};
use klamm_security::Principal;
use klamm_types::{Bytes, Chunk, Str};
use std::{
    future::Future,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

/// The version in which the principal is encoded.
const PRINCIPAL_VERSION: i16 = 0;

/// The tagged field of the principal that has its groups, as a JSON list. Kafka and older versions skip it.
const GROUPS_TAG: u32 = 10_000;

/// Decodes the request in an Envelope. Returns it as a call of the client that the Envelope names.
///
/// # Errors
/// `INVALID_REQUEST`, `PRINCIPAL_DESERIALIZATION_FAILURE`.
pub fn open(call: &Call, request: EnvelopeRequest) -> Result<(Arc<Call>, RequestFrame), ErrorCode> {
    let frame = match RequestFrame::decode(request.request_data) {
        Ok(frame) => frame,
        Err(error) => {
            tracing::warn!(peer = %call.peer.address, %error, "an envelope contains a malformed request");
            return Err(ErrorCode::InvalidRequest);
        }
    };
    let Some(address) = address(&request.client_host_address) else {
        tracing::warn!(peer = %call.peer.address, "the client address in an envelope is malformed: it must have 4 or 16 bytes");
        return Err(ErrorCode::InvalidRequest);
    };
    let anonymous = || Some(Client::new(Principal::anonymous(), address));
    let Some(client) = request.request_principal.map_or_else(anonymous, |one| parse_client(one, address))
    else {
        return Err(ErrorCode::PrincipalDeserializationFailure);
    };
    let has_quotas = call.broker.quotas.is_active() && !client.is_member();
    let address = SocketAddr::new(address, 0);
    let peer = Peer { address, identity: None, subject: None, ..Peer::clone(&call.peer) };
    let inner = Arc::new(Call {
        broker: call.broker.clone(),
        peer: Arc::new(peer),
        client,
        scope: Scope::Controller,
        version: frame.version,
        arrived: call.arrived,
        first_byte: call.first_byte,
        frame_bytes: call.frame_bytes,
        key: frame.key,
        client_id: frame.client_id.as_ref().map(Str::detached).unwrap_or_default(),
        connection: Arc::default(),
        round_trip: call.round_trip,
        correlation_id: frame.correlation_id,
        throttling: has_quotas.then(Arc::default),
    });
    Ok((inner, frame))
}

/// Decides the request in an Envelope, and encodes the response.
pub async fn decide<R, D, W>(
    call: Arc<Call>,
    frame: &RequestFrame,
    decide: D,
    error_response: fn(&R, &Refused) -> R::Response,
) -> Result<Bytes, ErrorCode>
where
    R: Request,
    D: Fn(Arc<Call>, R) -> W,
    W: Future<Output = Result<R::Response, NotController>>,
{
    let request: R = frame.body().map_err(|_| ErrorCode::InvalidRequest)?;
    let (correlation, version) = (call.correlation_id, call.version);
    let decided = decide_allowed(&call, request, &decide, error_response).await;
    let mut response = decided.map_err(|NotController| ErrorCode::NotController)?;
    call.set_partition_delay(&mut response);
    let encoded = encode_response(correlation, version, &response);
    encoded.map(|frame| unframed(&frame)).map_err(|error| {
        tracing::error!(api = R::KEY.name(), version, %error, "a response cannot be encoded");
        ErrorCode::UnknownServerError
    })
}

/// Removes the size from the start of a frame. The frame must not contain slices of files.
pub fn unframed(frame: &[Chunk]) -> Bytes {
    const SIZE: usize = 4;
    let bytes = frame.iter().filter_map(|chunk| match chunk {
        Chunk::Bytes(bytes) => Some(bytes.as_ref()),
        Chunk::File(_) => None,
    });
    let pieces: Vec<&[u8]> = bytes.collect();
    Bytes::from(pieces.concat()).slice(SIZE..)
}

/// Encodes a client's principal as Kafka's default principal builder does: the version, then the principal.
pub fn principal(client: &Client) -> Result<Bytes, klamm_protocol::EncodeError> {
    let principal = DefaultPrincipalData {
        r#type: Str::from(client.principal.type_name()),
        name: Str::from(client.principal.name()),
        token_authenticated: client.has_token,
    };
    let mut bytes = PRINCIPAL_VERSION.to_be_bytes().to_vec();
    bytes.extend_from_slice(&principal.to_bytes(PRINCIPAL_VERSION)?);

    let groups = client.principal.groups();
    if !groups.is_empty() {
        let names = serde_json::Value::from_iter(groups.iter().map(Principal::name)).to_string();
        let mut header = Writer::default();
        for number in [1, GROUPS_TAG, names.len() as u32] {
            header.put_uvarint(number);
        }

        let tag_count = bytes.pop();
        debug_assert_eq!(tag_count, Some(0));
        bytes.extend_from_slice(&header.finish_bytes()?);
        bytes.extend_from_slice(names.as_bytes());
    }
    Ok(Bytes::from(bytes))
}

fn parse_groups(tagged_fields: Bytes) -> Option<Vec<String>> {
    let mut reader = Reader::new(tagged_fields);
    if reader.uvarint().ok()? == 0 || reader.uvarint().ok()? != GROUPS_TAG {
        return Some(Vec::new());
    }

    let length = reader.uvarint().ok()? as usize;
    serde_json::from_slice(reader.rest().get(..length)?).ok()
}

fn parse_client(principal: Bytes, address: IpAddr) -> Option<Client> {
    let version = i16::from_be_bytes(*principal.first_chunk()?);
    let encoded = principal.slice(size_of::<i16>()..);
    let principal = DefaultPrincipalData::from_bytes(encoded.clone(), version).ok()?;

    // Without tagged fields, the last byte is their count.
    let tags_start = principal.to_bytes(version).ok()?.len() - 1;
    let groups = parse_groups(Bytes::copy_from_slice(encoded.get(tags_start..)?))?;

    let user: Principal = format!("{}:{}", principal.r#type, principal.name).parse().ok()?;
    let client = Client::new(user.with_groups(&groups), address);
    Some(Client { has_token: principal.token_authenticated, ..client })
}

pub fn octets(address: IpAddr) -> Bytes {
    match address {
        IpAddr::V4(address) => Bytes::copy_from_slice(&address.octets()),
        IpAddr::V6(address) => Bytes::copy_from_slice(&address.octets()),
    }
}

fn address(octets: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(octets).ok().map(IpAddr::from);
    four.or_else(|| <[u8; 16]>::try_from(octets).ok().map(IpAddr::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_survive_encoding() {
        let host = IpAddr::from([192, 0, 2, 7]);
        for count in [0, 1, 300] {
            let names: Vec<_> = (0..count).map(|number| format!("/Café \"{number}\"")).collect();
            let client = Client::new(Principal::user("ann").with_groups(&names), host);

            let parsed = parse_client(principal(&client).unwrap(), host).unwrap();
            assert_eq!(parsed.principal.groups().iter().map(Principal::name).collect::<Vec<_>>(), names);
        }
    }

    #[test]
    fn principals_and_addresses_survive_encoding() {
        for (name, has_token) in [("ANONYMOUS", false), ("CN=ann,OU=a:b", true)] {
            for host in ["192.0.2.7", "2001:db8::7"] {
                let host: IpAddr = host.parse().expect("the address is valid");
                let client = Client { has_token, ..Client::new(Principal::user(name), host) };
                let encoded = principal(&client).expect("the principal can be encoded");
                assert_eq!(parse_client(encoded, host), Some(client));
                assert_eq!(address(&octets(host)), Some(host));
            }
        }
        let parse_principal = |bytes| parse_client(bytes, IpAddr::from([192, 0, 2, 7]));
        assert_eq!(parse_principal(Bytes::from_static(b"\0\x09ab")), None, "an unknown version");
        assert_eq!(parse_principal(Bytes::from_static(b"\0")), None);
        assert_eq!(address(b"12345"), None);
    }
}
