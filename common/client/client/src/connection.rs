//! A connection to one broker. API versions are negotiated once. Requests are sent one at a time.

pub(crate) mod pipeline;

use crate::Login;
use klamm_net::{Budget, FrameError, FrameReader, send_all, tls::TlsConnector};
use klamm_protocol::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, DecodeError, EncodeError, ErrorCode, Request,
    decode_response, encode_request,
};
use klamm_types::{Bytes, Mono, Str};
use klamm_world::{BoxFuture, ByteSink, World};
use std::{
    collections::BTreeMap,
    io,
    ops::RangeInclusive,
    pin::pin,
    task::{Context, Poll},
    time::Duration,
};

/// The name of this client in ApiVersions (KIP-511).
pub const SOFTWARE_NAME: &str = "klamm";

/// No API has this key. A broker lists it in ApiVersions, to this client only, while it has no controller session.
pub const DETACHED_API_KEY: i16 = i16::MAX;

/// Maximum size of a response. A broker with default settings sends less.
const RESPONSE_BYTES_MAX: usize = 128 << 20;

/// Type and version of a TLS record with an alert.
const TLS_ALERT: i32 = 0x1503;

/// Reason why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The broker cannot be reached, or the connection failed.
    #[error("{broker}: {error}")]
    Io { broker: String, error: io::Error },
    /// No response arrived in time.
    #[error("{broker} did not answer {api} within {after:?}")]
    TimedOut {
        broker: String,
        /// Name of the request.
        api: &'static str,
        after: Duration,
    },
    /// The response cannot be decoded.
    #[error("{broker} sent an invalid {api} response: {error}")]
    Malformed {
        broker: String,
        /// Name of the request.
        api: &'static str,
        error: DecodeError,
    },
    /// The request cannot be encoded in the negotiated version.
    #[error("{api}: {error}")]
    Encode {
        /// Name of the request.
        api: &'static str,
        error: EncodeError,
    },
    /// There is no version of the request that both the broker and this client support.
    #[error("{broker} does not support {api} in a version that this client supports")]
    NotServed {
        broker: String,
        /// Name of the request.
        api: &'static str,
    },
    /// The broker returned an error code.
    #[error("{what}: {}{}", code.name(), message.as_deref().map(|text| format!(" ({text})")).unwrap_or_default())]
    Refused {
        /// Description of the request.
        what: String,
        code: ErrorCode,
        /// Message in the response.
        message: Option<String>,
    },
    /// The client has no credentials, or the broker has not proved its identity.
    #[error("authentication: {0}")]
    Login(String),
    /// No broker could be reached.
    #[error("none of {brokers} can be reached; last error: {error}")]
    Unreachable {
        /// Addresses that were tried.
        brokers: String,
        /// Error of the last attempt.
        error: Box<ClientError>,
    },
    /// A request that must not be sent twice has got no response. The broker may have handled it, or do so later.
    #[error("{0}; the request may still take effect")]
    UnknownOutcome(Box<ClientError>),
}

impl ClientError {
    /// Returns the error code, if the broker returned one.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Returns true if a retry may help, perhaps with another broker.
    #[must_use]
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::Refused { code, .. } => code.is_retriable(),
            ClientError::Io { .. }
            | ClientError::TimedOut { .. }
            | ClientError::Unreachable { .. }
            | ClientError::UnknownOutcome(_) => true,
            ClientError::Malformed { .. }
            | ClientError::Encode { .. }
            | ClientError::NotServed { .. }
            | ClientError::Login(_) => false,
        }
    }
}

/// Returns `code` as an error, unless it is `NONE`.
pub fn check_error_code(
    code: i16,
    message: Option<&Str>,
    what: impl FnOnce() -> String,
) -> Result<(), ClientError> {
    // unknown codes count as UNKNOWN_SERVER_ERROR
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Refused { what: what(), code, message: message.map(ToString::to_string) }),
    }
}

