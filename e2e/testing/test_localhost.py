"""`localhost` is 127.0.0.1 and ::1. Each test is a script on a machine of its own, with the default ports."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from guides.reader import HOSTS, OWN_MACHINE
from harness.pages import ROOT

UP = "klamm up --detach --connect-port 8083"
PORTS = "9092 9192 9292 8081 8181 8281 8083 3030"

# `hold PORT COMMAND…` runs a command while a server has that port on ::1.
PREPARATION = f"""
ip link set lo up
mount --bind hosts /etc/hosts
reach() {{ for port in "${{@:2}}"; do true <>"/dev/tcp/$1/$port"; done; }}
hold() {{
  '{sys.executable}' -c 'import socket, subprocess, sys
with socket.create_server(("::1", int(sys.argv[1])), family=socket.AF_INET6):
    sys.exit(subprocess.call(sys.argv[2:]))' "$@"
}}
export KLAMM_UP_DATA=data XDG_CACHE_HOME=$PWD/cache XDG_CONFIG_HOME=$PWD/config
"""


def check(script, code=0):
    Path("hosts").write_text(HOSTS)
    command = [*OWN_MACHINE, "bash", "-ec", PREPARATION + script]
    result = subprocess.run(command, input="", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    assert result.returncode == code, result.stdout
    return result.stdout


@pytest.mark.parametrize("options", ["", "--listen 0.0.0.0"])
def test_each_port_is_open_on_both_addresses(options):
    check(f"{UP} {options}; reach 127.0.0.1 {PORTS}; reach ::1 {PORTS}; klamm topics -b '[::1]:9092'")


@pytest.mark.parametrize("options", ["", "--listen 0.0.0.0"])
def test_a_machine_needs_no_ipv6(options):
    check(f"echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6; {UP} {options}; reach 127.0.0.1 {PORTS}; klamm topics")


def test_other_addresses_stay_closed():
    output = check(f"{UP}; for port in {PORTS}; do reach 127.0.0.2 $port || echo closed $port; done")

    assert re.findall(r"closed (\d+)", output) == PORTS.split()


@pytest.mark.parametrize("options", ["", "--listen 0.0.0.0"])
@pytest.mark.parametrize(("port", "code"), [(9092, 1), (8081, 0), (3030, 0), (8083, 0)])
def test_a_port_that_is_held_on_ipv6_is_in_use(options, port, code):
    output = check(f"hold {port} {UP} --brokers 1 {options}", code)

    assert re.search(f"another process uses port {port}|port {port} is not free", output)


def test_a_broker_does_not_share_its_port():
    output = check(f"{UP}; klamm down --broker 1; hold 9192 klamm up --start-broker 1", code=1)

    assert "[::1]:9192" in output


def test_an_acl_for_ipv4_applies_to_both_addresses():
    script = f"""
        {UP} --brokers 1 --advertise ::1 --set allow.everyone.if.no.acl.found=true \\
          --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
        klamm acls add --topic hello --operation all --allow-principal ANONYMOUS --allow-host 127.0.0.1
        echo one | klamm produce hello -b '[::1]:9092'
    """
    check(script)


@pytest.mark.parametrize("command", ["topics", "groups", "cluster", "users", "schemas", "produce a", "consume a"])
def test_without_a_cluster_commands_suggest_one(command):
    assert "`klamm up` starts a cluster" in check(f"echo x | klamm {command} --timeout 2", code=1)
    assert "klamm up" not in check(f"echo x | klamm {command} --timeout 2 -b kafka.example:9092", code=1)


def test_compose_can_publish_each_port_on_ipv6():
    ipv4 = re.findall(r"127\.0\.0\.1:(\d+:\d+)", (ROOT / "compose.yaml").read_text())
    ipv6 = re.findall(r"\[::1\]:(\d+:\d+)", (ROOT / "containers/ipv6.yaml").read_text())

    assert ipv4 and ipv4 == ipv6
