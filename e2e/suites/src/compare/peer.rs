//! A connection to one broker. It sends requests of any version and content.

use super::decode::{Reader, decode};
use super::encode::encode;
use super::schema::{self, Api};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Time limit of an answer. A member with an old version of JoinGroup waits for others up to the session timeout of 6 s.
const PATIENCE: Duration = Duration::from_secs(8);

const CLIENT_ID: &[u8] = b"compare";

pub struct Peer {
    pub port: u16,
    pub apis: Vec<Api>,
    stream: Option<TcpStream>,
    correlation: i32,
}

impl Peer {
    /// Creates a connection to a broker on loopback. It connects with the first request.
    pub fn new(port: u16, apis: Vec<Api>) -> Peer {
        Peer { port, apis, stream: None, correlation: 0 }
    }

    /// Sends a request and returns the answer. A connection that the broker closes is also an answer.
    pub fn call(&mut self, name: &str, version: i16, body: &Value) -> Result<Value> {
        let api = schema::find(&self.apis, name)?.clone();
        self.send(&api, version, body)?;
        if name == "Produce" && body["Acks"] == 0 {
            // The broker does not answer, but it answers the next request only after this one.
            let next = schema::find(&self.apis, "ApiVersions")?.clone();
            self.send(&next, 0, &json!({}))?;
            let answer = self.receive(&next, 0);
            return Ok(if answer.is_object() { json!("(none)") } else { answer });
        }
        Ok(self.receive(&api, version))
    }

    fn send(&mut self, api: &Api, version: i16, body: &Value) -> Result<()> {
        self.correlation += 1;
        let mut frame = [api.key.to_be_bytes(), version.to_be_bytes()].concat();
        frame.extend(self.correlation.to_be_bytes());
        frame.extend((CLIENT_ID.len() as i16).to_be_bytes());
        frame.extend(CLIENT_ID);
        if api.request.is_flexible(version) {
            frame.push(0);
        }
        frame.extend(encode(&api.request, version, body).with_context(|| format!("{} {version}", api.name))?);
        if self.stream.is_none() {
            let stream = TcpStream::connect(("127.0.0.1", self.port))?;
            stream.set_read_timeout(Some(PATIENCE))?;
            stream.set_nodelay(true)?;
            self.stream = Some(stream);
        }
        let stream = self.stream.as_mut().context("connected")?;
        // The broker may have closed the connection. The answer tells.
        let _ = stream.write_all(&[&(frame.len() as i32).to_be_bytes()[..], &frame].concat());
        Ok(())
    }

    fn receive(&mut self, api: &Api, version: i16) -> Value {
        match self.read_frame() {
            Ok(frame) => {
                // The header has tagged fields, except that of ApiVersions, which every client must be able to read.
                let header = 4 + usize::from(api.response.is_flexible(version) && api.name != "ApiVersions");
                let body = Reader(&frame)
                    .take(header)
                    .and_then(|_| decode(&api.response, version, &frame[header..]));
                body.unwrap_or_else(|error| json!(format!("(invalid answer: {error:#})")))
            }
            Err(error) => {
                self.stream = None;
                match error.kind() {
                    ErrorKind::WouldBlock | ErrorKind::TimedOut => json!("(no answer)"),
                    _ => json!("(connection closed)"),
                }
            }
        }
    }

    fn read_frame(&mut self) -> std::io::Result<Vec<u8>> {
        let stream = self.stream.as_mut().ok_or(ErrorKind::NotConnected)?;
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut frame)?;
        Ok(frame)
    }
}
