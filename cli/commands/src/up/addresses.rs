//! The addresses at which clients reach the brokers.

use super::ports::local_port;
use crate::local::ports::{listener_host, serves_localhost};
use anyhow::anyhow;
use clap::Args;
use klamm_operator_api::Role;
use klamm_plan::cluster::ValidatedCluster;
use klamm_types::BrokerId;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// Distance between the ports of one advertised host and those of the next.
const HOSTS_APART: i32 = 10_000;

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
pub struct Addresses {
    /// Port of broker 0; each further broker adds 100, each further listener 1, and 0 finds free ports [default: those
    /// of the file, else 9092]
    #[arg(long, env = "KLAMM_UP_PORT", value_name = "PORT")]
    pub port: Option<u16>,
    /// IP address on which the brokers accept clients; 127.0.0.1 includes ::1, and 0.0.0.0 is all
    #[arg(long, env = "KLAMM_UP_LISTEN", value_name = "ADDRESS", default_value = "127.0.0.1")]
    pub listen: IpAddr,
    /// Name or IP address by which clients reach the brokers; each further one gets ports that are 10000 higher
    /// [default: localhost, or the address of --listen]
    #[arg(long, env = "KLAMM_UP_ADVERTISE", value_name = "HOST", value_delimiter = ',', value_parser = parse_host)]
    advertise: Vec<String>,
}

/// A listener of one broker for clients.
pub struct Endpoint {
    /// The name in the broker's settings.
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl Addresses {
    /// The advertised hosts, at least one.
    pub fn hosts(&self) -> Vec<String> {
        match self.listen {
            _ if !self.advertise.is_empty() => self.advertise.clone(),
            listen if serves_localhost(listen) => {
                vec!["localhost".to_owned()]
            }
            listen => vec![listen.to_string()],
        }
    }

    /// The first advertised host with a port.
    pub fn advertised(&self, port: u16) -> String {
        address(&self.hosts()[0], port)
    }

    /// The listeners of the Cluster with the first host, and then a copy of its first listener for each further host.
    pub fn endpoints(&self, cluster: &ValidatedCluster, id: BrokerId) -> anyhow::Result<Vec<Endpoint>> {
        let first = cluster.listeners.first().ok_or_else(|| anyhow!("the Cluster has no listener"))?;
        let hosts = self.hosts();
        let port = |index: i32, in_file: i32| self.port.map_or(in_file, |port| i32::from(port) + index);
        let own = (0..)
            .zip(&cluster.listeners)
            .map(|(index, one)| (one.name.clone(), &hosts[0], port(index, one.port)));
        let copy = |(index, host)| {
            (format!("{}-host{index}", first.name), host, port(0, first.port) + HOSTS_APART * index)
        };
        own.chain((0..).zip(&hosts).skip(1).map(copy))
            .map(|(name, host, port)| {
                Ok(Endpoint { name: name.to_uppercase(), host: host.clone(), port: local_port(port, id)? })
            })
            .collect()
    }

    /// The addresses of all brokers, for each advertised host.
    pub fn bootstrap(&self, cluster: &ValidatedCluster) -> anyhow::Result<Vec<Vec<String>>> {
        let mut all = vec![Vec::new(); self.hosts().len()];
        for (_, id) in cluster.with_role(Role::Broker) {
            let mut endpoints = self.endpoints(cluster, id)?;
            endpoints.drain(1..cluster.listeners.len());
            all.iter_mut().zip(endpoints).for_each(|(list, one)| list.push(address(&one.host, one.port)));
        }
        Ok(all)
    }

    /// A warning if a host for other machines is advertised, but they cannot connect.
    pub fn unreachable(&self) -> Option<String> {
        let is_local =
            |host: &&String| *host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let host = self.advertise.iter().find(|host| !is_local(host) && self.listen.is_loopback())?;
        Some(format!(
            "the brokers advertise {host}, but accept only clients of this machine; --listen 0.0.0.0 admits all, and \
             --secure makes them log in"
        ))
    }
}

/// `host:port`, with an IPv6 address in brackets.
pub fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// The address of a listener in a broker's settings.
pub fn listener_address(listen: IpAddr, port: u16) -> String {
    address(&listener_host(listen), port)
}

fn parse_host(text: &str) -> Result<String, &'static str> {
    let host = text.trim().trim_start_matches('[').trim_end_matches(']');
    let is_name = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    match host.parse::<IpAddr>() {
        Ok(address) if address.is_unspecified() => {
            Err("clients cannot connect to it; it is an address for --listen")
        }
        Ok(address) => Ok(address.to_string()),
        Err(_) if is_name && !host.is_empty() => Ok(host.to_lowercase()),
        Err(_) => Err("it takes a name or an IP address, without a port"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::up::{manifest::Manifest, validate};
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        addresses: Addresses,
    }

    fn check(options: &str, expected: &str) {
        let cluster = validate(&Manifest::quickstart().unwrap()).unwrap();
        let outcome = match Line::try_parse_from(["up"].into_iter().chain(options.split_whitespace())) {
            Ok(Line { addresses }) => {
                format!("{:?} {:?}", addresses.bootstrap(&cluster), addresses.unreachable())
            }
            Err(error) => error.to_string(),
        };
        assert!(outcome.contains(expected), "{outcome}");
    }

    #[test]
    fn brokers_advertise_an_address_that_reaches_them() {
        check("", r#"[["localhost:9092", "localhost:9192", "localhost:9292"]]) None"#);
        check("--port 7000", r#"["localhost:7000", "localhost:7100", "localhost:7200"]"#);
        check("--listen 0.0.0.0", "localhost:9092");
        check("--listen 127.0.0.2", "127.0.0.2:9092");
        check("--listen ::1", "[::1]:9092");
        check(
            "--listen 0.0.0.0 --advertise localhost,Kafka",
            r#"["kafka:19092", "kafka:19192", "kafka:19292"]]) None"#,
        );
        check("--advertise kafka", "--listen 0.0.0.0");
        check("--advertise kafka:9092", "without a port");
        check("--advertise 0.0.0.0", "an address for --listen");
        check("--advertise a,b,c,d,e,f,g", "is above 65535");
    }
}
