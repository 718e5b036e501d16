"""`klamm.metrics.kafka.names`: the same workload gives the same values as Kafka's MBeans."""

import re

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import eventually, http, install, ports
from mixed_cluster import COMBINED, Cluster

SETTINGS = {"offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1}
SETTINGS |= {"transaction.state.log.min.isr": 1, "broker.session.timeout.ms": 20000}
SETTINGS |= {"controller.quorum.fetch.timeout.ms": 20000, "auto.leader.rebalance.enable": False}
AGENT = "io.prometheus.jmx:jmx_prometheus_javaagent:1.0.1"
TOPIC_METRICS = "kafka_server_brokertopicmetrics_"

# These depend on timing, or on the program's own requests and records.
ONLY_NAME = re.compile("process_|_raft|_socket_|_linux_|totalfetch|activecontroller")
OF_EXPORTER = re.compile("kafka_(broker|topic|consumergroup)")


def scrape(port):
    """The values by name and sorted labels, such as `kafka_log_log_size partition=0 topic=orders`."""
    series = {}
    page = http("GET", f"http://127.0.0.1:{port}/metrics")[1]
    for name, labels, value in re.findall(r"^(\w+)(.*) (\S+)$", page, re.MULTILINE):
        pairs = sorted(re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', labels))
        key = " ".join([name, *map("=".join, pairs)])
        assert key not in series, key
        series[key] = float(value)
    return series


def usual_name(key):
    """Renames a series of a JMX exporter without rules, which has the MBean's name as a label."""
    name, *labels = key.split(" ")
    for label in labels:
        if label.startswith("name=") and name.endswith(("_Value", "_Count")):
            name = f"{name.rpartition('_')[0]}_{label.removeprefix('name=')}"
    name = name.replace("PerSec", "_total").replace("-", "_").lower()
    name = name.replace("raft_metrics", "raftmetrics").replace("raft_channel_metrics", "raftchannelmetrics")
    if re.search("(raftchannel|socket_server_)metrics_.*(byte|creation|request|response)$", name):
        name += "_total"  # the exporter removes it from a metric without a type
    return " ".join([name, *(one for one in labels if not one.startswith(("name=", "networkProcessor=")))])


class Workload:
    """Node 1 is a controller, node 3 a broker, and node 2 both."""

    def __init__(self, folder, kind):
        folder.mkdir()
        self.kind = kind
        self.cluster = Cluster(folder, "4.3.1", ["controller", COMBINED, "broker"], static=True, settings=SETTINGS)
        self.ports = dict(zip(self.cluster.nodes, ports(3), strict=True))
        for node, port in self.ports.items():
            if kind == "klamm":
                node.settings["klamm.http.listener"] = f"127.0.0.1:{port}"
            node.format_as(kind)
        self.start(*self.cluster.nodes[:2])

    def start(self, *nodes):
        for node in nodes:
            if self.kind == "kafka":
                jar = next(install.maven("jmx-exporter", AGENT, transitive=False).glob("*.jar"))
                rules = node.folder / "jmx.yaml"
                rules.write_text("includeObjectNames: ['kafka.c*:*', 'kafka.log:*', 'kafka.server:*']")
                self.cluster.kafka_opts = [f"-javaagent:{jar}=127.0.0.1:{self.ports[node]}:{rules}"]
            node.start_as(self.kind)
        for node in nodes:
            node.wait_for_start()

    def switch(self, value):
        self.cluster.klamm("cluster", "config", "--set", f"klamm.metrics.kafka.names={value}")

    def pages(self):
        running = [node for node in self.ports if node.is_running()]
        pages = {node.number: scrape(self.ports[node]) for node in running}
        if self.kind == "klamm":
            return pages
        return {node: {usual_name(key): value for key, value in page.items()} for node, page in pages.items()}

    def expect(self, expected):
        """Waits for series. Each has its values by node."""

        def check():
            pages = self.pages()
            for key, values in expected.items():
                found = {node: page[key] for node, page in pages.items() if key in page}
                assert found == values, f"{key} is {found}"
            return True

        eventually("the metrics have their values", check)

    def commit(self, group, *offsets):
        consumer = Consumer(self.cluster.client | {"group.id": group})
        consumer.commit(offsets=[TopicPartition(*one) for one in offsets], asynchronous=False)
        consumer.close()

    def write_and_read(self):
        # The internal topics are created while node 2 is the only broker.
        producer = Producer(self.cluster.client | {"transactional.id": "names"})
        producer.init_transactions(120)
        consumer = Consumer(self.cluster.client | {"group.id": "reader", "enable.auto.commit": False})
        consumer.committed([TopicPartition("orders", 0)], 120)

        self.start(self.cluster.nodes[2])
        self.expect({"kafka_controller_kafkacontroller_activebrokercount": {1: 2, 2: 2}})
        settings = {"min.insync.replicas": "2"}
        orders = NewTopic("orders", 2, replica_assignment=[[2, 3], [3, 2]], config=settings)
        self.cluster.admin("create_topics", [orders, NewTopic("single", 1, replica_assignment=[[3]])])
        self.expect({"kafka_server_replicamanager_leadercount": {2: 7, 3: 2}})

        producer.begin_transaction()
        for topic, partition in [("orders", 0)] * 3 + [("orders", 1), ("single", 0)]:
            producer.produce(topic, b"x" * 100, partition=partition)
            producer.flush()
        producer.commit_transaction(120)
        self.expect({"kafka_log_log_logendoffset partition=0 topic=orders": {2: 4, 3: 4}})

        consumer.assign([TopicPartition("orders", 0, 0)])
        assert len(consumer.consume(3, 120)) == 3
        consumer.close()
        self.commit("billing", ("single", 0, 0))

    def lose_a_broker(self):
        self.cluster.nodes[2].stop()
        self.expect({"kafka_server_replicamanager_underminisrpartitioncount": {2: 2}})

        errors = []
        producer = Producer(self.cluster.client | {"retries": 0})
        producer.produce("orders", b"x", partition=0, on_delivery=lambda error, _: errors.append(error.code()))
        producer.flush()
        assert errors == [KafkaError.NOT_ENOUGH_REPLICAS]

    def return_after_a_crash(self):
        """The only replica of `single` may have lost records, so its election is unclean."""
        for marker in self.cluster.nodes[2].folder.glob("*/.kafka_cleanshutdown"):
            marker.unlink()
        self.start(self.cluster.nodes[2])
        self.expect({"kafka_controller_controllerstats_uncleanleaderelections_total": {1: 1, 2: 1}})


def test_each_series_comes_from_the_right_nodes(tmp_path):
    klamm = Workload(tmp_path / "klamm", "klamm")
    assert not [key for page in klamm.pages().values() for key in page if "kafka_" in key]

    klamm.switch("true")
    klamm.write_and_read()
    klamm.commit("audit", ("orders", 1, 1))
    klamm.commit('a"\\\n', ("single", 0, 9))
    klamm.commit("x" * 256, ("orders", 0, 0))
    klamm.expect(
        {
            "kafka_brokers": {2: 2},
            "kafka_topic_partitions topic=single": {2: 1},
            "kafka_topic_partition_current_offset partition=1 topic=orders": {3: 2},
            "kafka_cluster_partition_atminisr partition=1 topic=orders": {2: 0, 3: 1},
            "kafka_consumergroup_lag consumergroup=audit partition=0 topic=orders": {2: -1},
            "kafka_consumergroup_lag consumergroup=audit partition=1 topic=orders": {2: 1},
            "kafka_consumergroup_lag_sum consumergroup=audit topic=orders": {2: 1},
            r"kafka_consumergroup_lag_sum consumergroup=a\"\\\n topic=single": {2: -7},
            f"{TOPIC_METRICS}messagesin_total topic=orders": {2: 4, 3: 2},
            "kafka_server_raftmetrics_current_state current_state=observer": {3: 1},
            "klamm_kafka_names_omitted reason=limit": {2: 3, 3: 0},
        }
    )
    pages = klamm.pages()
    assert sum(page.get("kafka_controller_kafkacontroller_activecontrollercount", 0) for page in pages.values()) == 1
    assert all(value > 0 for key, value in pages[3].items() if "raftchannel" in key)

    # The follower of orders-1 may not have heard the last high watermark. Alone, it then does not know the end.
    klamm.cluster.admin("delete_consumer_groups", ["audit"])
    klamm.lose_a_broker()
    klamm.expect(
        {
            "kafka_controller_kafkacontroller_offlinepartitionscount": {1: 1, 2: 1},
            "kafka_topic_partition_replicas partition=0 topic=single": {2: 1},
            "kafka_topic_partition_leader partition=0 topic=single": {},
            "kafka_topic_partition_under_replicated_partition partition=1 topic=orders": {2: 1},
            "kafka_consumergroup_lag_sum consumergroup=billing topic=single": {},
            f"{TOPIC_METRICS}failedproducerequests_total topic=orders": {2: 1},
            "klamm_kafka_names_omitted reason=leader": {2: 2},
        }
    )

    klamm.return_after_a_crash()
    klamm.cluster.admin("delete_topics", ["orders"])
    failed = f"{TOPIC_METRICS}failedproducerequests_total"
    klamm.expect({f"{failed} topic=orders": {}, failed: {2: 1, 3: 0}})

    klamm.switch("false")
    klamm.expect({"process_open_fds": {}})


def assert_same(klamm, kafka):
    theirs = kafka.pages()
    differences = []
    compared = 0
    for node, page in klamm.pages().items():
        for key, value in page.items():
            # A JMX exporter without rules leaves out the state, which is a text.
            if key.startswith("klamm_") or OF_EXPORTER.match(key) or "current_state" in key:
                continue

            # Kafka creates the counters of a topic at their first use.
            expected = theirs[node].get(key, 0 if key.startswith(TOPIC_METRICS) and " " in key else None)
            is_compared = not ONLY_NAME.search(key)
            compared += is_compared
            if expected is None or (is_compared and value != expected):
                differences.append(f"node {node}: {key} is {value}, in Kafka {expected}")

    assert not differences, "\n".join(differences)
    return compared


@pytest.mark.long
def test_values_are_those_of_kafka(tmp_path):
    kafka = Workload(tmp_path / "kafka", "kafka")
    klamm = Workload(tmp_path / "klamm", "klamm")
    klamm.switch("true")

    for step in (Workload.write_and_read, Workload.lose_a_broker, Workload.return_after_a_crash):
        step(kafka)
        step(klamm)
        assert eventually("the values are equal", lambda: assert_same(klamm, kafka)) > 100
