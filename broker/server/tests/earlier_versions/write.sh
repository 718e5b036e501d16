#!/usr/bin/env bash
# write.sh BROKER LIBS ARCHIVE: archives a log directory that Fill.java has filled. It made 7ba732f.tar.gz.
# BROKER is klamm-broker of the earlier version, and LIBS is the folder of Apache Kafka's jars.
set -euo pipefail
broker=$(realpath "$1") libs=$(realpath "$2") archive=$(realpath "$3") here=$(dirname "$(realpath "$0")")
port=${PORT:-29192} # the first of three free ports
work=$(mktemp -d) pid=
trap '[ -z "$pid" ] || kill -KILL "$pid"; rm -r "$work"' EXIT
cd "$work"

century_ms=3153600000000
cat >broker.properties <<END
node.id=3
log.dirs=data
listeners=PLAINTEXT://127.0.0.1:$port,SASL_PLAINTEXT://127.0.0.1:$((port + 1))
klamm.http.listener=127.0.0.1:$((port + 2))
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
delegation.token.secret.key=fixture
delegation.token.expiry.time.ms=$century_ms
delegation.token.max.lifetime.ms=$century_ms
offsets.topic.num.partitions=3
log.cleaner.backoff.ms=100
END
"$broker" format --config broker.properties
"$broker" --config broker.properties &
pid=$!
timeout 300 java -XX:TieredStopAtLevel=1 -cp "$libs/*" "$here/Fill.java" "127.0.0.1:$port" "127.0.0.1:$((port + 1))"
kill -KILL "$pid"
wait "$pid" || true
pid=
tar --create --gzip --sort=name --owner=0 --group=0 --numeric-owner --file "$archive" --directory data .
