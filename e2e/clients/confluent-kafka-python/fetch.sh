#!/bin/bash
# fetch.sh FOLDER: puts the tests of confluent-kafka-python into FOLDER/tests. PyPI's packages lack them, so they come
# from Debian's source package. apt keeps its lists in FOLDER, so this needs no root and changes nothing else.
set -euo pipefail
mkdir -p "$1/apt/lists/partial"
cd "$1/apt"
keys=/usr/share/keyrings/debian-archive-keyring.gpg
mirror=$(apt-get indextargets --format "\$(REPO_URI)" 'Label: Debian' | sed -n 1p)
echo "deb-src [signed-by=$keys] ${mirror:?apt knows no mirror of Debian} trixie main" >sources.list
options=(-qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists")
options+=(-o "Dir::Cache=$PWD" -o "APT::Sandbox::User=$(id -un)")
apt-get "${options[@]}" update
apt-get "${options[@]}" source --download-only python-confluent-kafka
tar xf python-confluent-kafka_1.7.0.orig.tar.xz -C .. --strip-components=1 python-confluent-kafka-1.7.0/tests
cd ..
rm -r apt
