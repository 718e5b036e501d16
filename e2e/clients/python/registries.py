"""Clusters with the schema registry, and a small HTTP client for it."""
import atexit
import base64
import http.client
import json
import ssl

from nodes import PORTS, SECURITY, Node, ports
from tap import eventually

ADMIN, ANN = "admin:admin-secret", "ann:ann-secret"
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
SECURED = f"""{SECURITY}
delegation.token.secret.key=token-secret
klamm.registry.security.listener=SASL_SSL
listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
listener.name.sasl_ssl.oauthbearer.sasl.jaas.config={OAUTH} required unsecuredLoginStringClaim_sub="admin";
"""
PORTS.extend(port for port in ports(30) if port not in PORTS)


class Cluster:
    """Nodes with the ids `numbers`. With `secured` they have TLS, logins and ACLs, and the super user admin."""

    def __init__(self, numbers, secured=False, more=""):
        self.nodes, self.secured = [Node(number) for number in numbers], secured
        for node in self.nodes:
            atexit.register(node.kill)
            self.configure(node, more)
            node.format(*(["--add-scram", "SCRAM-SHA-512=[name=admin,password=admin-secret]"] if secured else []))
        for node in self.nodes:
            node.start("info,klamm_registry_server=trace,klamm_auth=trace")
        self.wait()

    def configure(self, node, more="", has_registry=True):
        registry = f"klamm.registry.listener={node.address('REGISTRY')}\n" if has_registry else ""
        more = f"{registry}auto.create.topics.enable=false\n{more}"
        if self.secured:
            node.configure(self.nodes, ["SASL_SSL", "MUTUAL"], ["QUORUM"], SECURED + more)
        else:
            node.configure(self.nodes, ["PLAINTEXT"], ["CONTROLLER"], more)

    def wait(self):
        for node in self.nodes:
            node.wait_until_it_listens()
            eventually(f"node {node.number} is ready", lambda node=node: self.status(node, "/readyz")[0] == 200)

    def restart(self, node, more="", has_registry=True):
        node.stop()
        self.configure(node, more, has_registry)
        node.start("info")
        self.wait()

    def stop(self):
        for node in self.nodes:
            node.stop()

    def status(self, node, path):
        connection = http.client.HTTPConnection(node.address("HTTP"))
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()

    def url(self, index=0):
        return f"{'https' if self.secured else 'http'}://{self.nodes[index].address('REGISTRY')}"

    def kafka(self, login=ADMIN, **more):
        """The settings of librdkafka."""
        listener = "SASL_SSL" if self.secured else "PLAINTEXT"
        settings = {"bootstrap.servers": ",".join(node.address(listener) for node in self.nodes), "log_level": 0}
        if self.secured:
            user, password = login.split(":")
            settings |= {"security.protocol": "SASL_SSL", "ssl.ca.location": "ca.crt", "sasl.username": user}
            settings |= {"sasl.password": password, "sasl.mechanism": "SCRAM-SHA-512" if login == ADMIN else "PLAIN"}
        return settings | {name.replace("_", "."): value for name, value in more.items()}

    def send(self, index, line, body=None, login=ADMIN, headers=None, certificate=None):
        """Sends a request to the registry of one node. Returns the status and the parsed body."""
        address, headers = self.nodes[index].address("REGISTRY"), dict(headers or {})
        if self.secured:
            context = ssl.create_default_context(cafile="ca.crt")
            if certificate:
                context.load_cert_chain(certificate)
            connection = http.client.HTTPSConnection(address, context=context, timeout=60)
            if login:
                headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        else:
            connection = http.client.HTTPConnection(address, timeout=60)
        try:
            connection.request(*line.split(), None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read())
        finally:
            connection.close()

    def register(self, index, subject, schema, **options):
        return self.send(index, f"POST /subjects/{subject}/versions", {"schema": schema}, **options)


def record_schema(name, *fields):
    """An Avro record whose fields are ints with a default."""
    fields = [{"name": field, "type": "int", "default": 0} for field in fields]
    return json.dumps({"type": "record", "name": name, "fields": fields})
