"""OAuth tokens and delegation tokens with Kafka's Java client, with klamm, and between nodes."""
import base64
import http.server
import json
import os
import re
import subprocess
import threading
import time
import urllib.parse

import tap
from tap import check, expect
from two_nodes import FOLDER, Cluster, client_file, contains, logs, run, write

OAUTH = "org.apache.kafka.common.security.oauthbearer"
tap.LIMIT_S = 240
secrets = ["node-secret", "admin-secret", "token-secret"]
assertions: list[object] = []


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def decode(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


class Issuer(http.server.BaseHTTPRequestHandler):
    """Issues tokens with RS256. The client id becomes the user, and the scope becomes the audience."""

    def do_GET(self):
        modulus = run("openssl rsa -in issuer.pem -noout -modulus").split("=")[1].strip()
        self.respond({"keys": [{"kty": "RSA", "kid": "1", "e": "AQAB", "n": encode(bytes.fromhex(modulus))}]})

    def do_POST(self):
        if "Authorization" not in self.headers:
            return self.exchange_assertion()
        user, secret = base64.b64decode(self.headers["Authorization"].split()[1]).decode().split(":")
        grant, scope = self.rfile.read(int(self.headers["Content-Length"])).decode().split("&scope=")
        if (grant, secret) != ("grant_type=client_credentials", f"{user}-secret"):
            return self.send_error(401)
        self.issue(user, scope)

    def exchange_assertion(self) -> None:
        """Verifies an assertion with the public part of client.pem, and keeps the request without its times."""
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        signed, signature = form.pop("assertion" if "assertion" in form else "client_assertion").rsplit(".", 1)
        (FOLDER / "signature").write_bytes(decode(signature))
        verify = ["openssl", "dgst", "-sha256", "-verify", "client.pub", "-signature", "signature"]
        if subprocess.run(verify, input=signed.encode(), cwd=FOLDER, capture_output=True).returncode != 0:
            return self.send_error(401)
        header, claims = (json.loads(decode(part)) for part in signed.split("."))
        relative = {name: claims[name] - claims["iat"] for name in ("iat", "exp", "nbf")}
        assertions.append((form, header, claims | relative | {"jti": bool(claims["jti"])}))
        self.issue(claims["sub"], form["scope"])

    def issue(self, user: str, scope: str) -> None:
        claims = {"sub": user, "iss": "shop", "aud": scope, "iat": int(time.time()), "exp": int(time.time()) + 600}
        signed = ".".join(encode(json.dumps(part).encode()) for part in [{"alg": "RS256", "kid": "1"}, claims])
        signature = encode(subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", FOLDER / "issuer.pem"], input=signed.encode()))
        secrets.append(signature)
        self.respond({"access_token": f"{signed}.{signature}"})

    def respond(self, content):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(content).encode())

    def log_message(self, *_):
        pass


def module(user, scope="klamm"):
    return f'{OAUTH}.OAuthBearerLoginModule required clientId="{user}" clientSecret="{user}-secret" scope="{scope}"'


def client(user, scope="klamm"):
    return client_file(user, "OAUTHBEARER", module(user, scope), *LOGIN)


run("openssl genrsa -out issuer.pem 2048")
issuer = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Issuer)
threading.Thread(target=issuer.serve_forever, daemon=True).start()
URL = f"http://127.0.0.1:{issuer.server_port}/"
os.environ["JAVA_TOOL_OPTIONS"] = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={URL}"
os.environ["JAVA_TOOL_OPTIONS"] += f" -Dorg.apache.kafka.sasl.oauthbearer.allowed.files={FOLDER}/key,{FOLDER}/template"
LOGIN = [f"sasl.oauthbearer.token.endpoint.url={URL}", f"sasl.login.callback.handler.class={OAUTH}.OAuthBearerLoginCallbackHandler"]
LISTENER = [*LOGIN, f"sasl.jaas.config={module('node')};", f"sasl.server.callback.handler.class={OAUTH}.OAuthBearerValidatorCallbackHandler"]
cluster = Cluster(
    "OAUTHBEARER",
    "super.users=User:node;User:admin",
    f"sasl.oauthbearer.jwks.endpoint.url={URL}",
    "sasl.oauthbearer.expected.issuer=shop",
    "sasl.oauthbearer.expected.audience=klamm",
    *(f"listener.name.{listener}.oauthbearer.{line}" for listener in ["clients", "controller"] for line in LISTENER),
)


