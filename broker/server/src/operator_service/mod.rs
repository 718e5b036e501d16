//! The control service for the operator (gRPC with mutual TLS): it reports the broker's state and carries out the operator's steps.

mod operations;
#[cfg(test)]
mod tests;

use crate::{
    state::Broker,
    status::process_status::{ProcessStatus, Stage},
};
use klamm_auth::tls::Members;
use klamm_broker_controller::{self as controller, InitialVoters};
use klamm_control::{
    FailingCheck, FormatRequest, Health, IdentifyRequest, Identity, LogDirectory, OperateRequest,
    OperateResponse, Partitions, Quorum, Recovery, State, TrafficRequest, TrafficResponse,
    control_server::{Control, ControlServer},
};
use klamm_monitor::report::{DirectoryReport, PartitionCounts, Report};
use klamm_net::{
    Duplex, ShutdownSignal,
    tls::{ClientNames, TlsAcceptor},
};
use klamm_settings::{Settings, keys};
use klamm_storage::LogDir;
use klamm_world::{Connection, Listener, World};
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::{Notify, mpsc},
};
use tonic::{
    Request, Response, Status,
    transport::server::{Connected, Server},
};

/// The maximum number of connections that have finished their TLS handshake and wait for the gRPC server.
const WAITING_MAX: usize = 16;

/// Number of lost topics that a node names.
const LOST_TOPICS_MAX: usize = 10;

/// The longest TLS handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// The implementation of the control service.
pub struct ControlService {
    world: World,
    settings: Settings,
    status: Arc<ProcessStatus>,
    formatted: Arc<Notify>,
}

impl ControlService {
    /// Creates the service of a process. `formatted` is notified after the log directory was formatted.
    #[must_use]
    pub fn new(world: World, settings: Settings, status: Arc<ProcessStatus>, formatted: Arc<Notify>) -> Self {
        Self { world, settings, status, formatted }
    }

    fn bucket(&self, report: Option<&Report>) -> Option<klamm_control::Bucket> {
        let Some(Report { bucket, image, .. }) = report else {
            let may_restore = self.settings.read(keys::KLAMM_RESTORE_URL).is_some();
            return may_restore.then(|| klamm_control::Bucket { is_restoring: true, ..Default::default() });
        };
        bucket.clone().map(|report| klamm_control::Bucket {
            backup_age_millis: report.backup_age.map(|age| age.as_millis() as u64),
            backup_bytes: report.bytes,
            error: report.error.unwrap_or_default(),
            is_restoring: report.is_restoring,
            restore: Some(klamm_control::Restore {
                began_millis: report.restore.began_millis,
                ignored: report.restore.ignored,
                loss: report.restore.loss,
                total_bytes: report.restore.copy.total_bytes,
                remaining_bytes: report.restore.copy.remaining_bytes,
                remaining_seconds: report.restore.copy.remaining_seconds,
            }),
            earliest_millis: report.points.map(|(earliest, _)| earliest.0),
            latest_millis: report.points.map(|(_, latest)| latest.0),
            is_read: Some(klamm_metadata::decide::reads_bucket(image)),
        })
    }

    /// Also returns the report from which the identity is made, once there is a broker.
    fn identity(&self) -> Result<(Identity, Option<Report>), Status> {
        let path = controller::metadata_directory(&self.settings);
        let meta =
            LogDir::identity(self.world.disk.as_ref(), &path).map_err(|e| Status::internal(e.to_string()))?;
        let state = match (&meta, self.status.stage()) {
            (None, _) => State::Empty,
            (Some(_), Stage::Serving) => State::Serving,
            (Some(_), _) => State::Formatted,
        };
        let recovery = self.status.recovery().filter(|_| state == State::Formatted);
        let broker = self.status.broker();
        let report = broker.map(|broker| broker.report());
        let serving = broker.zip(report.as_ref()).filter(|_| state == State::Serving);

        let mut identity = Identity {
            certificates: self.status.node_certificate.in_use(),
            is_active_controller: report.as_ref().is_some_and(|report| report.leadership.active),
            bucket: self.bucket(report.as_ref()),
            metadata: broker.map(|broker| operations::metadata_state(broker)),
            health: broker.and_then(|broker| health(broker)),
            advertised_listeners: self
                .settings
                .read(keys::ADVERTISED_LISTENERS)
                .unwrap_or_default()
                .to_string(),
            node_id: self.status.id.0,
            state: state.into(),
            cluster_id: meta.as_ref().map(|meta| meta.cluster_id.clone()).unwrap_or_default(),
            directory_id: meta.map(|meta| meta.directory_id.to_string()).unwrap_or_default(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            recovery: recovery.map(|logs| Recovery { logs_done: logs.done, logs_total: logs.total }),
            ..Identity::default()
        };

        if let Some((broker, report)) = serving {
            let lost_topics = report.partitions.lost_topics.iter().take(LOST_TOPICS_MAX);
            identity.certificates.extend(broker.certificates.in_use());
            identity.lost_topics = lost_topics.map(ToString::to_string).collect();
            identity.damage = Some(operations::damage(broker, report));
            identity.disruption = operations::disruption(broker);
            identity.quorum = Some(quorum(report));
            identity.partitions = Some(partitions(report.partitions.cluster));
            identity.log_directories = report.directories.iter().map(log_directory).collect();
        }
        Ok((identity, report))
    }

    fn started_broker(&self) -> Result<&Arc<Broker>, Status> {
        self.status.broker().ok_or_else(|| Status::unavailable(self.status.text()))
    }

    fn format(&self, request: &FormatRequest) -> Result<Identity, Status> {
        let initial = match request.initial_voters.as_slice() {
            [] => InitialVoters::None,
            [only] if only.node_id == self.status.id.0 => InitialVoters::Standalone,
            _ => {
                return Err(Status::invalid_argument(format!(
                    "initial_voters: a quorum begins with one voter, and that is node {}; all others are formatted without \
                     voters, follow it, and are made voters by AddRaftVoter",
                    self.status.id
                )));
            }
        };
        let formatted = controller::format(&self.world, &self.settings, &request.cluster_id, &initial);
        formatted.map_err(|error| Status::failed_precondition(error.to_string()))?;
        self.formatted.notify_one();
        Ok(self.identity()?.0)
    }
}

/// The leader that this node knows. The operator asks every broker: one that knows no leader is not healthy.
fn quorum(Report { leadership, .. }: &Report) -> Quorum {
    Quorum { leader_id: leadership.leader.map_or(-1, |id| id.0), epoch: leadership.epoch.0 }
}

fn health(broker: &Broker) -> Option<Health> {
    let report = broker.monitor.advice()?.report();
    let check = |klamm_advice::FailingCheck { name, title, subjects, remedy }| FailingCheck {
        name,
        title,
        subjects,
        remedy,
    };

    Some(Health { failing: report.failing.into_iter().map(check).collect(), unknown: report.unknown })
}

fn partitions(counts: PartitionCounts) -> Partitions {
    Partitions {
        total: counts.total,
        offline: counts.offline,
        under_replicated: counts.with_replica_out_of_sync,
        reassigning: counts.reassigning,
        degraded: Some(counts.under_replicated),
    }
}

fn log_directory(directory: &DirectoryReport) -> LogDirectory {
    let DirectoryReport { free_bytes, total_bytes, refuses_producers, .. } = *directory;
    LogDirectory { path: directory.path.display().to_string(), free_bytes, total_bytes, refuses_producers }
}

#[tonic::async_trait]
impl Control for ControlService {
    async fn identify(&self, _: Request<IdentifyRequest>) -> Result<Response<Identity>, Status> {
        let (mut identity, report) = self.identity()?;
        if let Some((broker, report)) = self.status.broker().zip(report) {
            identity.catch_up_position = Some(operations::catch_up_position(broker, &report).await);
        }

        Ok(Response::new(identity))
    }

