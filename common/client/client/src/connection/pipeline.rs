//! The two directions of a connection, for several requests in flight. Their time limits apply to each piece of a
//! frame, so a large frame on a slow link fails only if it stops to advance.

use super::{ClientError, Connection};
use klamm_net::{FrameError, FrameReader, send_all};
use klamm_protocol::{Request, decode_response, encode_request};
use klamm_types::{Chunk, Mono, Str};
use klamm_world::{ByteSink, World};
use std::{io, marker::PhantomData, time::Duration};

/// A request must advance by this much within the timeout.
const PIECE_BYTES: usize = 256 << 10;

/// A request counts as sent while socket buffers still hold up to this much of it,
const BUFFERED_BYTES_MAX: usize = 4 << 20;

/// and its response may be late by the time that these bytes take at this rate.
const SLOW_BYTES_PER_SECOND: usize = 128 << 10;

/// A request whose response has not been read yet.
pub struct Sent {
    correlation: i32,
    bytes: usize,
}

#[derive(Clone, Copy)]
struct Peer<'a> {
    world: &'a World,
    broker: &'a str,
    version: i16,
    timeout: Duration,
}

pub struct RequestSink<'a, R> {
    peer: Peer<'a>,
    client_id: &'a Str,
    correlation: &'a mut i32,
    sink: &'a mut dyn ByteSink,
    request: PhantomData<R>,
}

pub struct ResponseStream<'a, R> {
    peer: Peer<'a>,
    frames: &'a mut FrameReader,
    request: PhantomData<R>,
}

impl Connection {
    /// The time from which [`Connection::renew_login`] must be called before the next request.
    #[must_use]
    pub fn renewal_time(&self) -> Option<Mono> {
        self.renewal.as_ref().map(|(at, _)| *at)
    }

    /// Repeats the login if that is due. No request may be in flight.
    pub async fn renew_login(&mut self) -> Result<(), ClientError> {
        match self.renewal.take_if(|(at, _)| *at <= self.world.clock.now().mono) {
            Some((_, login)) => self.log_in(&login).await,
            None => Ok(()),
        }
    }

    /// The connection can be used again only if the response to each request was read without an error.
    pub fn split<R: Request>(
        &mut self,
        version_max: i16,
    ) -> Result<(RequestSink<'_, R>, ResponseStream<'_, R>), ClientError> {
        let version = self.version::<R>(version_max)?;
        let Self { world, broker, client_id, frames, sink, correlation, timeout, .. } = self;
        let peer = Peer { world, broker, version, timeout: *timeout };
        Ok((
            RequestSink { peer, client_id, correlation, sink: &mut **sink, request: PhantomData },
            ResponseStream { peer, frames, request: PhantomData },
        ))
    }
}

impl<R: Request> RequestSink<'_, R> {
    /// The broker may stop reading for `wait` in addition to the timeout.
    pub async fn send(&mut self, request: &R, wait: Duration) -> Result<Sent, ClientError> {
        *self.correlation = self.correlation.wrapping_add(1);
        let frame =
            encode_request(*self.correlation, Some(self.client_id.clone()), self.peer.version, request)
                .map_err(|error| ClientError::Encode { api: R::KEY.name(), error })?;
        let bytes = klamm_types::chunks_len(&frame);
        for piece in pieces(frame) {
            self.peer.within::<R, _>(wait, send_all(self.sink, &piece)).await?;
        }
        Ok(Sent { correlation: *self.correlation, bytes })
    }
}

impl<R: Request> ResponseStream<'_, R> {
    /// Responses come in the order of the requests. The broker may take `wait` in addition to the timeout.
    pub async fn receive(&mut self, sent: Sent, wait: Duration) -> Result<R::Response, ClientError> {
        let transfer = sent.bytes.min(BUFFERED_BYTES_MAX) / SLOW_BYTES_PER_SECOND;
        let mut wait = wait + Duration::from_secs(transfer as u64);
        let frame = loop {
            let frames = &mut *self.frames;
            let advancing = async { frames.advance().await.map_err(io_error) };
            match self.peer.within::<R, _>(wait, advancing).await? {
                Some(frame) => break frame,
                None => wait = Duration::ZERO,
            }
        };
        let broker = || self.peer.broker.to_owned();
        let (correlation, response) = decode_response(frame, self.peer.version)
            .map_err(|error| ClientError::Malformed { broker: broker(), api: R::KEY.name(), error })?;
        if correlation == sent.correlation {
            return Ok(response);
        }
        let error = io::Error::new(io::ErrorKind::InvalidData, "the response belongs to another request");
        Err(ClientError::Io { broker: broker(), error })
    }
}

impl Peer<'_> {
    async fn within<R: Request, T>(
        self,
        wait: Duration,
        step: impl Future<Output = io::Result<T>>,
    ) -> Result<T, ClientError> {
        let after = self.timeout + wait;
        match self.world.deadline(self.world.clock.now().mono.plus(after), step).await {
            Ok(done) => done.map_err(|error| ClientError::Io { broker: self.broker.to_owned(), error }),
            Err(_) => {
                Err(ClientError::TimedOut { broker: self.broker.to_owned(), api: R::KEY.name(), after })
            }
        }
    }
}

fn io_error(error: FrameError) -> io::Error {
    match error {
        FrameError::Broken(error) => error,
        FrameError::Closed => {
            io::Error::new(io::ErrorKind::ConnectionAborted, "the broker closed the connection")
        }
        other => io::Error::new(io::ErrorKind::InvalidData, other.to_string()),
    }
}

/// Cuts a frame into pieces of [`PIECE_BYTES`], without a copy.
fn pieces(frame: Vec<Chunk>) -> Vec<Vec<Chunk>> {
    let (mut pieces, mut piece, mut room) = (Vec::new(), Vec::new(), PIECE_BYTES);
    for mut chunk in frame {
        if let Chunk::Bytes(bytes) = &mut chunk {
            while bytes.len() > room {
                piece.push(Chunk::Bytes(bytes.split_to(room)));
                pieces.push(std::mem::take(&mut piece));
                room = PIECE_BYTES;
            }
            room -= bytes.len();
        }
        piece.push(chunk);
    }
    pieces.push(piece);
    pieces
}
