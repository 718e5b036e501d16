"""The commands of the manual that `test_guides.py` does not run, each with the reason."""

import re

KUBERNETES = "needs Kubernetes: e2e/operator has those tests"
DOCKER = "needs a Docker engine: e2e/docker has those tests"
COMPILES = "compiles Klamm, or installs the packages for that"
BY_HAND = "needs brokers that were configured by hand, with certificates and logins of their own"
KAFKA = "needs a running cluster of Apache Kafka: e2e/exchange and e2e/clients have those tests"

PAGES = {
    "docs/guides/autoscaling.md": KUBERNETES,
    "docs/guides/bucket-protection.md": "needs a versioned bucket with objects of the printed time",
    "docs/guides/configure.md": "e2e/suites/src/clients/up/documented_broker.rs runs it",
    "docs/guides/connect.md": KUBERNETES,
    "docs/guides/containers.md": DOCKER,
    "docs/guides/dead-letters.md": "has example times and a token: cli/tests/command_line/redrive.rs runs its steps",
    "docs/guides/gitops.md": KUBERNETES,
    "docs/guides/network-policies.md": KUBERNETES,
    "docs/guides/operate.md": KUBERNETES,
    "docs/guides/pods.md": KUBERNETES,
    "docs/guides/pools.md": KUBERNETES,
    "docs/guides/recovery.md": KUBERNETES,
    "docs/guides/resync.md": "needs a copy that differs: test_cdc_resync.py runs its commands",
    "docs/guides/scaling.md": KUBERNETES,
    "docs/guides/single-sign-on.md": "needs an identity provider: test_single_sign_on.py follows it with Keycloak",
    "docs/guides/sink-bigquery.md": "needs Google's service: test_bigquery_sink.py runs it with an emulator's address",
    "docs/guides/sink-http.md": "needs a receiver: test_http_sink.py follows it",
    "docs/guides/switchover.md": KUBERNETES,
    "docs/guides/systemd.md": "needs machines with systemd: e2e/upgrade/test_systemd_guide.py follows its steps",
    "docs/guides/tenants.md": KUBERNETES,
    "docs/guides/testing.md": "needs a project to test, and compiles Klamm: e2e/testing runs its examples and pip",
    "docs/guides/undelete.md": "has example ids and times: e2e/bucket/test_undelete_clients.py follows its steps",
    "docs/guides/users.md": KUBERNETES,
    "docs/guides/webhook-example.md": "needs a receiver: test_webhook_example.py and e2e/operator follow it",
    "docs/start/migrate-by-mirror.md": KAFKA,
    "docs/start/migrate-hosted.md": "needs a running cluster of Apache Kafka: e2e/standby runs its commands",
    "docs/start/migrate.md": KAFKA,
    "docs/start/strimzi.md": KUBERNETES,
}

# Patterns of single commands, on any other page.
COMMANDS = {
    r"\bkubectl |^helm |^containers/deploy.sh |^klamm plan ": KUBERNETES,
    r"^docker ": DOCKER,
    r"^cargo |^apt-get ": COMPILES,
    r"broker\.example:9094|^ADMIN_PASSWORD=|^klamm-broker format ": BY_HAND,
    r"^curl http://127\.0\.0\.1:9644/": "needs a broker that was configured by hand, as in configure.md",
    r"^SSL_CERT_FILE=/etc/company/": "needs a server with the certificate of a company: test_http.py has the variable",
    r"^export AWS_ACCESS_KEY_ID=…": "has placeholders: the test sets the keys and the address of SeaweedFS",
}


def reason(page, command):
    """Returns None for a command that must run."""
    return PAGES.get(page) or next((why for pattern, why in COMMANDS.items() if re.search(pattern, command)), None)