    async fn operate(&self, request: Request<OperateRequest>) -> Result<Response<OperateResponse>, Status> {
        let operation =
            request.into_inner().operation.ok_or_else(|| Status::unimplemented("unknown operation"))?;
        let result = operations::carry_out(self.started_broker()?, operation).await;
        result
            .map(|()| Response::new(OperateResponse {}))
            .map_err(|error| Status::failed_precondition(error.message))
    }

    async fn describe_traffic(
        &self,
        _: Request<TrafficRequest>,
    ) -> Result<Response<TrafficResponse>, Status> {
        Ok(Response::new(operations::traffic(self.started_broker()?).await))
    }

    async fn format(&self, request: Request<FormatRequest>) -> Result<Response<Identity>, Status> {
        ControlService::format(self, request.get_ref()).map(Response::new)
    }
}

/// Serves until the shutdown. Only members of the cluster can connect.
pub async fn serve(
    listener: Box<dyn Listener>,
    tls: TlsAcceptor,
    members: Members,
    service: ControlService,
    shutdown: ShutdownSignal,
) {
    let (send, mut receive) = mpsc::channel(WAITING_MAX);
    let world = service.world.clone();
    let accepting = accept(world.clone(), listener, tls, members, shutdown.clone(), send);
    world.spawn.spawn("control listener", Box::pin(accepting));
    let incoming = futures::stream::poll_fn(move |context| receive.poll_recv(context));
    let serving = Server::builder().add_service(ControlServer::new(service)).serve_with_incoming(incoming);
    let (serving, closed) = (Box::pin(serving), Box::pin(shutdown.wait()));
    if let futures::future::Either::Left((Err(error), _)) = futures::future::select(serving, closed).await {
        tracing::error!(%error, "the control service has ended");
    }
}

async fn accept(
    world: World,
    mut listener: Box<dyn Listener>,
    tls: TlsAcceptor,
    members: Members,
    shutdown: ShutdownSignal,
    accepted: mpsc::Sender<io::Result<Member>>,
) {
    while let Some(connection) = klamm_net::accept(&world, &mut *listener, "CONTROL", &shutdown).await {
        let (world_, tls, members, accepted) =
            (world.clone(), tls.clone(), members.clone(), accepted.clone());
        let handshake = async move {
            match accept_member(&world_, &tls, &members, connection).await {
                // without a receiver the service has ended
                Ok(member) => drop(accepted.send(Ok(member)).await),
                Err(error) => tracing::warn!(%error, "the control service refused a connection"),
            }
        };
        world.spawn.spawn("control handshake", Box::pin(handshake));
    }
}

async fn accept_member(
    world: &World,
    tls: &TlsAcceptor,
    members: &Members,
    connection: Connection,
) -> io::Result<Member> {
    let deadline = world.clock.now().mono.plus(HANDSHAKE_MAX);
    let accepted = world.deadline(deadline, tls.accept(connection)).await;
    let (connection, ClientNames { identity, .. }) =
        accepted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))?;
    if members.contains(identity.as_ref()) {
        return Ok(Member(connection.into()));
    }
    let who = identity.as_deref().unwrap_or("a client without an identity").to_owned();
    Err(io::Error::new(io::ErrorKind::PermissionDenied, format!("{who} is not a member of this cluster")))
}

/// A connection of a cluster member.
struct Member(Duplex);

impl Connected for Member {
    type ConnectInfo = ();
    fn connect_info(&self) {}
}

impl AsyncRead for Member {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for Member {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
