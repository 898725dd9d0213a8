# The Swift Package Index builds and hosts the documentation of these libraries. Some of them need Linux.
version: 1
builder:
  configs:
    - platform: linux
      documentation_targets: [StellarCore, StellarCompose, StellarClient, StellarRuntime, StellarNet, StellarGossip]