@check("Java, klamm and the nodes log in with OAuth, and again when their sessions end")
def logins():
    cluster.check_replication(client("admin"))
    contains(cluster.tool("klamm topics list", client("admin")), "both")
    assert "both" not in cluster.tool("klamm topics list", client("ann"))


@check("a token for another audience gives SaslAuthenticationException")
def audience():
    output = cluster.tool("kafka-topics --list", client("admin", scope="other"), succeeds=False)
    contains(output, 'SaslAuthenticationException: {"status":"invalid_token"}')


@check("klamm sends the same assertions as Java, as a login and as a grant")
def same_assertions() -> None:
    run("openssl genrsa -out client.pem 2048 && openssl rsa -in client.pem -pubout -out client.pub")
    run("openssl pkcs8 -topk8 -in client.pem -v1 PBE-SHA1-3DES -passout pass:key-secret -out key")
    template = write("template", json.dumps({"header": {"kid": "7"}, "payload": {"sub": "admin", "exp": 1}}))
    settings = [
        f"assertion.private.key.file={FOLDER}/key", "assertion.private.key.passphrase=key-secret", "scope=klamm",
        f"assertion.template.file={template}", "assertion.claim.jti.include=true", "assertion.claim.exp.seconds=90",
        "assertion.claim.iss=shop", "assertion.claim.sub=ann", "client.credentials.client.id=shop",
    ]
    for retriever in "DefaultJwtRetriever", "JwtBearerJwtRetriever":
        lines = [f"sasl.oauthbearer.{line}" for line in [*settings, f"jwt.retriever.class={OAUTH}.{retriever}"]]
        file = client_file("signer", "OAUTHBEARER", f"{OAUTH}.OAuthBearerLoginModule required", *LOGIN, *lines)
        assertions.clear()
        for tool in "kafka-topics --list", "klamm topics list":
            contains(cluster.tool(tool, file), "both")
        java, klamm = assertions
        expect(java, klamm, retriever)


@check("kafka-delegation-tokens creates, describes, renews and expires a token that logs in")
def delegation():
    tool = "kafka-delegation-tokens"
    created = cluster.tool(f"{tool} --create --max-life-time-period -1 --renewer-principal User:ann", client("admin"))
    token, hmac = re.search(r"^(\S+) +(\S+==) +User:admin +User:admin +\[User:ann]", created, re.MULTILINE).groups()
    secrets.append(hmac)
    options = f'username="{token}" password="{hmac}" tokenauth="true"'
    holder = client_file("holder", "SCRAM-SHA-512", f"org.apache.kafka.common.security.scram.ScramLoginModule required {options}")
    contains(cluster.tool(f"{tool} --describe --owner-principal User:admin", client("ann")), hmac)
    contains(cluster.tool(f"{tool} --renew --renew-time-period -1 --hmac {hmac}", client("ann")), "Completed renew operation")
    cluster.tool("kafka-topics --create --topic delegated --replication-factor 1", holder)
    cluster.tool(f"{tool} --expire --expiry-time-period -1 --hmac {hmac}", client("admin"))
    contains(cluster.tool("kafka-topics --list", holder, succeeds=False), "SaslAuthenticationException")


@check("the logs of the nodes contain no token and no secret")
def no_secrets():
    contains(logs(), "the claim aud")
    assert not any(secret in logs() for secret in secrets)


tap.run_all()
