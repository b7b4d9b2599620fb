name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: debian:12
      # Some tests mount file systems, make namespaces and use io_uring.
      options: --init --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - run: apt-get update && apt-get install -y ca-certificates bzip2
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      # The image gcc:16 is Debian 13, and the tests need Debian 12's Redis 7.0.
      - run: deps/toolchain /usr/local gcc node
      - run: .ci/run
