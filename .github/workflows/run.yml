# Runs one command on a new Debian. The other workflows call this one.
name: run

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      keep:
        description: A folder to keep as the artifact `kept`
        type: string

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The tests install what they need. The version of Rust is `rust-version` in Cargo.toml.
      image: rust:1.100-bookworm
      # The tests load eBPF programs, make namespaces and boot systemd. `--init` reaps the servers that they kill.
      options: --privileged --cgroupns=host --init
      # The tests start containers of their own, whose overlay file systems cannot lie on another one.
      volumes:
        - /var/lib/containers
        - /var/lib/docker
        - /var/lib/netsplit
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # Set-up gets actionlint and Kubernetes with it.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # `netsplit client` is tested as an ordinary user. The runner's Ubuntu forbids user namespaces to such users, also in a container.
      - name: Allow user namespaces
        run: echo 0 > /proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: rustup component add clippy rustfmt
      - name: Check that Cargo.lock matches the manifests
        run: cargo fetch --locked
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ${{ inputs.command }}
      - if: inputs.keep != ''
        uses: actions/upload-artifact@v6
        with:
          name: kept
          path: ${{ inputs.keep }}
          if-no-files-found: error
