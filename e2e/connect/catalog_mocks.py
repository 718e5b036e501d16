"""An Iceberg REST catalog and a store on loopback. PyIceberg applies commits, and botocore checks signatures."""

import hashlib
import json
import re
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import CommitTableRequest, Table
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import update_table_metadata

# Each secret of the mocks contains this.
SECRET = "hunter2"
REGION = "eu-west-1"


def error(status, message, **headers):
    return status, {"error": {"message": message, "type": "Exception", "code": status}}, headers


def signer_of(request, service):
    """Returns the id of the key that has signed the request. The key ID has the secret and the token `ID-hunter2`."""
    pattern = "AWS4-HMAC-SHA256 Credential=(.*?)/.*, SignedHeaders=(.*), Signature=(.*)"
    if not (found := re.fullmatch(pattern, request.headers.get("Authorization", ""))):
        return None
    key, names, signature = found.groups()
    headers = {name: request.headers[name] for name in names.split(";")}
    digest = hashlib.sha256(request.body).hexdigest()
    if headers.get("x-amz-content-sha256") != digest or headers.get("x-amz-security-token") != f"{key}-{SECRET}":
        return None

    url = f"http://{headers['host']}{urlsplit(request.path).path}"
    signed = AWSRequest(request.command, url, headers, request.body, params=request.query)
    signed.context["timestamp"] = headers["x-amz-date"]
    auth = (S3SigV4Auth if service == "s3" else SigV4Auth)(Credentials(key, f"{key}-{SECRET}"), service, REGION)
    expected = auth.signature(auth.string_to_sign(signed, auth.canonical_request(signed)), signed)
    return key if signature == expected else None


class Handler(BaseHTTPRequestHandler):
    def reply(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.query = dict(parse_qsl(urlsplit(self.path).query))
        with self.server.lock:
            status, body, headers = self.server.answer(self)
        if status is None:
            return

        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body)}).items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = reply

    def log_message(self, *_):
        pass


