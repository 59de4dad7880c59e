# Runs the README's first tests. `.ci/run` has the whole check.
name: First tests

on: [push, pull_request]

permissions:
  contents: read

jobs:
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    env:
      # The image's default Xcode is too old. This one has Swift 6.2.
      DEVELOPER_DIR: /Applications/Xcode_26.2.app/Contents/Developer
    steps:
      - uses: actions/checkout@v5
      - run: swift --version
      - run: Scripts/test --first

  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: swift:6.2-noble
      # Reaps the orphaned child processes of tests.
      options: --init
    steps:
      - uses: actions/checkout@v5
      - run: apt-get update && apt-get install -y --no-install-recommends python3
      - run: swift --version
      - run: Scripts/test --first
