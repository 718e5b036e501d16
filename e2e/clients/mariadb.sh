#!/bin/sh
# mariadb.sh FOLDER ADDRESS PORT: runs a new MariaDB with a binary log, the table shop.orders and a user for Debezium.
# `mariadb -u root -S FOLDER/socket shop` reaches it.
set -eu
PATH=$PATH:/usr/sbin
command -v mariadbd >/dev/null || { echo "MariaDB is missing: run apt-get install mariadb-server-core mariadb-client-core" >&2; exit 1; }
mkdir -p "$1"
cat >"$1/init.sql" <<SQL
CREATE DATABASE shop;
CREATE TABLE shop.orders (id INT PRIMARY KEY AUTO_INCREMENT, item TEXT) CHARACTER SET utf8mb4;
GRANT SELECT, RELOAD, SHOW DATABASES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO debezium IDENTIFIED BY 'open-sesame';
SQL
mariadb-install-db --no-defaults --datadir="$1/data" --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve >/dev/null
exec mariadbd --no-defaults --user="$(id -un)" --datadir="$1/data" --socket="$1/socket" --bind-address="$2" --port="$3" --skip-name-resolve \
  --log-bin=binlog --binlog-format=ROW --server-id=1 --init-file="$1/init.sql" --log-error="$1/log"