class Mock(ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.lock = threading.RLock()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Store(Mock):
    """The XML API of S3 and of Google. `keys` has the folder that each key opens."""

    def __init__(self):
        super().__init__()
        self.objects = {}
        self.keys = {}
        self.writers = []
        self.refused = []

    def read(self, url):
        return self.objects[url.split("://")[1]]

    def answer(self, request):
        name = unquote(urlsplit(request.path).path).strip("/")
        is_list = "list-type" in request.query
        if is_list:
            name += "/" + request.query.get("prefix", "")

        bearer = re.fullmatch(f"Bearer (.*)-{SECRET}", request.headers.get("Authorization", ""))
        key = bearer[1] if bearer else signer_of(request, "s3")
        is_managed = "--table-s3/" in name and (is_list or request.command == "DELETE")
        if key not in self.keys or not name.startswith(self.keys[key]) or is_managed:
            self.refused.append(key)
            return 403, f"<Error><Code>AccessDenied</Code><Message>{request.headers}</Message></Error>".encode(), {}

        if is_list:
            entry = "<Contents><Key>{}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            entries = "".join(entry.format(one.split("/", 1)[1]) for one in self.objects if one.startswith(name))
            return 200, f"<ListBucketResult>{entries}</ListBucketResult>".encode(), {}
        headers = {"ETag": '"1"', "Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
        if request.command == "PUT":
            self.objects[name] = request.body
            self.writers.append(key)
            return 200, b"", headers
        if request.command == "DELETE":
            self.objects.pop(name, None)
            return 204, b"", {}
        if (content := self.objects.get(name)) is None:
            return 404, b"<Error><Code>NoSuchKey</Code></Error>", {}
        if "Range" not in request.headers:
            return 200, content, headers
        first, last = map(int, re.findall(r"\d+", request.headers["Range"]))
        return 206, content[first : last + 1], headers | {"Content-Range": f"bytes {first}-{last}/{len(content)}"}


class Catalog(Mock):
    """`location` has `{}` for the name of a table. Without one the catalog chooses none, like Glue.

    `login` is `oauth` or the service of a signature. `vend` returns what a location's keys add to `loadTable`.
    Each of `faults` takes one commit, as a function that applies it, and returns the answer.
    """

    def __init__(self, location, login=None, prefix="", vend=None, store=None):
        super().__init__()
        self.location = location
        self.login = login
        self.prefix = prefix
        self.vend = vend
        self.store = store
        self.namespaces = {}
        self.tables = {}
        self.faults = []
        self.logins = 0
        self.token_seconds = 3600

    def answer(self, request):
        path = urlsplit(request.path).path.removeprefix("/v1/")
        if path == "oauth/tokens":
            if dict(parse_qsl(request.body.decode()))["client_secret"] != SECRET or request.headers["Realm"] != "a":
                return 401, {"error": "invalid_client", "error_description": request.body.decode()}, {}
            self.logins += 1
            return 200, {"access_token": f"{SECRET}-{self.logins}", "expires_in": self.token_seconds}, {}
        if self.login == "oauth" and not request.headers.get("Authorization", "").startswith(f"Bearer {SECRET}-"):
            return error(401, "no token")
        if self.login not in (None, "oauth") and not signer_of(request, self.login):
            return 403, {"message": f"wrong signature for {request.headers}"}, {}
        if path == "config":
            return 200, {"defaults": {"prefix": self.prefix} if self.prefix else {}, "overrides": {}}, {}

        body = json.loads(request.body or "null")
        parts = path.removeprefix(self.prefix).strip("/").split("/") if path.startswith(self.prefix) else []
        match request.command, *map(unquote, parts):
            case "POST", "namespaces" if "\x1f".join(body["namespace"][:-1]) in ["", *self.namespaces]:
                self.namespaces.setdefault("\x1f".join(body["namespace"]), {})
                return 200, body, {}
            case _, "namespaces", namespace, *_ if namespace not in self.namespaces:
                return error(404, "no such namespace")
            case "GET", "namespaces", namespace:
                return 200, {"properties": self.namespaces[namespace]}, {}
            case "POST", "namespaces", _, "tables":
                return self.create(body)
            case "GET", "namespaces", _, "tables", name if name in self.tables:
                return self.load(name, request.headers["X-Iceberg-Access-Delegation"] == "vended-credentials")
            case "POST", "namespaces", _, "tables", name if name in self.tables:
                return self.faults.pop(0)(lambda: self.commit(name, body)) if self.faults else self.commit(name, body)
        return error(404, "no such table")

    def create(self, body):
        if body["name"] in self.tables:
            return error(409, "the table exists")
        if body["stage-create"] or ("location" in body) == bool(self.location):
            return error(400, "Location information cannot be null, or cannot be chosen")
        location = body.get("location") or self.location.format(body["name"])
        schema = Schema.model_validate(body["schema"])
        metadata = new_table_metadata(schema, PartitionSpec(), UNSORTED_SORT_ORDER, location, body["properties"])
        return self.save(body["name"], metadata)

    def commit(self, name, body):
        if any(len(update.get("snapshot-ids", [])) > 1 for update in body["updates"]):
            return error(400, "older servers remove one snapshot in each update")
        commit = CommitTableRequest.model_validate({"identifier": {"namespace": ["a"], "name": name}} | body)
        try:
            for requirement in commit.requirements:
                requirement.validate(self.tables[name][1])
        except CommitFailedException as failed:
            return error(409, str(failed))
        return self.save(name, update_table_metadata(self.tables[name][1], commit.updates))

    def save(self, name, metadata):
        file = f"{metadata.location}/metadata/{uuid.uuid4()}.metadata.json"
        if self.store:
            with self.store.lock:
                self.store.objects[file.split("://")[1]] = metadata.model_dump_json().encode()
        self.tables[name] = file, metadata
        return self.load(name, False)

    def load(self, name, wants_keys):
        file, metadata = self.tables[name]
        if wants_keys and not self.vend:
            return error(400, "no credentials are available")
        table = {"metadata-location": file, "metadata": json.loads(metadata.model_dump_json()), "config": {}}
        return 200, table | (self.vend(metadata.location) if wants_keys else {}), {}

    def client(self):
        return RestCatalog("mock", uri=self.url, **{"header.X-Iceberg-Access-Delegation": "none"})

    def rows(self, name, scratch, read=None):
        """PyIceberg reads the table. `read` returns the bytes of a URL."""
        read = read or self.store.read

        class Copies(PyArrowFileIO):
            def new_input(self, location):
                copy = Path(scratch, str(uuid.uuid4()))
                copy.write_bytes(read(location))
                return super().new_input(str(copy))

        file, metadata = self.tables[name]
        return Table(("a", name), metadata, file, Copies(), None).scan().to_arrow().to_pylist()


class Vendor:
    """Hands out keys that open one table in a `Store`. They claim to last `seconds`, and work until removed."""

    def __init__(self, store, seconds=3600):
        self.store = store
        self.seconds = seconds

    def __call__(self, location):
        key = uuid.uuid4().hex
        self.store.keys[key] = location.split("://")[1] + "/"
        secret = f"{key}-{SECRET}"
        end = str(int(1000 * (time.time() + self.seconds)))
        if location.startswith("gs:"):
            keys = {"gcs.oauth2.token": secret, "gcs.oauth2.token-expires-at": end}
            return {"config": keys | {"gcs.service.host": self.store.url}}

        keys = {"s3.access-key-id": key, "s3.secret-access-key": secret, "s3.session-token": secret}
        listed = [{"prefix": location, "config": keys | {"s3.session-token-expires-at-ms": end}}]
        return {"config": {"s3.endpoint": self.store.url, "client.region": REGION}, "storage-credentials": listed}
