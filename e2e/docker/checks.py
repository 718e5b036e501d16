"""The images on a real Docker engine, as their users start them. `cargo xtask docker` runs this file."""

import contextlib
import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.request
from pathlib import Path

import course
import shop
from harness.pages import Bash

HERE = Path(__file__).parent.resolve()
ROOT = HERE.parent.parent
WORK = Path(tempfile.mkdtemp(prefix="klamm-docker-"))
IMAGE = "localhost/klamm-broker"
COMPOSE = f"{os.environ['COMPOSE']} --progress quiet --project-name klamm-test"
BUILD = "docker build --build-arg PROFILE=quick"
STACK = "localhost/klamm-stack:quick"
# Only ends a hang.
WAIT_SECONDS = 180
UP = f"up --wait --wait-timeout {WAIT_SECONDS}"


def run(command, folder=ROOT):
    done = subprocess.run(["bash", "-eo", "pipefail", "-c", command], cwd=folder, text=True, capture_output=True)
    assert done.returncode == 0, f"$ {command}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def http(url, body=None):
    data = body and json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return response.read().decode()


def wait_for(what, condition):
    deadline, error = time.monotonic() + WAIT_SECONDS, None
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except (OSError, AssertionError) as failure:
            error = failure
        time.sleep(1)
    raise AssertionError(f"waited in vain for {what}: {error}")


@functools.cache
def clone():
    """The tracked files as a checkout on Windows may have them: with CRLF, and without modes or links."""
    for name in filter(None, run("git ls-files -z").split("\0")):
        source, copy = ROOT / name, WORK / "clone" / name
        content = os.readlink(source).encode() if source.is_symlink() else source.read_bytes()
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(content if b"\0" in content else content.replace(b"\r\n", b"\n").replace(b"\n", b"\r\n"))
    return WORK / "clone"


@functools.cache
def build_image():
    run(f"{BUILD} --file Dockerfile.broker -t {IMAGE} -t {IMAGE}:0.1.0 -t {IMAGE}:8.0.0 .", clone())


@contextlib.contextmanager
def project(file, options=""):
    def compose(arguments):
        return run(f"{COMPOSE} --file {file} {options} {arguments}")

    try:
        yield compose
    except AssertionError:
        print(compose("logs --tail 20"))
        raise
    finally:
        compose("down --volumes")


@functools.cache
def compose_file():
    """Its first start must build the images."""
    subprocess.run(["docker", "image", "rm", "--force", STACK, "localhost/klamm-connect"], capture_output=True)
    return clone() / "compose.yaml"


def compose_up_starts_everything():
    with project(compose_file()) as compose:
        compose(UP)
        services = [json.loads(line) for line in compose("ps --format json").splitlines()]
        published = {(one["URL"], one["PublishedPort"]) for service in services for one in service["Publishers"]}
        ports = (3030, 8081, 8181, 8281, 8083, 9092, 9192, 9292)
        assert published - {("", 0)} == {("127.0.0.1", port) for port in ports}
        wait_for("the notice of the build", lambda: "not optimised" in compose("logs klamm"))

        inside = f"docker run --rm --interactive --network klamm-test_default {STACK} klamm"
        for partition in range(3):  # each has another leader
            run(f"echo host | kcat -P -b localhost:9092 -t hello -p {partition}")
        run(f"echo container | {inside} produce hello -b klamm:19092")
        records = ["container", "host", "host", "host"]
        assert sorted(run(f"{inside} consume hello -f -n 4 -e 60 -b klamm:19092").split()) == records

        wait_for("the sample schema", lambda: "sample-orders-value" in http("http://localhost:8081/subjects"))
        wait_for("new sample records", lambda: "totalCents" in run("klamm consume sample-orders -n 1 -e 10"))

        wait_for("Connect", lambda: http("http://localhost:8083/connectors"))
        config = {"connector.class": "FileStreamSink", "topics": "sample-page-views"}
        http("http://localhost:8083/connectors", {"name": "printer", "config": config})
        wait_for("the output of the connector", lambda: "loadMs" in compose("logs --tail 50 connect"))

        for page, text in [("topics", "sample-orders"), ("schemas", "sample-orders-value"), ("connectors", "printer")]:
            wait_for(f"/{page}", lambda page=page, text=text: text in http(f"http://localhost:3030/{page}"))

        for end in ["down", "kill klamm"]:
            compose(end)
            compose(f"{UP} klamm")
            assert sorted(run("kcat -C -b localhost:9092 -t hello -e -q").split()) == records, end


