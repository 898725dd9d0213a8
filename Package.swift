// swift-tools-version: 6.2

import PackageDescription

/// Treats warnings as errors. Set by the project's scripts, so that new compiler warnings cannot break dependents.
let isStrict = Context.environment["STELLAR_STRICT"] != nil

/// The commit that `--version` reports. The Makefile sets it from `scripts/commit.sh`.
let commit = Context.environment["STELLAR_COMMIT"] ?? ""

/// Works around a code generation bug in Swift 6.3. If a throwing function ends by copying memory, LLVM emits a tail call to
/// `memcpy` without clearing the error register, so the caller can catch an error that was never thrown.
/// `scripts/release.sh` passes the same flags for the dependencies, and `scripts/check-tail-calls.sh` checks the result.
let noTailCalls = ["-Xclang", "-default-function-attr", "-Xclang", "disable-tail-calls=true"].flatMap { ["-Xcc", $0] }

// Settings shared by all Swift targets.
let swiftSettings: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .unsafeFlags(noTailCalls, .when(configuration: .release)),
    ] + (isStrict ? [.treatAllWarnings(as: .error)] : [])

// Traits that would link the full Foundation (46 MB of ICU) are disabled.
let dependencies: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    .package(url: "https://github.com/apple/swift-async-algorithms", from: "1.1.4"),
    .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
    .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0", traits: []),
    .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
    .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
    .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    .package(url: "https://github.com/swiftlang/swift-subprocess", from: "1.0.2", traits: []),
]

let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
// Depend only on DequeModule. All of swift-collections would add 0.5 MB to every binary.
let deque = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")
let lifecycle = Target.Dependency.product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let signals = Target.Dependency.product(name: "UnixSignals", package: "swift-service-lifecycle")
let subprocess = Target.Dependency.product(name: "Subprocess", package: "swift-subprocess")
let nio: [Target.Dependency] = [
    .product(name: "NIOCore", package: "swift-nio"),
    .product(name: "NIOPosix", package: "swift-nio"),
]

/// Declares a system C library, found through pkg-config.
func system(_ name: String, _ pkgConfig: String, apt: String) -> Target {
    .systemLibrary(name: name, pkgConfig: pkgConfig, providers: [.apt([apt])])
}

func library(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: swiftSettings)
}

func executable(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(name: name, dependencies: dependencies, swiftSettings: swiftSettings)
}

func tests(_ name: String, _ dependencies: [Target.Dependency], exclude: [String] = []) -> Target {
    .testTarget(name: name, dependencies: dependencies, exclude: exclude, swiftSettings: swiftSettings)
}

