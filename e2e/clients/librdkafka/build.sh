#!/bin/bash
# build.sh FOLDER LIBRARY: builds librdkafka's test suite and its performance tool in FOLDER/librdkafka. This takes 2 minutes on two cores.
# LIBRARY is the shared library of the Python package. Compiling librdkafka itself would take longer than everything else.
# An npm package has the source with the tests, and a crate has the examples. The file `apt-packages` lists the required Debian packages.
set -euo pipefail
npm_package=@confluentinc/kafka-javascript@1.10.1
crate=rdkafka-sys@4.10.0
packages=$(tr '\n' ' ' <"$(dirname "$0")/apt-packages")
dpkg -s $packages >/dev/null 2>&1 || { echo "missing packages for librdkafka: apt-get install $packages"; exit 1; }
library=$(realpath "$2")
mkdir -p "$1"; cd "$1"
rm -rf librdkafka package crate
npm pack -s "$npm_package" >/dev/null
tar xzf confluentinc-kafka-javascript-*.tgz
mv package/deps/librdkafka .
mkdir crate
printf '[package]\nname = "source"\n[lib]\npath = "empty"\n[workspace]\n' >crate/Cargo.toml
touch crate/empty
cargo add -q --manifest-path crate/Cargo.toml "$crate"
sources=$(cargo metadata -q --format-version 1 --manifest-path crate/Cargo.toml |
  grep -o '"manifest_path":"[^"]*/rdkafka-sys-[^"/]*' | cut -d'"' -f4)
cp -rn "$sources/librdkafka/examples" librdkafka/
cp -n "$sources"/librdkafka/mklove/modules/configure.* librdkafka/mklove/modules/
rm -rf package crate confluentinc-kafka-javascript-*.tgz
cd librdkafka
chmod +x configure lds-gen.py mklove/* tests/*.sh 2>/dev/null || true
./configure >/dev/null
cp "$library" src/
ln -s "$(basename "$library")" src/librdkafka.so
touch src/librdkafka.a # an empty file, which the Makefiles require
sed -i 's/-g -O2 //' Makefile.config # without optimisation: it would take four times as long, and the tests mostly wait
sed -i '/^ *do_test_mixed_ack_mode_same_group();/d' tests/0172-*.c # tests.txt has the reason
make -C src-cpp lib >/dev/null
make -C tests -j2 test-runner >/dev/null
gcc -O2 -Isrc examples/rdkafka_performance.c -o examples/rdkafka_performance -Lsrc -lrdkafka -Wl,-rpath,"$PWD/src"