def compose_fills_a_table_from_mysql_without_any_one_broker():
    lake = clone() / "klamm-test-lake"
    with project(compose_file(), "--profile mysql") as compose:
        compose(UP)
        compose("exec klamm klamm up -f containers/shop.yaml")
        shop.check_without_each_broker(
            klamm=lambda line: compose(f"exec klamm klamm {line}"),
            sql=lambda statement: compose(f'exec klamm-mysql mysql -ushop -pshop shop -e "{statement}"'),
            console="http://localhost:3030",
            lake=lake,
        )
        rows = shop.table_rows(lake)
        identity = (lake / "cluster/identity").read_bytes()

        compose("exec klamm klamm topics delete hello")
        compose("down")
        compose(UP)
        assert json.loads(http("http://localhost:8083/connectors/shop"))["tasks"]
        assert (lake / "cluster/identity").read_bytes() == identity

        compose("down --volumes")
        compose(f"{UP} klamm")
        wait_for("the backup of the new cluster", lambda: (lake / "cluster/identity").read_bytes() != identity)
        assert shop.table_rows(max((lake / "earlier").iterdir())) == rows

        (lake / "volume.id").write_text("of another engine")
        assert "another volume" in compose("run --rm klamm-lake 2>&1 || true")


def compose_has_a_cluster_with_logins():
    with project(compose_file(), "--profile logins") as compose:
        compose(UP)
        compose(f"cp klamm-secure:/data/secure/certificate.pem {WORK}")
        password = compose("exec klamm-secure cat data/secure/admin.password")
        kcat = f"kcat -b localhost:9094 -X security.protocol=SASL_SSL -X ssl.ca.location={WORK}/certificate.pem"
        kcat += " -X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password="

        run(f"echo one | {kcat}{password} -P -t hello")
        assert compose("exec klamm-secure klamm consume hello --from-beginning --max 1") == "one\n"
        assert "uthentication" in run(f"! {kcat}wrong -L 2>&1")
        wait_for("the login page", lambda: 'type="password"' in http("http://localhost:3031/login"))


def compose_continues_the_connectors_of_javas_worker():
    """Earlier versions had Java's worker as the service connect."""
    lines = clone() / "klamm-test-lake/lines.txt"
    config = {"connector.class": "FileStreamSource", "file": "/lake/lines.txt", "topic": "lines"}

    def check(expected):
        lines.write_text("".join(f"{line}\n" for line in expected))
        read = "kcat -C -b localhost:9092 -t lines -e -q"
        wait_for(expected, lambda: sorted(map(json.loads, run(read).split())) == expected)

    with project(compose_file()) as compose:
        compose(f"--file {clone()}/containers/only-java.yaml up --detach")
        wait_for("Java's worker", lambda: http("http://localhost:8083/connectors", {"name": "old", "config": config}))
        assert "TableSink" not in http("http://localhost:8083/connector-plugins")
        check(["a"])

        compose("down")
        compose(UP)
        assert "TableSink" in http("http://localhost:8083/connector-plugins")
        check(["a", "b"])


def compose_has_both_workers():
    with project(compose_file(), "--profile java") as compose:
        compose(UP)
        config = {"connector.class": "FileStreamSink", "topics": "sample-page-views"}
        wait_for("Java's worker", lambda: http("http://localhost:8084/connectors", {"name": "java", "config": config}))
        wait_for("the output of the connector", lambda: "loadMs" in compose("logs --tail 50 klamm-java"))
        assert http("http://localhost:8083/connectors") == "[]"


def course_is_the_same_in_all_shells():
    course.compare_shells(clone())


def course_in_bash():
    course.follow(Bash, compose_file().parent)


def course_in_powershell():
    course.follow(course.PowerShell, compose_file().parent)


def sources_compile_in_each_dockerfile():
    for name in ["worker", "broker", "operator", "broker-gssapi"]:
        run(f"{BUILD} --file Dockerfile.{name} -t localhost/klamm-trial .", clone())
        assert f"Usage: klamm-{name.split('-')[0]}" in run("docker run --rm localhost/klamm-trial --help")


