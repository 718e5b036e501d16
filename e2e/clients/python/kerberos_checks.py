"""GSSAPI with a KDC of MIT on loopback: Kafka's Java client, librdkafka, klamm, and the nodes among themselves."""
import os

import tap
from tap import check, eventually
from two_nodes import FOLDER, Cluster, client_file, contains, free_ports, is_open, run, spawn, write

REALM = "KLAMM.TEST"
MODULE = "com.sun.security.auth.module.Krb5LoginModule required"
tap.LIMIT_S = 240


def start_kdc():
    [port] = free_ports(1)
    config = write("krb5.conf", f"""
[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
{REALM} = {{
  kdc = 127.0.0.1:{port}
  kdc_listen = 127.0.0.1:{port}
  kdc_tcp_listen = 127.0.0.1:{port}
  database_name = {FOLDER}/principals
  key_stash_file = {FOLDER}/stash
}}""")
    os.environ.update(
        PATH=f"{os.environ['PATH']}:/usr/sbin",
        KRB5_CONFIG=str(config),
        KRB5_KDC_PROFILE=str(config),
        KRB5CCNAME=f"FILE:{FOLDER}/tickets",
        KRB5RCACHEDIR=str(FOLDER),
        JAVA_TOOL_OPTIONS=f"-Djava.security.krb5.conf={config}",
    )
    run("kdb5_util create -s -P master-secret")
    for principal in ["kafka/localhost", "other/localhost", "admin", "ann", "Admin/backup"]:
        run(f"kadmin.local addprinc -randkey {principal}")
        new_key(principal)
    spawn("kdc", "krb5kdc", "-n")
    eventually("the KDC listens", lambda: is_open(port))


def keytab(principal):
    return FOLDER / f"{principal.replace('/', '-')}.keytab"


def new_key(principal):
    run(f"kadmin.local ktadd -k {keytab(principal)} {principal}")


def module(principal):
    return f'{MODULE} useKeyTab=true storeKey=true keyTab="{keytab(principal)}" principal="{principal}@{REALM}"'


def client(principal, service="kafka"):
    return client_file("client", "GSSAPI", module(principal), f"sasl.kerberos.service.name={service}")


start_kdc()
cluster = Cluster(
    "GSSAPI",
    "super.users=User:kafka;User:admin",
    "sasl.kerberos.service.name=kafka",
    f"sasl.kerberos.principal.to.local.rules=RULE:[2:$1-$2@$0](.*-backup@{REALM})s/-backup@.*//L,DEFAULT",
    *(f"listener.name.{listener}.gssapi.sasl.jaas.config={module('kafka/localhost')};" for listener in ["clients", "controller"]),
)


@check("Java and the nodes log in with keytabs, and again when their sessions end")
def logins():
    cluster.check_replication(client("admin"))


@check("the rules turn principals into users")
def rules():
    contains(cluster.tool("klamm topics list", client("Admin/backup")), "both")
    assert "both" not in cluster.tool("klamm topics list", client("ann"))


@check("klamm and kcat log in with the ticket of kinit")
def ticket_cache():
    cached = client_file("cached", "GSSAPI", f"{MODULE} useTicketCache=true serviceName=kafka")
    contains(cluster.tool("klamm topics list", cached, succeeds=False), "credentials")
    run(f"kinit -k -t {keytab('admin')} admin")
    contains(cluster.tool("klamm topics list", cached), "both")
    settings = f"-X security.protocol=sasl_plaintext -X sasl.kerberos.principal=admin -X sasl.kerberos.keytab={keytab('admin')}"
    contains(run(f"kcat -L -m 30 -b {cluster.address} {settings}"), "both")


@check("a ticket for another service gives SaslAuthenticationException")
def other_service():
    contains(cluster.tool("kafka-topics --list", client("admin", service="other"), succeeds=False), "SaslAuthenticationException")


@check("a new key in the keytab needs no restart")
def rotation():
    new_key("kafka/localhost")
    contains(cluster.tool("klamm topics list", client("admin")), "both")


@check("a broker without its keytab names the setting and the file")
def missing_keytab():
    config = write("missing.properties", "node.id=1", "listeners=SASL_PLAINTEXT://127.0.0.1:0", f"log.dirs={FOLDER}/missing",
                   f"sasl.jaas.config={module('none')};")
    output = run(f"klamm-broker format --config {config} && timeout 30 klamm-broker --config {config}", succeeds=False)
    contains(output, "gssapi.sasl.jaas.config")
    contains(output, "none.keytab")


tap.run_all()
