#!/usr/bin/env bash
# Builds a stand-in for the base image of the Dockerfiles, because the engine of e2e/kind/engine.sh has no registry.
# rust-image.sh ENGINE-FOLDER PROGRAMS XTASK JARS
#
# The image has this machine's shell, binutils, BusyBox and JDK. Its apt-get installs nothing. Its cargo compiles
# nothing: it runs the given xtask, and answers xtask's `cargo build` with the given programs.
set -euo pipefail
export DOCKER_HOST=unix://$1/docker.sock
programs=$2 xtask=$3 jars=$4
image=$(sed -n 's/^FROM \(.*\) AS source$/\1/p' Dockerfile.broker)
jdk=$(dirname "$(dirname "$(realpath "$(command -v jlink)")")")
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT

# A new image would invalidate the cache of all builds.
stamp=$(stat --dereference --format '%n %s %Y' "$0" "$xtask" "$programs"/klamm{,-broker,-operator} "$jars"/* |
  sha256sum | cut -c1-16)
[ "$(docker image inspect --format '{{index .Config.Labels "stamp"}}' "$image" 2>/dev/null)" != "$stamp" ] || exit 0

mkdir -p "$root"/{bin,tmp,opt/programs,root/.cache/klamm}
for tool in bash sh cp mv mkdir ldd getconf strip objcopy busybox; do cp "$(type -P $tool)" "$root/bin"; done
cp "$xtask" "$programs"/klamm{,-broker,-operator} "$root/opt/programs"
cp -r "$jars" "$root/root/.cache/klamm/maven"
tar --dereference --hard-dereference --ignore-failed-read --exclude=src.zip --exclude=docs -C "$jdk" -c . |
  tar -C "$root/opt" --one-top-level=jdk -x
libc=$(ldd "$root/bin/sh" | grep -o '/[^ ]*/libc.so.6')
{
  ldd "$root"/bin/* "$root"/opt/programs/* "$jdk"/bin/java "$jdk"/lib/{libzip.so,server/libjvm.so} 2>/dev/null || true
} | grep -oE '[[:space:]]/(usr/)?lib[^ ]*' | sort -u | xargs cp --dereference --parents --target-directory "$root"
cp -r --dereference --parents "${libc%/*}"/lib{dl.so.2,pthread.so.0,rt.so.1,resolv.so.2,stdc++.so.6} \
  /usr/lib/locale/C.utf8 "$root"

echo '#!/bin/sh' >"$root/bin/apt-get"
cat >"$root/bin/cargo" <<'SCRIPT'
#!/bin/sh -eu
if [ "$1" = xtask ]; then
  shift
  [ -f .cargo/config.toml ] && CARGO_MANIFEST_DIR=$PWD/xtask exec /opt/programs/xtask "$@"
fi
[ "$1 $2 $3" = "build --release --target" ]
mkdir -p "$CARGO_TARGET_DIR/$4/release"
cp /opt/programs/klamm* "$CARGO_TARGET_DIR/$4/release"
SCRIPT
chmod +x "$root"/bin/{apt-get,cargo}
chmod 755 "$root"
tar -C "$root" -c . |
  docker import --change 'ENV HOME=/root PATH=/bin:/opt/jdk/bin' --change "LABEL stamp=$stamp" - "$image" >/dev/null
