name: Free disk space
description: Deletes toolchains of a hosted Linux runner, which guarantees only 14 GB of free space
runs:
  using: composite
  steps:
  - if: runner.environment == 'github-hosted'
    shell: bash
    run: |
      sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift
      df -h .
