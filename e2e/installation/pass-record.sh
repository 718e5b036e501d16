#!/usr/bin/env bash
# Passes a record from klamm-worker through klamm-broker to klamm: pass-record.sh PROGRAMS [EMULATOR]
#
# The broker listens on the host's name, which only systemd's myhostname resolves, and the users come from a module too.
# Static glibc crashes in such modules (cli/src/name_service.rs). The script starts each program itself, because an
# emulated program cannot start another one.
set -euo pipefail

if [ "$1" != --isolated ]; then
  script=$(realpath "$0")
  programs=$(realpath "$1")
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cd "$work"

  # An installation would change this machine's nsswitch.conf.
  ${KLAMM_DOWNLOAD_NAMESPACE:+nsenter "--net=$KLAMM_DOWNLOAD_NAMESPACE"} \
    apt-get download -qq libnss-myhostname libnss-systemd
  for package in ./*.deb; do dpkg-deb --extract "$package" modules; done
  libraries=$(find "$work/modules" -name 'libnss_*' -printf '%h\n' | paste -sd:)

  # Without HOME, klamm looks its user up. All processes end with their namespace.
  isolation=(--net --mount --uts --pid --mount-proc --kill-child)
  [ "$EUID" = 0 ] || isolation+=(--map-root-user)
  env -i "PATH=$PATH" "LD_LIBRARY_PATH=$libraries" unshare "${isolation[@]}" "$script" --isolated "$programs" "${@:2}"
  exit
fi

programs=$2
emulator=("${@:3}")
host=kafka.example.test
run() { timeout 300 "${emulator[@]}" "$programs/$1" "${@:2}"; }

hostname $host
ip link set lo up
printf 'hosts: files myhostname\npasswd: systemd files\n' >nsswitch.conf
mount --bind nsswitch.conf /etc/nsswitch.conf

cat >broker.properties <<TEXT
node.id=0
process.roles=broker,controller
listeners=PLAINTEXT://$host:9092,CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:9093
log.dirs=data
TEXT
cat >worker.properties <<TEXT
bootstrap.servers=$host:9092
listeners=http://127.0.0.1:8083
key.converter=StringConverter
value.converter=StringConverter
offset.storage.file.filename=offsets
TEXT
printf '%s\n' name=lines connector.class=FileStreamSource file=lines.txt topic=lines >source.properties
echo 'first record' >lines.txt

run klamm-broker format --config broker.properties
run klamm-broker --config broker.properties >broker.log 2>&1 &
broker=$!
trap 'tail ./*.log' EXIT
until run klamm topics --bootstrap $host:9092 >klamm.log 2>&1; do
  [ $? = 1 ] # no crash
  kill -0 $broker
  sleep 0.2
done

run klamm topics create lines --bootstrap $host:9092
run klamm-worker worker.properties source.properties >worker.log 2>&1 &
record=$(run klamm consume lines --bootstrap $host:9092 --from-beginning --max 1)
[ "$record" = 'first record' ]

trap - EXIT
echo "a record has passed through the programs in $programs"