/// The error for a response that lacks the element that was asked for.
#[must_use]
pub fn no_result(what: String) -> ClientError {
    ClientError::Refused {
        what,
        code: ErrorCode::UnknownServerError,
        message: Some("the response contains no result".to_owned()),
    }
}

pub struct Connection {
    pub(crate) world: World,
    /// The time of the next login, and its credentials.
    pub(crate) renewal: Option<(Mono, Login)>,
    broker: String,
    client_id: Str,
    pub(crate) frames: FrameReader,
    sink: Box<dyn ByteSink>,
    budget: Budget,
    versions: BTreeMap<ApiKey, RangeInclusive<i16>>,
    is_detached: bool,
    correlation: i32,
    timeout: Duration,
    sent_bytes: u64,
    received_bytes: u64,
}

impl Connection {
    /// Connects and negotiates the versions. `timeout` applies to each step of this and to every request. A long poll
    /// adds its own time.
    pub async fn open(
        world: &World,
        address: (&str, u16),
        tls: Option<&TlsConnector>,
        client_id: Str,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::open_within(world, address, tls, client_id, timeout, timeout).await
    }

    /// Like [`Connection::open`], with a limit of its own for the TCP connection.
    pub fn open_within<'a>(
        world: &'a World,
        (host, port): (&'a str, u16),
        tls: Option<&'a TlsConnector>,
        client_id: Str,
        connect_max: Duration,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Self, ClientError>> {
        Box::pin(async move {
            let broker = format!("{host}:{port}");
            let io = |error| ClientError::Io { broker: broker.clone(), error };
            let after = |limit| world.clock.mono().plus(limit);
            let timed_out = |_| Err(io::ErrorKind::TimedOut.into());
            let connecting = world.deadline(after(connect_max), world.network.connect(host, port));
            let mut connection = connecting.await.unwrap_or_else(timed_out).map_err(io)?;
            if let Some(tls) = tls {
                let handshake = world.deadline(after(timeout), tls.connect(host, connection));
                connection = handshake.await.unwrap_or_else(timed_out).map_err(io)?;
            }
            let mut this = Self {
                world: world.clone(),
                renewal: None,
                broker,
                client_id,
                frames: FrameReader::new(connection.stream, RESPONSE_BYTES_MAX),
                sink: connection.sink,
                budget: Budget::new(RESPONSE_BYTES_MAX),
                versions: BTreeMap::from([(ApiKey::ApiVersions, 0..=3)]),
                is_detached: false,
                correlation: 0,
                sent_bytes: 0,
                received_bytes: 0,
                timeout,
            };
            this.negotiate_versions().await?;
            Ok(this)
        })
    }

    /// Changes the time limit of all requests.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Limits the versions of requests. `known` returns the allowed versions, given those that the broker supports.
    #[must_use]
    pub fn within(mut self, known: impl Fn(ApiKey, &RangeInclusive<i16>) -> RangeInclusive<i16>) -> Self {
        self.versions.iter_mut().for_each(|(key, served)| *served = known(*key, served));
        self
    }

    /// Sends a request and waits for the response. After an I/O error or a timeout, the
    /// connection must not be used again.
    pub async fn call<R: Request>(&mut self, request: &R) -> Result<R::Response, ClientError> {
        self.call_with_max_version(request, i16::MAX, Duration::ZERO).await
    }

    /// Like [`Connection::call`], with a version of at most `version_max`. The broker may take `wait` in addition to
    /// the timeout.
    pub async fn call_with_max_version<R: Request>(
        &mut self,
        request: &R,
        version_max: i16,
        wait: Duration,
    ) -> Result<R::Response, ClientError> {
        let version = self.version::<R>(version_max)?;
        if let Some((_, login)) = self.renewal.take_if(|(at, _)| *at <= self.world.clock.mono()) {
            self.log_in(&login).await?;
        }
        let frame = self.exchange(request, version, wait).await?;
        let malformed =
            |error| ClientError::Malformed { broker: self.broker.clone(), api: R::KEY.name(), error };
        let (correlation, response) = decode_response(frame, version).map_err(malformed)?;
        if correlation == self.correlation {
            return Ok(response);
        }
        let error = io::Error::new(io::ErrorKind::InvalidData, "the response belongs to another request");
        Err(ClientError::Io { broker: self.broker.clone(), error })
    }

    /// Returns the newest version, up to `version_max`, that both sides support. Returns [`ClientError::NotServed`]
    /// if there is none.
    pub fn version<R: Request>(&self, version_max: i16) -> Result<i16, ClientError> {
        let ours = R::VERSIONS;
        let newest = self.versions.get(&R::KEY).and_then(|theirs| {
            let newest = (*theirs.end()).min(*ours.end()).min(version_max);
            (theirs.contains(&newest) && ours.contains(&newest)).then_some(newest)
        });
        newest.ok_or_else(|| ClientError::NotServed { broker: self.broker.clone(), api: R::KEY.name() })
    }

    /// Ready when an idle connection has become unusable: a broker sends nothing without a request.
    pub fn poll_closed(&mut self, context: &mut Context<'_>) -> Poll<()> {
        pin!(self.frames.read_length()).poll(context).map(drop)
    }

    /// Returns the bytes of the frames that were sent and received since the last call.
    pub fn take_byte_counts(&mut self) -> (u64, u64) {
        (std::mem::take(&mut self.sent_bytes), std::mem::take(&mut self.received_bytes))
    }

    /// Address of the broker.
    #[must_use]
    pub fn broker(&self) -> &str {
        &self.broker
    }

    /// The broker had no session at the last negotiation, so its metadata and records may be stale.
    pub(crate) fn is_detached(&self) -> bool {
        self.is_detached
    }

    pub(crate) async fn negotiate_versions(&mut self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: Str::from_static(SOFTWARE_NAME),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        let response: ApiVersionsResponse = self.call_with_max_version(&request, 3, Duration::ZERO).await?;
        check_error_code(response.error_code, None, || format!("{}: ApiVersions", self.broker))?;
        let served = response
            .api_keys
            .iter()
            .filter_map(|api| Some((ApiKey::from_code(api.api_key)?, api.min_version..=api.max_version)));
        self.versions = served.collect();
        self.is_detached = response.api_keys.iter().any(|api| api.api_key == DETACHED_API_KEY);
        Ok(())
    }

    async fn exchange<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        wait: Duration,
    ) -> Result<Bytes, ClientError> {
        self.correlation = self.correlation.wrapping_add(1);
        let frame = encode_request(self.correlation, Some(self.client_id.clone()), version, request)
            .map_err(|error| ClientError::Encode { api: R::KEY.name(), error })?;
        let after = self.timeout + wait;
        let deadline = self.world.clock.mono().plus(after);
        let (sink, frames, budget) = (&mut self.sink, &mut self.frames, &self.budget);
        let exchanging = async {
            send_all(&mut **sink, &frame).await?;
            self.sent_bytes += frame.iter().map(|chunk| chunk.len() as u64).sum::<u64>();
            let (body, _) = frames.read_frame(budget).await.map_err(|error| match error {
                FrameError::Broken(error) => error,
                FrameError::Closed => {
                    io::Error::new(io::ErrorKind::ConnectionAborted, "the broker closed the connection")
                }
                // the first bytes of a TLS alert, in place of a length
                FrameError::Length { length, .. } if length >> 16 == TLS_ALERT => io::Error::new(
                    io::ErrorKind::InvalidData,
                    "the broker expects TLS: the client needs security.protocol=SSL or SASL_SSL",
                ),
                error @ (FrameError::Length { .. } | FrameError::Stalled(_)) => {
                    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
                }
            })?;
            self.received_bytes += (size_of::<i32>() + body.len()) as u64;
            Ok(body)
        };
        match self.world.deadline(deadline, exchanging).await {
            Ok(done) => done.map_err(|error| ClientError::Io { broker: self.broker.clone(), error }),
            Err(_) => Err(ClientError::TimedOut { broker: self.broker.clone(), api: R::KEY.name(), after }),
        }
    }
}