let package = Package(
    name: "stellar",
    // Applies to `sctl` and the libraries, and is untested. The daemon requires Linux.
    platforms: [.macOS(.v26)],
    products: [
        .executable(name: "stellar", targets: ["stellar"]),
        .executable(name: "sctl", targets: ["sctl"]),
        .executable(name: "stellar-log", targets: ["stellar-log"]),
        .executable(name: "stellar-simulator", targets: ["stellar-simulator"]),
        .executable(name: "gossip-node", targets: ["gossip-node"]),
        .library(name: "StellarCore", targets: ["StellarCore"]),
        .library(name: "StellarClient", targets: ["StellarAPI"]),
        .library(name: "StellarRPC", targets: ["StellarRPC"]),
        // Exported only for the fuzz package. These libraries have no public API.
        .library(name: "StellarDaemon", targets: ["StellarDaemon"]),
        .library(name: "StellarGateway", targets: ["StellarGateway"]),
        .library(name: "StellarState", targets: ["StellarState"]),
        .library(name: "StellarGossip", targets: ["StellarGossip"]),
        .library(name: "StellarNet", targets: ["StellarNet"]),
        .library(name: "StellarOrchestrator", targets: ["StellarOrchestrator"]),
        .library(name: "StellarRuntime", targets: ["StellarRuntime"]),
        .library(name: "StellarSimulator", targets: ["StellarSimulator"]),
        .library(name: "StellarStore", targets: ["StellarStore"]),
        .library(name: "StellarLogs", targets: ["StellarLogs"]),
        .library(name: "StellarYAML", targets: ["StellarYAML"]),
        .library(name: "StellarCompose", targets: ["StellarCompose"]),
        .library(name: "StellarCLI", targets: ["StellarCLI"]),
    ],
    dependencies: dependencies,
    targets: [
        // Executables.
        executable(
            "stellar",
            [
                "CStellarCrash", "StellarAPI", "StellarCore", "StellarDaemon", "StellarNet", "StellarRPC",
                "StellarRPCProtobuf", argumentParser, logging, protobuf,
            ] + nio
        ),
        executable("sctl", ["StellarCLI"]),
        executable("stellar-simulator", ["StellarSimulator", argumentParser]),
        executable("stellar-log", ["StellarLogs"]),
        // A gossip simulator and a standalone gossip node, for tests and benchmarks.
        executable("gossip-sim", ["StellarGossip", "StellarStore", "StellarTestKit", argumentParser]),
        executable("gossip-node", ["StellarGossip", logging] + nio),
        // Starts the test hosts and leaves them running for manual testing.
        executable("stellar-lab", ["StellarTestKit", argumentParser]),

        library(
            "StellarCLI",
            [
                "CStellarPackaging", "StellarAPI", "StellarCompose", "StellarCore", "StellarPlatform", "StellarRPC",
                "StellarRPCProtobuf", "StellarYAML", argumentParser, logging, protobuf,
            ] + nio
        ),

        library(
            "StellarSimulator",
            [
                "StellarAgent", "StellarAPI", "StellarCore", "StellarDaemon", "StellarGossip", "StellarNet",
                "StellarOrchestrator", "StellarSimulation", "StellarState", "StellarStorage", "StellarStore",
                "StellarSystem", logging,
            ]
        ),
        // The daemon connects the three engines below, which never import each other.
        library(
            "StellarDaemon",
            [
                "StellarAPI", "StellarCore", "StellarGossip", "StellarLogs", "StellarNet", "StellarRPC",
                "StellarRPCProtobuf", "StellarRuntime", "StellarStorage", "StellarStore",
                "StellarAgent", "StellarGateway", "StellarOrchestrator", "StellarState", "StellarSystem", lifecycle,
                logging, protobuf, signals,
            ] + nio
        ),
        // The HTTP API and the dashboard, on top of the gRPC handlers.
        library(
            "StellarGateway",
            [
                "CStellarDashboard", "StellarAPI", "StellarCore", "StellarLimits", "StellarRPC", "StellarRPCProtobuf",
                logging, protobuf,
                .product(name: "AsyncAlgorithms", package: "swift-async-algorithms"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
            ] + nio
        ),
        // Places replicas on nodes and drives rollouts.
        library(
            "StellarOrchestrator",
            ["StellarCore", "StellarState", "StellarStorage", "StellarStore", "StellarSystem", logging]
        ),
        // Runs this node's replicas.
        library(
            "StellarAgent",
            ["StellarCore", "StellarState", "StellarStorage", "StellarStore", "StellarSystem", logging]
        ),
        // The cluster's models and replicated records.
        library(
            "StellarState",
            [
                "StellarAPI", "StellarCore", "StellarGossip", "StellarLogs", "StellarNet", "StellarStorage",
                "StellarStore", "StellarSystem", logging, protobuf,
            ]
        ),
        library(
            "StellarRuntime",
            [
                "CCurl", "COpenSSL", "CSeccomp", "CStellarLinux", "StellarCore", "StellarRPC", "StellarRPCProtobuf",
                "StellarSystem", logging, protobuf,
            ] + nio
        ),
        library("StellarNet", ["CStellarLinux", "StellarCore", "StellarSystem", logging] + nio),
        library("StellarGossip", ["COpenSSL", "StellarLimits", "StellarSystem", deque, logging] + nio),
        // The replicated store. Its transport is injected.
        library("StellarStore", ["StellarStorage", "StellarSystem", logging]),
        // Gossip and stores on simulated networks, disks and clocks.
        library("StellarSimulation", ["StellarGossip", "StellarStore", "StellarSystem"]),

        // Supporting libraries.
        library(
            "StellarAPI",
            [
                "CStellarVersion", "CZlib", "StellarCore", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf",
                logging,
                protobuf,
            ] + nio
        ),
        library("StellarRPCProtobuf", ["StellarRPC", protobuf] + nio),
        library("StellarRPC", ["CNghttp2", "COpenSSL", "StellarLimits", "StellarPlatform", deque, logging] + nio),
        library("StellarStorage", ["CSQLite", "StellarSystem"]),
        // Container log capture. A logger process runs for each container, so this target has no dependencies.
        library("StellarLogs"),
        library("StellarSystem", ["COpenSSL", "CStellarLinux", subprocess]),
        // Translates compose files into app files. Only the client uses it.
        library("StellarCompose", ["StellarCore", "StellarYAML"]),
        library("StellarYAML", ["CYAML", "StellarCore"]),
        library("StellarCore"),
        library("StellarPlatform"),
        library("StellarLimits", nio),

        // C targets: system libraries, and shims for system calls that Swift cannot make.
        system("CNghttp2", "libnghttp2", apt: "libnghttp2-dev"),
        system("COpenSSL", "openssl", apt: "libssl-dev"),
        system("CSeccomp", "libseccomp", apt: "libseccomp-dev"),
        system("CSQLite", "sqlite3", apt: "libsqlite3-dev"),
        system("CYAML", "yaml-0.1", apt: "libyaml-dev"),
        system("CZlib", "zlib", apt: "zlib1g-dev"),
        .target(name: "CCurl", cSettings: [.define("_GNU_SOURCE")]),
        .target(name: "CStellarLinux", cSettings: [.define("_GNU_SOURCE")]),
        .target(
            name: "CStellarCrash",
            dependencies: ["CZlib"],
            cSettings: [.define("_GNU_SOURCE")],
            linkerSettings: [.unsafeFlags(["-Xlinker", "--wrap=pthread_create"], .when(configuration: .release))]
        ),
        .target(name: "CStellarDashboard"),
        .target(name: "CStellarPackaging"),
        .target(name: "CStellarVersion", cSettings: [.define("STELLAR_COMMIT", to: "\"\(commit)\"")]),

        // Fixtures: real containerd, registry, images and network namespaces for the tests.
        library(
            "StellarTestKit",
            [
                "CStellarLinux", "StellarCore", "StellarGossip", "StellarSimulation", "StellarStorage", "StellarStore",
                "StellarSystem",
                logging, subprocess,
            ]
        ),

        tests("StellarCoreTests", ["StellarCore", "StellarTestKit"]),
        tests(
            "StellarRPCTests",
            [
                "StellarAPI", "StellarRPC", "StellarRPCProtobuf", "StellarTestKit", "CNghttp2", "COpenSSL", logging,
                protobuf,
            ]
                + [.product(name: "NIOEmbedded", package: "swift-nio")] + nio,
            exclude: ["Interop/client.py", "Interop/server.py"]
        ),
        tests("StellarComposeTests", ["StellarCompose", "StellarCore", "StellarTestKit", "StellarYAML"]),
        tests("StellarAPITests", ["StellarAPI", protobuf]),
        tests(
            "StellarRuntimeTests",
            ["StellarRuntime", "StellarTestKit", "StellarRPC", "StellarSystem", "CStellarLinux", logging, protobuf]
                + nio
        ),
        tests(
            "StellarNetTests",
            [
                "StellarNet", "StellarTestKit", "StellarCore", "CStellarLinux", "StellarAPI", "StellarRPC",
                "StellarRPCProtobuf", "stellar", logging, protobuf, subprocess,
            ] + nio
        ),
        tests("StellarGossipTests", ["StellarGossip", "StellarTestKit", "gossip-node", logging] + nio),
        tests(
            "GossipPeerTests",
            ["StellarGossip", "StellarSystem", "StellarTestKit", "gossip-node"],
            exclude: ["peer"]
        ),
        tests("StellarStorageTests", ["StellarStorage"]),
        tests("StellarStoreTests", ["StellarStorage", "StellarStore", "StellarSystem", "StellarTestKit"]),
        tests(
            "SimulationTests",
            [
                "StellarAPI", "StellarCore", "StellarDaemon", "StellarGossip", "StellarRPC", "StellarSimulation",
                "StellarAgent", "StellarOrchestrator", "StellarState", "StellarStorage",
                "StellarStore", "StellarSystem", "StellarTestKit", "StellarSimulator", "stellar-simulator",
                "gossip-sim", logging,
            ]
        ),
        tests("StellarSystemTests", ["StellarLogs", "StellarSystem", "StellarTestKit", "stellar-log"]),
        tests(
            "StellarDaemonTests",
            [
                "StellarDaemon", "StellarTestKit", "StellarStorage", "StellarStore", "StellarAPI", "StellarCore",
                "StellarGossip", "StellarLogs", "StellarNet", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime",
                "StellarAgent", "StellarGateway", "StellarOrchestrator", "StellarSimulator", "StellarState",
                "StellarSystem", logging,
                protobuf,
            ]
        ),
        tests(
            "SctlTests",
            [
                "sctl", "StellarAPI", "StellarCLI", "StellarCompose", "StellarCore", "StellarRPC", "StellarRPCProtobuf",
                "StellarTestKit", "StellarYAML", argumentParser, protobuf,
            ]
        ),
        // Depends on the executables too, so that the tests always run up-to-date binaries.
        tests(
            "IntegrationTests",
            [
                "StellarAPI", "StellarCore", "StellarRPC", "StellarRPCProtobuf", "StellarStorage", "StellarStore",
                "StellarTestKit", "stellar", "sctl", "stellar-lab", "stellar-log", protobuf,
                subprocess,
            ] + nio,
            exclude: ["probes", "webapp"]
        ),
    ]
)
