"""Users, ACLs, quotas and group configuration follow the source."""

import base64
import re
from urllib.parse import parse_qsl, urlsplit

import pytest
from botocore.auth import SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness.klamm import klamm, write_properties
from harness.processes import eventually
from msk import token_catcher
from sites import Site, login
from standbys import command, wait_until_equal

READS_ORDERS = {"--topic=orders": ["Read"]}


def sites(folder):
    west = Site(folder / "west")
    for topic in ("orders", "invoices"):
        west.create_topic(topic)
        west.produce(topic, [b"secret"])
    for user in ("leaver", "shop"):
        west.add_user(user, READS_ORDERS)

    east = Site(folder / "east", west)
    wait_until_equal(west, east, "orders")
    eventually("the users are copied", lambda: east.admits("leaver", "orders"))
    return west, east


def test_access_follows_there_and_back(tmp_path):
    west, east = sites(tmp_path)
    east.add_user("own", READS_ORDERS)

    west.run("users", "delete", "leaver")
    west.set_password("shop", "second")
    west.run("quotas", "set", "--user", "shop", "producer_byte_rate=4096")
    west.run("groups", "config", "app", "--set", "consumer.session.timeout.ms=50000")
    west.allow("shop", "--topic=invoices", "Read")

    eventually("the new ACL and password work", lambda: east.admits("shop", "invoices", "second"))
    assert not east.admits("leaver", "orders") and not east.admits("shop", "orders")
    eventually("the quota is copied", lambda: east.run("quotas").stdout == west.run("quotas").stdout)
    eventually("the setting is copied", lambda: "50000" in east.run("groups", "config", "app").stdout)
    assert east.admits("own", "orders")
    assert command(east, "status")["differences"] == []

    # The former primary follows what has changed since the failover.
    command(east, "failover", "--execute", "--force")
    east.set_password("shop", "third")
    west.add_user("late", READS_ORDERS)
    preview = command(west, "rejoin", "--to", east.secure, "--execute", "--force")
    assert sorted(re.search(r"User:(\w+)", text)[1] for text in preview["lost_access"]) == ["late", "late", "shop"]

    eventually("the password comes back", lambda: west.admits("shop", "orders", "third"))
    assert west.admits("own", "orders") and not west.admits("late", "orders")


def two_way_sites(folder):
    west, east = sites(folder)
    west.nodes[0].stop()
    west.nodes[0].add_settings({"klamm.standby.bootstrap.servers": east.secure})
    west.start()
    return west, east


def test_a_former_primary_follows_what_was_revoked_while_it_was_down(tmp_path):
    west, east = two_way_sites(tmp_path)
    command(west, "demote")
    command(east, "promote")
    west.nodes[0].stop()

    east.run("users", "delete", "leaver")
    east.set_password("shop", "second")
    west.start()
    eventually("the password follows", lambda: west.admits("shop", "orders", "second"))
    assert not west.admits("leaver", "orders")


def test_a_switchover_keeps_a_user_that_the_standby_has_not_copied_on_purpose(tmp_path):
    west, east = two_way_sites(tmp_path)
    east.run("cluster", "config", "--set", "klamm.standby.own.users=local")
    west.add_user("local", READS_ORDERS)
    command(west, "demote")
    command(east, "promote")

    east.run("users", "delete", "leaver")
    eventually("the deletion follows", lambda: not west.admits("leaver", "orders"))
    assert west.admits("local", "orders")


def test_copied_passwords_that_cannot_be_read_again_are_a_difference(tmp_path):
    west, east = sites(tmp_path)
    west.run("acls", "remove", "--allow-principal", "dr", "--cluster", "--operation=Read")
    west.run("users", "delete", "leaver")

    eventually("it is listed", lambda: "its passwords" in "".join(command(east, "status")["differences"]))


def test_a_drill_leaves_the_access_of_the_standby_alone(tmp_path):
    west, east = sites(tmp_path)
    east.add_user("own", READS_ORDERS)
    east.run("users", "delete", "leaver")

    command(east, "failover", "--execute", "--force")
    assert command(east, "rejoin", "--execute")["lost_access"] == []
    west.set_password("shop", "second")
    eventually("the copies follow again", lambda: east.admits("shop", "orders", "second"))
    assert east.admits("own", "orders") and not east.admits("leaver", "orders")


