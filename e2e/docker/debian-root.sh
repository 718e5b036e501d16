#!/usr/bin/env bash
# Copies Debian packages of this machine, with all that they need, into the root folder of an image.
# debian-root.sh ROOT PACKAGE...
set -euo pipefail
root=$1
shift
packages=(base-files bash coreutils dash libc-bin "$@")

mapfile -t missing < <(for package in "${packages[@]}"; do dpkg -s "$package" &>/dev/null || echo "$package"; done)
if [ ${#missing[@]} -gt 0 ]; then
  apt-get update -qq
  apt-get install -y -qq -o DPkg::Lock::Timeout=300 --no-remove --no-install-recommends "${missing[@]}" >/dev/null
fi

for folder in bin lib lib64 sbin; do
  mkdir -p "$root/usr/$folder"
  ln -s "usr/$folder" "$root/$folder"
done

# apt-cache also names alternatives that are not installed, and dpkg files that the machine leaves out.
apt-cache depends --recurse --installed --important "${packages[@]}" | grep '^[a-z]' |
  { xargs dpkg-query --listfiles 2>/dev/null || true; } | grep '^/.*/' | sort -u |
  tar --create --no-recursion --hard-dereference --ignore-failed-read --files-from - 2>/dev/null |
  tar --extract --keep-directory-symlink --directory "$root"

mkdir -p "$root/var/lib/dpkg/info"
cp /var/lib/dpkg/status "$root/var/lib/dpkg"
cp /var/lib/dpkg/info/{format,*.list} "$root/var/lib/dpkg/info"

echo root:x:0:0::/root:/bin/sh >"$root/etc/passwd"
install -d -m 1777 "$root/tmp"
chmod 755 "$root"
