#!/usr/bin/env bash
# Starts or stops a Docker engine in its own network namespace, for machines without an engine.
# engine.sh start FOLDER | stop FOLDER. The address is unix://FOLDER/docker.sock, reachable with `nsenter --net=/run/netns/klamm-kind`.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd); action=$1; mkdir -p "$2"; cd "$2"; D=$PWD
space=klamm-kind

stop() {
  [ ! -f dockerd.pid ] || kill "$(cat dockerd.pid)" 2>/dev/null || true
  for _ in $(seq 50); do [ -f dockerd.pid ] && kill -0 "$(cat dockerd.pid)" 2>/dev/null || break; sleep 0.2; done
  ip netns del $space 2>/dev/null || true
}
[ "$action" = start ] || { stop; exit; }

wanted="docker.io debootstrap jq busybox-static iproute2 iptables" # the local Kubernetes has installed the others
missing=$(for package in $wanted; do dpkg -s "$package" >/dev/null 2>&1 || echo "$package"; done)
if [ -n "$missing" ]; then
  apt-get update -qq
  # RUNLEVEL=1 keeps Debian from starting the daemon, which must run in the new network namespace only.
  RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive apt-get install -y -qq -o DPkg::Lock::Timeout=300 \
    --no-remove --no-install-recommends $missing >/dev/null
fi

# runc-less requests only the capabilities that this machine has. It is the default runtime, because kind cannot select one.
[ -x runc-less ] || (cd "$here/runc-less" && CGO_ENABLED=0 go build -trimpath -o "$D/runc-less" .)
docker -H "unix://$D/docker.sock" info >/dev/null 2>&1 && exit
rm -f dockerd.pid # left by a killed engine
ip netns add $space 2>/dev/null || true
ip -n $space link set lo up
nsenter --net=/run/netns/$space setsid dockerd --data-root "$D/data" --exec-root "$D/exec" --pidfile "$D/dockerd.pid" \
  --host "unix://$D/docker.sock" --add-runtime "runc-less=$D/runc-less" --default-runtime runc-less --storage-driver overlay2 \
  >dockerd.log 2>&1 </dev/null &
for _ in $(seq 600); do docker -H "unix://$D/docker.sock" info >/dev/null 2>&1 && exit; sleep 0.2; done
tail -5 dockerd.log; exit 1
