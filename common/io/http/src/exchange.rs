//! The client on `World`: one request on one connection, without redirects and proxies.
//!
//! It starts no task and reads no clock. The caller sets the deadlines, and a request that is given up releases its
//! connection and its memory at once.

use crate::{Error, error::root_cause};
use bytes::Bytes;
use futures::{
    FutureExt,
    future::{Either, Fuse, select},
};
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request, StatusCode, body::Incoming, client::conn::http1};
use hyper_util::rt::TokioIo;
use klamm_net::{Duplex, tls::TlsConnector};
use klamm_world::{BoxFuture, Connection, World};
use std::{io, pin::pin};

/// Reads and writes the connection while it is polled.
type Driver = Fuse<BoxFuture<'static, hyper::Result<()>>>;

/// An answer whose body is not read yet.
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    body: Incoming,
    driver: Driver,
}

/// `host` is that of a URL, so an IPv6 address may have brackets.
pub fn connect<'a>(
    world: &'a World,
    host: &'a str,
    port: u16,
    tls: Option<&'a TlsConnector>,
) -> BoxFuture<'a, io::Result<Connection>> {
    Box::pin(async move {
        let host = host.trim_matches(['[', ']']);
        let connection = world.network.connect(host, port).await?;
        match tls {
            Some(tls) => tls.connect(host, connection).await,
            None => Ok(connection),
        }
    })
}

/// Sends the request as it is: its URI is a path, and it needs the header `Host`.
pub fn send(connection: Connection, request: Request<Bytes>) -> BoxFuture<'static, Result<Answer, Error>> {
    Box::pin(async move {
        let (mut sender, driver) =
            http1::handshake(TokioIo::new(Duplex::from(connection))).await.map_err(broken)?;
        let mut driver = driver.boxed().fuse();

        let response = drive(&mut driver, sender.send_request(request.map(Full::new))).await;
        let (head, body) = response.map_err(broken)?.into_parts();
        Ok(Answer { status: head.status, headers: head.headers, body, driver })
    })
}

impl Answer {
    pub fn read(mut self, bytes_max: usize) -> BoxFuture<'static, Result<Bytes, Error>> {
        Box::pin(async move {
            let mut content = Vec::new();
            while let Some(frame) = drive(&mut self.driver, self.body.frame()).await {
                content.extend_from_slice(&frame.map_err(broken)?.into_data().unwrap_or_default());
                if content.len() > bytes_max {
                    return Err(Error::TooLarge(bytes_max));
                }
            }
            Ok(content.into())
        })
    }
}

/// `Fuse` drops a driver that has ended. So `step` ends too, with the error of the connection.
async fn drive<T>(driver: &mut Driver, step: impl Future<Output = T>) -> T {
    match select(pin!(step), driver).await {
        Either::Left((result, _)) => result,
        Either::Right((_, step)) => step.await,
    }
}

fn broken(error: hyper::Error) -> Error {
    Error::Transfer(root_cause(&error))
}
