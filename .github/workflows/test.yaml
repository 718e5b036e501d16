name: Test

on:
  push: {branches: [main]}
  pull_request:
  workflow_call:

permissions: {contents: read}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        parts: [tidy, unit differential, simulation, clients, counterparts]
    # .ci/run expects Debian 12. Some tests create network namespaces.
    container: {image: "rust:1.95.0-bookworm", options: --privileged --init --shm-size=6g}
    steps:
    - uses: actions/checkout@v4
      with: {persist-credentials: false}
    - uses: actions/setup-go@v5
      with: {go-version: stable, cache: false}
    - uses: actions/setup-node@v4
      with: {node-version: 20}
    - uses: mamba-org/setup-micromamba@v2
      with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
    - run: apt-get update && apt-get install --yes --no-install-recommends default-jdk-headless maven iproute2 jq
    - run: git config --global --add safe.directory '*' && .ci/run ${{ matrix.parts }}

  # These need the Docker engine of the runner.
  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        command: [docker, e2e --on kind --release]
    steps:
    - uses: actions/checkout@v4
      with: {persist-credentials: false}
    - uses: actions/setup-go@v5
      with: {go-version: stable, cache: false}
    - uses: mamba-org/setup-micromamba@v2
      with: {init-shell: none}
    - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends busybox-static kcat
    - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask ${{ matrix.command }}