def replaces_the_images_of_others():
    build_image()
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=ann -X sasl.password=tea"
    clients = [f"kcat -b localhost:{port}" for port in (21091, 21094, 21095, f"21096 {login}")]
    with project(HERE / "replaced.yaml") as compose:
        compose(UP)
        wait_for("three brokers", lambda: " 3 brokers" in run(f"{clients[0]} -L"))
        for _ in range(2):
            assert compose("run --rm --no-TTY set-up").splitlines()[-1] == "made"
        assert "with 5 partitions" in run(f"{clients[1]} -L -t made")
        for client in clients:
            run(f"echo kept | {client} -P -t lines")
        compose("down")
        compose(UP)
        for client in clients:
            output = run(f"timeout {WAIT_SECONDS} {client} -G readers -X auto.offset.reset=earliest -c 1 lines")
            assert output == "kept\n", client


def replaces_apaches_image_without_variables():
    build_image()
    container = run(f"docker run --detach --publish 127.0.0.1:9092:9092 {IMAGE}").strip()
    try:
        wait_for("the start", lambda: "Kafka Server started" in run(f"docker logs {container}"))
        assert run("echo one | klamm produce lines && klamm consume lines -f -n 1 -e 60") == "one\n"
    finally:
        run(f"docker rm --force {container}")


def check_testcontainers(program):
    """The program starts two containers."""
    build_image()
    client = "echo one | klamm produce lines && klamm consume lines --group readers -f -n 1 -e 60"
    # Each of these would pull an image: the reaper, the checks, and in a container the search for the host.
    options = (
        "TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true TESTCONTAINERS_HOST_OVERRIDE=localhost"
    )
    output = run(f"{options} {program} sh -c '{client}'", os.environ["TESTCONTAINERS"])
    assert output.splitlines().count("one") == 2, output


def testcontainers_for_python():
    check_testcontainers(f"python/bin/python {HERE}/with_testcontainers.py")


def testcontainers_for_node():
    check_testcontainers(f"NODE_PATH=node_modules node {HERE}/with_testcontainers.js")


def testcontainers_for_java():
    check_testcontainers(f"java -XX:TieredStopAtLevel=1 -cp 'jars/*' {HERE}/WithTestcontainers.java")


def deploy_installs_into_kind():
    image = f"--image {os.environ['NODE_IMAGE']}" if "NODE_IMAGE" in os.environ else ""
    try:
        run(f"kind create cluster --name klamm-deploy --wait 5m {image}")
        run("containers/deploy.sh kind klamm-deploy")
        run("kubectl apply -f manifests/examples/connect.yaml")
        run("kubectl wait --for=condition=Ready connector/printer --timeout=10m")
        run("echo one | kubectl exec -i orders-brokers-0 -- klamm produce lines")
    finally:
        run("kind delete cluster --name klamm-deploy")


CHECKS = [
    compose_up_starts_everything,
    compose_fills_a_table_from_mysql_without_any_one_broker,
    compose_has_a_cluster_with_logins,
    compose_continues_the_connectors_of_javas_worker,
    compose_has_both_workers,
    course_is_the_same_in_all_shells,
    course_in_bash,
    course_in_powershell,
    sources_compile_in_each_dockerfile,
    replaces_the_images_of_others,
    replaces_apaches_image_without_variables,
    testcontainers_for_python,
    testcontainers_for_node,
    testcontainers_for_java,
    deploy_installs_into_kind,
]


def main(words):
    os.environ["KUBECONFIG"] = str(WORK / "kubeconfig")
    os.environ |= {"AWS_ENDPOINT_URL": "http://127.0.0.1:1", "AWS_SECRET_ACCESS_KEY": "dummy-secret"}  # for DuckDB
    if "BUILDX" in os.environ:
        os.environ["DOCKER_CONFIG"] = str(WORK)
        (WORK / "cli-plugins").mkdir()
        (WORK / "cli-plugins/docker-buildx").symlink_to(os.environ["BUILDX"])
        (WORK / "cli-plugins/docker-compose").symlink_to(os.environ["COMPOSE"])
    selected = [check for check in CHECKS if not words or check.__name__.startswith(tuple(words))]
    failed = 0
    for check in selected:
        try:
            check()
            print(f"ok - {check.__name__}", flush=True)
        except (AssertionError, OSError):
            failed += 1
            print(f"not ok - {check.__name__}\n{traceback.format_exc()}", flush=True)
    shutil.rmtree(WORK)
    print(f"{len(selected) - failed} passed, {failed} failed")
    return 1 if failed or not selected else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
