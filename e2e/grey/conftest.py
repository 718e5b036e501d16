"""Gives each test its own mounts and packet filter, and prints the tables of measurements."""

import ctypes
import os
import subprocess
from collections import defaultdict

import pytest
from everyday.applications import install_programs
from harness import install
from harness.fixtures import kill_own

CLONE_NEWNS = 0x0002_0000
CLONE_NEWNET = 0x4000_0000


def pytest_addoption(parser):
    parser.addoption("--beside-kafka", action="store_true", help="also measure Apache Kafka, and everyday disturbances")
    parser.addoption("--saturation-seconds", type=int, default=600, help="duration of the test of saturation")


def pytest_generate_tests(metafunc):
    if "kind" in metafunc.fixturenames:
        metafunc.parametrize("kind", ["klamm", "kafka"] if metafunc.config.option.beside_kafka else ["klamm"])


def pytest_collection_modifyitems(config, items):
    if not config.option.beside_kafka:
        items[:] = [item for item in items if "pair" not in item.fixturenames]


@pytest.fixture(autouse=True, scope="session")
def installed(request):
    """The namespace of a test has no network for the downloads."""
    fixtures = {name for item in request.session.items for name in item.fixturenames}
    if "kind" in fixtures:
        install.conda("prometheus")
    if fixtures & {"pair", "applications"}:
        install_programs()


@pytest.fixture(autouse=True)
def namespaces():
    failed = ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET)
    assert not failed, f"these tests need root, for namespaces and loop devices: {os.strerror(ctypes.get_errno())}"

    for command in ("mount --make-rprivate /", "ip link set lo up", "ip address add 127.0.0.2/8 dev lo"):
        subprocess.run(command.split(), check=True)


@pytest.fixture
def mount(tmp_path):
    """Mounts a new ext4 on a loop device. It depends on `tmp_path`, so that it unmounts before that is deleted."""
    mounted = []

    def create(path):
        image = path.with_suffix(".image")
        path.mkdir()
        subprocess.run(["mkfs.ext4", "-q", image, "4G"], check=True, stdout=subprocess.DEVNULL)
        subprocess.run(["mount", "-o", "loop", image, path], check=True)
        mounted.append(path)
        return path

    yield create

    kill_own()
    for path in mounted:
        subprocess.run(["umount", "--lazy", path], check=True)


def pytest_terminal_summary(terminalreporter):
    tables = defaultdict(lambda: defaultdict(dict))
    for report in terminalreporter.getreports("passed") + terminalreporter.getreports("failed"):
        title = "Klamm / Kafka" if "everyday/" in report.nodeid else "Seconds until writes resume"
        for failure, cells in report.user_properties:
            tables[title][failure] |= cells

    for title, rows in tables.items():
        write_table(terminalreporter, title, rows)


def write_table(terminalreporter, title, rows):
    columns = list(dict.fromkeys(column for cells in rows.values() for column in cells))
    table = [[title, *columns], ["---"] * (len(columns) + 1)]
    table += [[failure, *(cells.get(column, "failed") for column in columns)] for failure, cells in rows.items()]
    terminalreporter.write_line("")
    for row in table:
        terminalreporter.write_line(f"| {' | '.join(row)} |")
