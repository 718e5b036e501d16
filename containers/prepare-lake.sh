#!/bin/sh
# Prepares the host's folder for the tables and the backup of compose.yaml. It runs as root, before the brokers.
set -eu
cd /lake

# On Linux, Docker creates the folder for root.
[ "$(stat -c %u .)" = 65532 ] || chown 65532 . || chmod a+rwx .

# After `docker compose down --volumes` a new cluster starts. What the folder has is then another cluster's, and may be
# the only copy. The folder has the name of the project, as the volume has, so no other project uses it.
[ -z "$(ls -A /data)" ] || exit 0

earlier=earlier/$(date -u +%Y-%m-%dT%H-%M-%SZ)
for part in cluster tables; do
  if [ -e "$part" ]; then
    mkdir -p "$earlier"
    mv "$part" "$earlier/"
    echo "the cluster is new, so the folder $part of the last one has moved to /lake/$earlier"
  fi
done
