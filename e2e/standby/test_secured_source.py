"""Sources with TLS and authentication."""

import pytest
from harness.klamm import Cluster, klamm, write_properties
from harness.processes import eventually, ports
from identity_providers import SECRET, MockProvider
from secured_kafka import PASSWORD, SMALL_JVM, SecuredKafka, keystore
from standbys import command, commit, committed, following, standby_of, wait_for_problem, wait_until_equal

OAUTH = "org.apache.kafka.common.security.oauthbearer"


def test_a_standby_of_kafka_only_reads_and_describes(tmp_path):
    source = SecuredKafka(tmp_path / "source")
    source.create_topic("orders")
    source.produce("orders", [b"secret"] * 10)
    commit(source, "app", "orders", 4)

    standby = source.start_standby(tmp_path / "standby", "outdated-password")
    wait_for_problem(standby, "the source cannot be read")
    assert "outdated-password" not in str(command(standby, "status")) + standby.nodes[0].output()

    source.write_credentials(PASSWORD)
    wait_until_equal(source, standby, "orders")
    eventually("the offset is copied", lambda: committed(standby, "app") == {("orders", 0): (4, "")})
    eventually("the user is named", lambda: command(standby, "status")["missing_principals"] == ["User:dr"])

    refused = klamm("standby", "promote", "--dry-run", "-b", standby.bootstrap, check=False)
    assert refused.returncode == 1 and "User:dr has no password here" in refused.stdout
    assert len(command(standby, "status")["differences"]) == 1
    assert source.promote(standby)["role"] == "promoted"


@pytest.mark.parametrize("protocol", ["SSL", "SASL_SSL"])
@pytest.mark.parametrize("kind", ["klamm", pytest.param("kafka", marks=pytest.mark.long)])
def test_a_standby_uses_a_client_certificate_or_oauth(tmp_path, kind, protocol):
    provider = MockProvider()
    keys = f"{provider.url}/protocol/openid-connect/certs"
    [port] = ports(1)
    identity = {"ssl.keystore.type": "PEM", "ssl.keystore.location": keystore(tmp_path)}
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": tmp_path / "source.pem"}
    server = {"listener.security.protocol.map": f"CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:{protocol}"}
    client = {"security.protocol": protocol} | trust

    if protocol == "SSL":
        server["ssl.client.auth"] = "required"
        client |= identity
    else:
        server["sasl.enabled.mechanisms"] = client["sasl.mechanism"] = "OAUTHBEARER"
        server["sasl.oauthbearer.jwks.endpoint.url"] = keys
        server["sasl.oauthbearer.expected.issuer"] = provider.url
        server["sasl.oauthbearer.expected.audience"] = "klamm"
        if kind == "kafka":
            prefix = "listener.name.secure.oauthbearer.sasl"
            server[f"{prefix}.jaas.config"] = f"{OAUTH}.OAuthBearerLoginModule required;"
            server[f"{prefix}.server.callback.handler.class"] = f"{OAUTH}.OAuthBearerValidatorCallbackHandler"
        client["sasl.oauthbearer.token.endpoint.url"] = f"{provider.url}/protocol/openid-connect/token"
        client["sasl.oauthbearer.client.credentials.client.id"] = "klamm-connect"
        client["sasl.oauthbearer.client.credentials.client.secret"] = SECRET

    source = Cluster(tmp_path / "source", settings=server | identity | trust, kind=kind)
    if kind == "kafka":
        source.nodes[0].use(kind, [*SMALL_JVM, f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys}"])
    source.nodes[0].add_listeners(f"SECURE://127.0.0.1:{port}")
    source.start().create_topic("orders")
    source.produce("orders", [b"secret"])

    more = {
        "klamm.standby.bootstrap.servers": f"127.0.0.1:{port}",
        "klamm.standby.client.properties.file": write_properties(tmp_path / "client.properties", client),
    }
    standby = Cluster(tmp_path / "standby", 1, following(source) | more)
    [node] = standby.nodes
    node.start()
    eventually("an open standby refuses to start", lambda: not node.is_running())
    assert "klamm.standby.accept.open" in node.output()

    node.add_settings({"klamm.standby.accept.open": "true"})
    wait_until_equal(source, standby.start(), "orders")


def test_an_open_standby_copies_nothing_from_a_source_with_an_authorizer(tmp_path):
    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    authorizer["super.users"] = "User:ANONYMOUS"
    source = Cluster(tmp_path / "source", settings=authorizer).start()
    source.create_topic("orders")
    source.produce("orders", [b"secret"])

    standby = standby_of(source, tmp_path / "standby")
    wait_for_problem(standby, "it needs authorizer.class.name")
    assert "orders" not in standby.admin().list_topics(timeout=30).topics

    standby.nodes[0].stop()
    standby.nodes[0].add_settings(authorizer)
    wait_until_equal(source, standby.start(), "orders")
