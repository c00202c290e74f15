# The README's two commands, and the rest of CI. actionlint checks this file, but it has not run at GitHub.
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # Some tests make network namespaces and mount disks. An init process reaps the daemons that end.
      options: --privileged --init
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends git ca-certificates
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The linters and the upgrade test need older commits.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install GCC, CMake and Node.js
        run: |
          tools/toolchain /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - name: Store and query the sample
        run: ./dev run && ./dev down
        env:
          STRATA_WERROR: 'ON' # as in .ci/run, which then reuses this build
      - name: Run ./dev test, the slow tests, the sanitizers and the linters
        run: .ci/run
