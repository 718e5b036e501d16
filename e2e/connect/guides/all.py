"""Each function that follows guides, with its pages."""

from guides import cluster, connectors


def guides(*names):
    return [f"docs/guides/{name}.md" for name in names]


GUIDES = {
    follow.__name__: (follow, pages)
    for follow, pages in [
        (cluster.readme, ["README.md"]),
        (cluster.readme_without_ipv6, ["README.md"]),
        (cluster.install, ["docs/start/install.md"]),
        (cluster.clients, ["docs/start/clients.md"]),
        (cluster.command_line, guides("command-line")),
        (cluster.console, guides("console")),
        (cluster.schemas, guides("schemas")),
        (cluster.http_produce, guides("http-produce")),
        (cluster.groups, guides("groups")),
        (cluster.share_groups, guides("share-groups")),
        (cluster.transactions, guides("transactions")),
        (cluster.security, guides("authentication", "security")),
        (cluster.backup, guides("backup")),
        (cluster.high_availability, guides("high-availability")),
        (cluster.standby, guides("standby")),
        (cluster.tiered_storage, guides("tiered-storage")),
        (cluster.doctor, guides("doctor")),
        (cluster.operations, guides(*cluster.OPERATIONS)),
        (connectors.native_worker, guides("native-worker")),
        (connectors.datagen, guides("datagen")),
        (connectors.databases, guides("database-to-topic", "topic-to-database")),
        (connectors.debezium, guides("debezium", "outbox")),
        (connectors.sink_bucket, guides("sink-bucket")),
        (connectors.sink_search, guides("sink-search")),
        (connectors.mirroring, guides("mirroring")),
        (connectors.tables, guides("tables")),
    ]
}
