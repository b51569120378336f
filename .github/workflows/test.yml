name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The tests install what they need. The version of Rust is `rust-version` in Cargo.toml.
      image: rust:1.95-bookworm
      # The tests load eBPF programs, make namespaces and boot systemd. `--init` reaps the servers that they kill.
      options: --privileged --cgroupns=host --init
      # The tests start containers of their own, whose overlay file systems cannot lie on another one.
      volumes:
        - /var/lib/containers
        - /var/lib/docker
        - /var/lib/netsplit
    # The same as in .ci/run, which says why.
    env:
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
      INSTA_UPDATE: "no"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # Set-up gets the programs of Kubernetes with it.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # `netsplit client` is tested as an ordinary user. The runner's Ubuntu forbids user namespaces to such users, also in a container.
      - name: Allow user namespaces
        run: echo 0 > /proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: rustup component add clippy rustfmt
      - name: Check that Cargo.lock matches the manifests
        run: cargo fetch --locked
      - run: cargo xtask test
      - run: cargo xtask test --heavy
