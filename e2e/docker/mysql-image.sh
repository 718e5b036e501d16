#!/usr/bin/env bash
# Builds a stand-in for MySQL's image in compose.yaml, with the server of that version from conda-forge. Its entry point
# honours the variables and the folder of scripts that compose.yaml uses.
# mysql-image.sh ENGINE-FOLDER
set -euo pipefail
export DOCKER_HOST=unix://$1/docker.sock
image=$(sed -n 's/^ *image: \(.*\/mysql:.*\)/\1/p' compose.yaml)
stamp=$(sha256sum <"$0" | cut -c1-16)
[ "$(docker image inspect --format '{{index .Config.Labels "stamp"}}' "$image" 2>/dev/null)" != "$stamp" ] || exit 0

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT

e2e/docker/debian-root.sh "$root"
micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$root/opt/mysql" \
  --relocate-prefix /opt/mysql mysql-{server,client}="${image##*:}"

cat >"$root/start" <<'SCRIPT'
#!/bin/sh -eu
server='mysqld --no-defaults --user=root --datadir=/var/lib/mysql --mysqlx=OFF --skip-name-resolve'
if [ ! -d /var/lib/mysql/mysql ]; then
  cat - /docker-entrypoint-initdb.d/*.sql >/tmp/first.sql <<TEXT
CREATE DATABASE $MYSQL_DATABASE;
CREATE USER $MYSQL_USER IDENTIFIED BY '$MYSQL_PASSWORD';
GRANT ALL ON $MYSQL_DATABASE.* TO $MYSQL_USER;
USE $MYSQL_DATABASE;
TEXT
  $server --initialize-insecure
  exec $server --init-file=/tmp/first.sql
fi
exec $server
SCRIPT
chmod +x "$root/start"

tar -C "$root" -c . | docker import --change 'ENV PATH=/opt/mysql/bin:/usr/bin' --change 'CMD ["/start"]' \
  --change "LABEL stamp=$stamp" - "$image" >/dev/null