def test_open_grants_and_passwords_need_their_own_consent(tmp_path):
    west, east = sites(tmp_path)
    west.run("acls", "remove", "--allow-principal", "dr", "--cluster", "--operation=Read")
    west.allow("User:*", "--topic=invoices", "Read")
    west.add_user("new", READS_ORDERS)

    def differences():
        return "\n".join(command(east, "status")["differences"])

    eventually("the user is listed", lambda: "User:new has no password here" in differences())
    assert "needs Read on the cluster" in differences() and "klamm.standby.copy.open.acls" in differences()
    assert east.admits("leaver", "orders") and not east.admits("leaver", "invoices")
    assert east.run("standby", "promote", "--wait", "4s", check=False).returncode == 1

    east.run("cluster", "config", "--set", "klamm.standby.copy.open.acls=true")
    eventually("the grant is copied", lambda: east.admits("leaver", "invoices"))
    assert command(east, "promote", "--accept-differences")["role"] == "promoted"


def test_a_team_that_has_moved_keeps_its_access(tmp_path):
    west, east = sites(tmp_path)
    west.add_user("billing", {"--topic=invoices": ["Read"]})
    command(east, "promote", "inv*")

    for user in ("billing", "leaver"):
        west.run("users", "delete", user)
        west.run("acls", "delete", "--principal", f"User:{user}", "--execute")
    eventually("the other user is deleted", lambda: not east.admits("leaver", "orders"))
    assert east.admits("billing", "invoices")


def test_records_that_were_cut_have_the_acls_of_their_topic(tmp_path):
    west, east = sites(tmp_path)
    command(east, "failover", "--execute", "--force")
    for topic in ("orders", "invoices"):
        west.produce(topic, [b"only in the west"])

    invoices, orders = command(west, "rejoin", "--to", east.secure, "--execute", "--force")["cut_topics"]
    assert west.admits("shop", orders) and not west.admits("shop", invoices)

    refused = klamm("topics", "delete", orders, "-b", west.secure, "--command-config", as_shop(tmp_path), check=False)
    assert refused.returncode == 1
    west.run("topics", "delete", orders)
    assert command(west, "status")["cut_topics"] == [invoices]


def as_shop(folder):
    return write_properties(folder / "shop.properties", login("shop"))


IAM = "software.amazon.msk.auth.iam"


@pytest.mark.parametrize(
    "settings",
    [
        {"sasl.mechanism": "AWS_MSK_IAM", "sasl.jaas.config": f"{IAM}.IAMLoginModule required;"},
        {
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.login.callback.handler.class": f"{IAM}.IAMOAuthBearerLoginCallbackHandler",
        },
    ],
    ids=["AWS_MSK_IAM", "OAUTHBEARER"],
)
def test_the_token_for_msk_has_the_signature_of_botocore(tmp_path, settings):
    file = write_properties(tmp_path / "client.properties", settings | {"security.protocol": "SASL_PLAINTEXT"})
    keys = Credentials("AKIDEXAMPLE", "secret/key+", "session token/=")
    env = {"AWS_ACCESS_KEY_ID": keys.access_key, "AWS_SECRET_ACCESS_KEY": keys.secret_key}
    env |= {"AWS_SESSION_TOKEN": keys.token, "AWS_REGION": "eu-west-1", "AWS_ENDPOINT": "http://127.0.0.1:9"}

    with token_catcher() as (address, messages):
        result = klamm("topics", "-b", address, "--command-config", file, "--timeout=2", check=False, env=env)
    token = re.search(rb"auth=Bearer ([\w-]+)", messages[0])[1].decode()
    assert token not in result.stderr and keys.secret_key not in result.stderr

    url = urlsplit(base64.urlsafe_b64decode(token + "==").decode())
    query = dict(parse_qsl(url.query))
    assert (url.netloc, query["Action"]) == ("kafka.eu-west-1.amazonaws.com", "kafka-cluster:Connect")
    assert query.pop("User-Agent").startswith("klamm/")

    request = AWSRequest("GET", f"https://{url.netloc}/", params={"Action": query["Action"]})
    signer = SigV4QueryAuth(keys, "kafka-cluster", "eu-west-1", expires=900)
    request.context["timestamp"] = query["X-Amz-Date"]
    signer._modify_request_before_signing(request)
    signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
    assert query == dict(parse_qsl(urlsplit(request.url).query)) | {"X-Amz-Signature": signature}
