# The long gate: fresh seeds, models, planted bugs, ThreadSanitizer and the
# upgrade from the previous release. No forge has run this workflow yet.
name: Full tests
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      # Some tests mount file systems, make namespaces and use io_uring.
      options: --init --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      # The previous release is built from the history, which needs git.
      - run: apt-get update && apt-get install -y git ca-certificates bzip2
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # It installs GCC, Node.js, Helm, Kubernetes and actionlint.
      - uses: mamba-org/setup-micromamba@v2
      - run: deps/toolchain /usr/local gcc node
      - run: utils/test --full
        env:
          KULA_TEST_AS_ROOT: "1"
      # A fresh seed that fails is named only in these logs.
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: |
            build/*.log
            build/test.results
            build/*/tests/logs/*.log
