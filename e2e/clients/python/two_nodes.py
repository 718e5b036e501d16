"""A cluster on loopback whose listeners all need SASL. Clients use node 2, which forwards requests to the controller on node 1."""
import atexit
import pathlib
import shutil
import socket
import subprocess
import tempfile

import tap  # first, because it finds the harness
from harness import ports as free_ports
from harness.nodes import DetachedNode, Member
from tap import expect

FOLDER = pathlib.Path(tempfile.mkdtemp(prefix="klamm-logins-"))
atexit.register(shutil.rmtree, FOLDER)


def is_free(port):
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def write(name, *lines):
    (FOLDER / name).write_text("\n".join(lines) + "\n")
    return FOLDER / name


def run(line, succeeds=True):
    """Runs a shell line and returns its output."""
    done = subprocess.run(line, shell=True, cwd=FOLDER, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert (done.returncode == 0) == succeeds, f"{logs()[-3000:]}\n$ {line}\n{done.stdout}"
    return done.stdout


def contains(text, part):
    assert part in text, f"expected {part!r} in:\n{text}"


def logs():
    return "".join(log.read_text() for log in sorted([*FOLDER.glob("node-*.log"), *FOLDER.glob("node-*/broker.log")]))


def spawn(name, *command):
    """Starts a process that ends with this program."""
    with open(FOLDER / f"{name}.log", "w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    atexit.register(process.wait)
    atexit.register(process.kill)
    return process


class Cluster:
    def __init__(self, mechanism, *settings):
        controller, *ports = free_ports(3)
        self.address = f"localhost:{ports[1]}"
        members = Member(1, ports[0], controller, "localhost"), Member(2, ports[1], host="localhost")
        for node, port in enumerate(ports, start=1):
            more = [
                f"listeners=CLIENTS://127.0.0.1:{port}" + (f",CONTROLLER://127.0.0.1:{controller}" if node == 1 else ""),
                f"advertised.listeners=CLIENTS://localhost:{port}" + (f",CONTROLLER://localhost:{controller}" if node == 1 else ""),
                "inter.broker.listener.name=CLIENTS",
                "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                f"sasl.enabled.mechanisms={mechanism},SCRAM-SHA-512",
                f"sasl.mechanism.controller.protocol={mechanism}",
                f"sasl.mechanism.inter.broker.protocol={mechanism}",
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "delegation.token.secret.key=token-secret",
                "connections.max.reauth.ms=3000",
                *settings,
            ]
            broker = DetachedNode(FOLDER / f"node-{node}", node)
            broker.configure(members, "\n".join(more), static_quorum=True)
            broker.format()
            atexit.register(broker.kill)
            broker.start().wait_for_port(port, tap.LIMIT_S - 5)

    def tool(self, line, client, succeeds=True):
        """Runs klamm or one of Kafka's tools with the file of a client."""
        option = "--bootstrap" if line.startswith("klamm") else "--bootstrap-server"
        return run(f"{line} {option} {self.address} --command-config {client}", succeeds)

    def check_replication(self, client):
        """Produces to both nodes for longer than a session lasts."""
        self.tool("kafka-topics --create --topic both --replica-assignment 1:2,2:1 --config min.insync.replicas=2", client)
        # the tool counts its own start as time of the run, so a busy machine needs more records
        for count in [50, 200, 600]:
            output = self.tool(f"kafka-producer-perf-test --topic both --num-records {count} --record-size 9000 --throughput 10 --print-metrics", client)
            contains(output, f"{count} records sent")
            metrics = {line.split(":")[1]: float(line.split()[-1]) for line in output.splitlines() if line.startswith("producer-metrics:")}
            expect([0, 0], [metrics["failed-reauthentication-total"], metrics["record-error-total"]], "failed logins and records")
            if metrics["successful-reauthentication-total"] > 0:
                return
        raise AssertionError("the producer has not logged in again")


def client_file(name, mechanism, module, *settings):
    return write(f"{name}.properties", "security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={mechanism}", f"sasl.jaas.config={module};", *settings)
