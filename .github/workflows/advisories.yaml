# Compares Cargo.lock with RustSec's advisories. A new advisory must not fail an unrelated pull request.
name: Advisories

on:
  pull_request: {paths: [Cargo.lock, deny.toml]}
  workflow_call:
  schedule:
  - cron: "43 5 * * *"

permissions: {contents: read}

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
    - uses: actions/checkout@v4
      with: {persist-credentials: false}
    - uses: mamba-org/setup-micromamba@v2
      with: {environment-name: deny, create-args: cargo-deny=0.19.0, init-shell: none}
    - run: rustup toolchain install && micromamba run --name deny cargo-deny --locked check advisories
