name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: checks, command: npm run check && npm start -- --once }
          - { name: default tests, command: npm test }
          - { name: slow and rotating tests, command: CUT_CONNECTIONS=1000 npm test -- more }
    uses: ./.github/workflows/debian.yml
    with:
      command: ${{ matrix.command }}

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        part: [check, unit, e2e, setups, sim, chaos, machine, kernel, vm, soak]
    uses: ./.github/workflows/debian.yml
    with:
      command: npm run test:release -- ${{ matrix.part }}
      timeout-minutes: 180

  packages:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm run package
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: dist/packages
          if-no-files-found: error
