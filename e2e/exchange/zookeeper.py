"""Takes a cluster of Kafka 3.9 through the migration from ZooKeeper to KRaft (KIP-866)."""

import re
import subprocess

from harness import Process, ports, write_properties
from mixed_cluster import java


class ZooKeeperMigration:
    """For a cluster with dedicated controllers. Each node ends with the configuration file that it has now."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.controllers = [node for node in cluster.nodes if node not in cluster.brokers]
        [self.port] = ports(1)
        self.address = f"127.0.0.1:{self.port}"
        self.connection = {"zookeeper.connect": self.address, "zookeeper.connection.timeout.ms": 120000}
        self.migrating = self.connection | {"zookeeper.metadata.migration.enable": "true"}
        self.zookeeper = None

    def start_on_zookeeper(self):
        folder = self.cluster.folder
        settings = {"dataDir": folder / "zookeeper", "admin.enableServer": False}
        settings |= {"clientPortAddress": "127.0.0.1", "clientPort": self.port}
        file = write_properties(folder / "zookeeper.properties", settings)
        command = [*java(self.cluster.artifact), "org.apache.zookeeper.server.ZooKeeperServerMain", file]
        self.zookeeper = Process(command, folder / "zookeeper.log").start()
        # it opens its port before it accepts sessions
        self.zookeeper.wait_until("ZooKeeper has started", lambda: "ZooKeeper audit is" in self.zookeeper.output())

        for node in self.controllers:
            node.format_as("kafka")
        [cluster_id] = re.findall("cluster.id=(.*)", (self.controllers[0].folder / "a/meta.properties").read_text())

        shell = [*java(self.cluster.artifact), "org.apache.zookeeper.ZooKeeperMain", "-server", self.address]
        script = f'create /cluster\ncreate /cluster/id {{"version":"1","id":"{cluster_id}"}}\nquit\n'
        subprocess.run(shell, input=script, text=True, check=True, capture_output=True)

        self.restart(self.cluster.brokers, self.connection | {"process.roles": "", "controller.listener.names": ""})

    def enter_dual_write(self):
        """Afterwards the brokers run in KRaft mode, and the controllers still write to ZooKeeper."""
        self.restart(self.controllers, self.migrating)

        self.restart(self.cluster.brokers, self.migrating | {"process.roles": "", "inter.broker.protocol.version": 3.9})
        self.wait_for_controller("to DUAL_WRITE state")
        self.restart(self.cluster.brokers, {})

    def finalize(self):
        self.restart(self.controllers, {})
        self.wait_for_controller("Completing the ZK migration")
        self.zookeeper.stop()

    def wait_for_controller(self, text):
        self.zookeeper.wait_until(text, lambda: any(text in node.output() for node in self.controllers))

    def restart(self, nodes, overrides):
        for node in nodes:
            if node.starts:
                node.stop()

        for node in nodes:
            node.start_as("kafka", overrides)
        for node in nodes:
            node.wait_for_start()
