"""The example of `docs/guides/webhook-example.md` in `klamm up`. `e2e/operator` runs it on Kubernetes."""

import asyncio
import decimal
import json
import os
import re
import signal
import urllib.request
from pathlib import Path

from harness import eventually, klamm, ports
from webhook_receiver import OK, Receiver

ROOT = Path(__file__).parents[2]
GUIDE = (ROOT / "docs/guides/webhook-example.md").read_text()


def test_orders_reach_the_table_and_the_webhook_through_faults(tmp_path, postgres):
    async def decide(_):
        if len(receiver.calls) % 40 == 20:
            return 429, {"Retry-After": "1"}, b""
        await asyncio.sleep(0.3)
        return OK

    def post(numbers):
        records = [{"key": n, "value": {"id": n, "customer": "ann", "total": n + 0.25}} for n in numbers]
        body, headers = json.dumps({"records": records}), {"Content-Type": "application/vnd.kafka.json.v2+json"}
        request = urllib.request.Request(f"http://localhost:{registry}/topics/purchases", body.encode(), headers)
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()

    def wait_for_rows(count):
        expected = [(n, "ann", n + decimal.Decimal("0.25")) for n in range(count)]
        eventually("all are in the table", lambda: postgres.query("select * from purchases order by id") == expected)

    receiver, (port, registry) = Receiver(decide), ports(2)
    postgres.query(re.search(r"```sql\n(.*)\n", GUIDE)[1])
    secret = re.search(r"```yaml\n(.*?)```", GUIDE, re.S)[1]
    values = {"database": postgres.url, "user": postgres.user, "password": postgres.password, "webhook": receiver.url}
    for key, value in values.items():
        secret = re.sub(f"(?m)^  {key}: .*", f"  {key}: {value}", secret)
    (tmp_path / "destinations.yaml").write_text(secret)

    up = ["up", "--detach", "-f", ROOT / "manifests/examples/webhook.yaml", "-f", "destinations.yaml"]
    up += f"--port {port} --registry-port {registry} --connect-port 0 --no-console".split()
    try:
        klamm(*up, cwd=tmp_path)
        post(range(150))
        wait_for_rows(150)

        with receiver:
            post(range(150, 300))
            eventually("the webhook is halfway", lambda: len(receiver.accepted) >= 60)
            launcher = (tmp_path / ".klamm/orders/connect.pid").read_text().split()[0]
            [worker] = "".join(file.read_text() for file in Path(f"/proc/{launcher}").glob("task/*/children")).split()
            os.kill(int(worker), signal.SIGKILL)
            eventually("the status shows it", lambda: "exited" in klamm("status", cwd=tmp_path).stdout)
            post(range(300, 350))
            klamm(*up, cwd=tmp_path)

            wait_for_rows(350)
            calls = receiver.accepted
            eventually("large ones arrive", lambda: {call.json()["id"] for call in calls} == set(range(100, 350)))
            assert len({call.headers["idempotency-key"] for call in calls}) == 250
        assert postgres.password not in klamm("logs", "-n", "100000", cwd=tmp_path).stdout
    finally:
        klamm("down", "--delete-data", cwd=tmp_path)
