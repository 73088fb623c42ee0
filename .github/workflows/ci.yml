name: CI
on:
  push:
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-latest
    # The scripts install their tools from Debian, and use network namespaces, loop mounts and io_uring.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        script: ${{ fromJSON(github.event_name == 'schedule' && '["run", "long"]' || '["run"]') }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v2 # The stage test-kubernetes installs its servers with it.
        if: matrix.script == 'long'
      - run: .ci/${{ matrix.script }}
        env: # The checkout belongs to the runner's user, and the container runs as root.
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"
