// swift-tools-version: 6.2

import PackageDescription

/// Treats warnings as errors. Set by the project's scripts, so that new compiler warnings cannot break dependents.
let isStrict = Context.environment["STELLAR_STRICT"] != nil

/// The commit that `--version` reports. The Makefile sets it from `scripts/build/commit.sh`.
let commit = Context.environment["STELLAR_COMMIT"] ?? ""

/// Works around a code generation bug in Swift 6.3. If a throwing function ends by copying memory, LLVM emits a tail call to
/// `memcpy` without clearing the error register, so the caller can catch an error that was never thrown.
/// `scripts/build/release.sh` passes the same flags for the dependencies, and `scripts/lint/check-tail-calls.sh` checks the result.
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

/// A release uses exactly the version that was tested. Packages that embed Stellar can use any compatible one.
func versions(from tested: Version) -> Range<Version> {
    commit.isEmpty ? .upToNextMajor(from: tested) : tested..<Version(tested.major, tested.minor, tested.patch + 1)
}

// Traits that would link the full Foundation (46 MB of ICU) are disabled.
let dependencies: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-argument-parser", versions(from: "1.8.2")),
    .package(url: "https://github.com/apple/swift-async-algorithms", versions(from: "1.1.4")),
    .package(url: "https://github.com/apple/swift-collections", versions(from: "1.6.0")),
    .package(url: "https://github.com/apple/swift-http-types", versions(from: "1.8.0"), traits: []),
    .package(url: "https://github.com/apple/swift-log", versions(from: "1.16.2")),
    .package(url: "https://github.com/apple/swift-nio", versions(from: "2.101.2")),
    .package(url: "https://github.com/apple/swift-protobuf", versions(from: "1.39.0"), traits: []),
    .package(url: "https://github.com/apple/swift-system", versions(from: "1.8.1")),
    .package(url: "https://github.com/hummingbird-project/hummingbird", versions(from: "2.28.1"), traits: []),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle", versions(from: "2.13.0")),
    .package(url: "https://github.com/swiftlang/swift-subprocess", versions(from: "1.0.2"), traits: []),
]

let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
// Depend only on DequeModule. All of swift-collections would add 0.5 MB to every binary.
let deque = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")
let lifecycle = Target.Dependency.product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let signals = Target.Dependency.product(name: "UnixSignals", package: "swift-service-lifecycle")
let subprocess = Target.Dependency.product(name: "Subprocess", package: "swift-subprocess")
let swiftSystem = Target.Dependency.product(name: "SystemPackage", package: "swift-system")
let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
let nioEmbedded = Target.Dependency.product(name: "NIOEmbedded", package: "swift-nio")
let asyncAlgorithms = Target.Dependency.product(name: "AsyncAlgorithms", package: "swift-async-algorithms")
let httpTypes = Target.Dependency.product(name: "HTTPTypes", package: "swift-http-types")
let hummingbird = Target.Dependency.product(name: "HummingbirdCore", package: "hummingbird")

let internals = "Sources/Internal"
let tools = "Tools"

/// Declares a system C library, found through pkg-config.
func system(_ name: String, _ pkgConfig: String, apt: String) -> Target {
    .systemLibrary(name: name, path: "Sources/C/\(name)", pkgConfig: pkgConfig, providers: [.apt([apt])])
}

func shim(
    _ name: String,
    _ dependencies: [Target.Dependency] = [],
    c: [CSetting] = [],
    linker: [LinkerSetting] = []
) -> Target {
    .target(
        name: name,
        dependencies: dependencies,
        path: "Sources/C/\(name)",
        cSettings: [.define("_GNU_SOURCE")] + c,
        linkerSettings: linker
    )
}

func library(_ name: String, in directory: String = "Sources", _ dependencies: [Target.Dependency]) -> Target {
    .target(name: name, dependencies: dependencies, path: "\(directory)/\(name)", swiftSettings: swiftSettings)
}

func executable(_ name: String, in directory: String = "Sources", _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(
        name: name,
        dependencies: dependencies,
        path: "\(directory)/\(name)",
        swiftSettings: swiftSettings
    )
}

func tests(_ name: String, _ dependencies: [Target.Dependency], exclude: [String] = []) -> Target {
    .testTarget(name: name, dependencies: dependencies, exclude: exclude, swiftSettings: swiftSettings)
}

// Docs/Internals/Architecture.md describes each target.

let publicLibraries = [
    library("StellarCore", []),
    library(
        "StellarClient",
        [
            "StellarAPI", "StellarCompose", "StellarCore", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf",
            "StellarVolumeSync", logging, protobuf,
        ]
    ),
    library("StellarCompose", ["CYAML", "StellarCore", "StellarPlatform", "StellarVolumeSync", swiftSystem]),
    library(
        "StellarGossip",
        [
            "COpenSSL", "CZlib", "StellarCore", "StellarLimits", "StellarSystem", deque, lifecycle, logging, nioCore,
            nioPosix, swiftSystem,
        ]
    ),
    library(
        "StellarRuntime",
        [
            "CCurl", "COpenSSL", "CSeccomp", "CStellarLinux", "StellarCore", "StellarPlatform", "StellarRPC",
            "StellarRPCProtobuf", "StellarSystem", "StellarVolumeSync", logging, nioCore, nioPosix, protobuf,
            swiftSystem,
        ]
    ),
    library(
        "StellarNet",
        [
            "CStellarLinux", "StellarCore", "StellarLimits", "StellarSystem", lifecycle, logging, nioCore, nioPosix,
            swiftSystem,
        ]
    ),
    library(
        "StellarRPC",
        ["CNghttp2", "COpenSSL", "StellarLimits", "StellarPlatform", deque, logging, nioCore, nioPosix, swiftSystem]
    ),
]

let executables = [
    executable(
        "stellar",
        [
            "CStellarCrash", "StellarAPI", "StellarDaemon", "StellarNet", "StellarNode",
            "StellarSystem", argumentParser, logging,
        ]
    ),
    executable("sctl", ["StellarCLI"]),
    executable("stellar-log", in: internals, ["StellarLogs"]),
    executable("stellar-simulator", in: tools, ["StellarSimulator", argumentParser]),
    executable("stellar-lab", in: tools, ["StellarTestKit", argumentParser]),
    executable("gossip-node", in: tools, ["StellarGossip", logging, nioCore, nioPosix]),
    executable("gossip-sim", in: tools, ["StellarGossip", "StellarTestKit", argumentParser, swiftSystem]),
]

let internalLibraries = [
    library(
        "StellarCLI",
        in: internals,
        [
            "CStellarPackaging", "StellarAPI", "StellarClient", "StellarCompose", "StellarCore", "StellarPlatform",
            "StellarRPC", "StellarRPCProtobuf", "StellarVolumeSync", argumentParser, logging, nioCore, nioPosix,
            protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarDaemon",
        in: internals,
        [
            "StellarAPI", "StellarAgent", "StellarBackup", "StellarCore", "StellarGateway", "StellarGossip",
            "StellarLogs", "StellarMonitoring", "StellarNet", "StellarNode", "StellarOrchestrator", "StellarPeers",
            "StellarPlatform", "StellarProxy", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime", "StellarState",
            "StellarStore", "StellarSystem", "StellarVolumeSync", lifecycle, logging, nioCore, nioPosix, protobuf,
            signals, swiftSystem,
        ]
    ),
    library(
        "StellarBackup",
        in: internals,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarGossip", "StellarNet", "StellarNode",
            "StellarOrchestrator", "StellarPeers", "StellarProxy", "StellarRPC", "StellarRuntime", "StellarState",
            "StellarStore", "StellarSystem", logging, nioCore, nioPosix, protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarGateway",
        in: internals,
        [
            "CStellarDashboard", "StellarAPI", "StellarCore", "StellarLimits", "StellarRPC", "StellarRPCProtobuf",
            asyncAlgorithms, httpTypes, hummingbird, logging, nioCore, nioPosix, protobuf,
        ]
    ),
    library(
        "StellarMonitoring",
        in: internals,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarNode", "StellarPeers", "StellarProxy",
            "StellarRuntime", "StellarState", "StellarStore", "StellarSystem", logging, protobuf,
        ]
    ),
    library(
        "StellarProxy",
        in: internals,
        [
            "StellarAPI", "StellarCore", "StellarGossip", "StellarNet", "StellarOrchestrator", "StellarPeers",
            "StellarRPC", "StellarRuntime", "StellarState", "StellarStore", "StellarSystem", logging, nioCore, nioPosix,
            protobuf,
        ]
    ),
    library(
        "StellarNode",
        in: internals,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarLogs", "StellarNet", "StellarOrchestrator",
            "StellarPeers", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime", "StellarState",
            "StellarStore", "StellarSystem", "StellarVolumeSync", logging, nioCore, nioPosix, protobuf,
        ]
    ),
    library(
        "StellarPeers",
        in: internals,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarGossip", "StellarNet", "StellarOrchestrator",
            "StellarRPC", "StellarRPCProtobuf", "StellarState", "StellarStore", "StellarSystem", logging, nioCore,
            nioPosix, protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarOrchestrator",
        in: internals,
        ["StellarCore", "StellarState", "StellarStore", "StellarSystem", logging]
    ),
    library("StellarAgent", in: internals, ["StellarCore", "StellarState", "StellarStore", "StellarSystem", logging]),
    library(
        "StellarState",
        in: internals,
        [
            "StellarAPI", "StellarCore", "StellarGossip", "StellarLogs", "StellarNet", "StellarStore", "StellarSystem",
            logging, protobuf,
        ]
    ),
    library("StellarStore", in: internals, ["CSQLite", "StellarSystem", logging, swiftSystem]),
    library(
        "StellarAPI",
        in: internals,
        [
            "CStellarVersion", "CZlib", "StellarCore", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf", logging,
            nioCore, nioPosix, protobuf, swiftSystem,
        ]
    ),
    library("StellarRPCProtobuf", in: internals, ["StellarRPC", nioCore, protobuf]),
    library("StellarSystem", in: internals, ["COpenSSL", "CStellarLinux", "StellarCore", subprocess, swiftSystem]),
    library("StellarPlatform", in: internals, ["CShellPipe", swiftSystem]),
    library("StellarVolumeSync", in: internals, ["COpenSSL", "StellarPlatform"]),
    library("StellarLimits", in: internals, [nioCore]),
    // A logger process runs for each container, so this target has no dependencies.
    library("StellarLogs", in: internals, []),
    library(
        "StellarSimulator",
        in: tools,
        [
            "SimulatedGossip", "StellarAPI", "StellarAgent", "StellarCore", "StellarDaemon", "StellarGossip",
            "StellarNet", "StellarOrchestrator", "StellarPeers", "StellarProxy", "StellarState", "StellarStore",
            "StellarSystem", logging,
        ]
    ),
    library("SimulatedGossip", in: tools, ["StellarGossip", "StellarStore", "StellarSystem"]),
]

let cTargets = [
    system("CNghttp2", "libnghttp2", apt: "libnghttp2-dev"),
    system("COpenSSL", "openssl", apt: "libssl-dev"),
    system("CSeccomp", "libseccomp", apt: "libseccomp-dev"),
    system("CSQLite", "sqlite3", apt: "libsqlite3-dev"),
    system("CYAML", "yaml-0.1", apt: "libyaml-dev"),
    system("CZlib", "zlib", apt: "zlib1g-dev"),
    .systemLibrary(name: "CShellPipe", path: "Sources/C/CShellPipe"),
    shim("CCurl"),
    shim("CStellarLinux"),
    shim(
        "CStellarCrash",
        ["CZlib"],
        linker: [.unsafeFlags(["-Xlinker", "--wrap=pthread_create"], .when(configuration: .release))]
    ),
    shim("CStellarDashboard"),
    shim("CStellarPackaging"),
    shim("CStellarVersion", c: [.define("STELLAR_COMMIT", to: "\"\(commit)\"")]),
]

// A test target depends on the executables that it runs, so that they are up to date.
let testTargets = [
    library(
        "StellarTestKit",
        in: tools,
        ["CStellarLinux", "SimulatedGossip", "StellarStore", "StellarSystem", logging, subprocess, swiftSystem]
    ),
    tests("StellarCoreTests", ["StellarCore", "StellarTestKit"]),
    tests("StellarComposeTests", ["StellarCompose", "StellarCore", "StellarTestKit"]),
    tests("StellarAPITests", ["StellarAPI", "StellarCore", "StellarRPC", nioCore, protobuf]),
    tests(
        "StellarRuntimeTests",
        [
            "CStellarLinux", "StellarCore", "StellarRPC", "StellarRuntime", "StellarSystem", "StellarTestKit",
            "StellarVolumeSync", logging, nioCore, protobuf,
        ]
    ),
    tests("StellarStoreTests", ["StellarStore", "StellarSystem", "StellarTestKit"]),
    tests(
        "StellarDaemonTests",
        [
            "StellarAPI", "StellarAgent", "StellarBackup", "StellarCore", "StellarDaemon", "StellarGateway",
            "StellarGossip", "StellarLogs", "StellarMonitoring", "StellarNet", "StellarNode", "StellarOrchestrator",
            "StellarPeers", "StellarProxy", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime", "StellarSimulator",
            "StellarState", "StellarStore", "StellarSystem", "StellarTestKit", "StellarVolumeSync", logging, nioCore,
            protobuf,
        ]
    ),
    tests(
        "StellarRPCTests",
        [
            "CNghttp2", "COpenSSL", "StellarAPI", "StellarLimits", "StellarRPC", "StellarTestKit", logging, nioCore,
            nioEmbedded, nioPosix, protobuf,
        ],
        exclude: ["Interop/client.py", "Interop/server.py"]
    ),
    tests(
        "StellarNetTests",
        [
            "CStellarLinux", "StellarAPI", "StellarCore", "StellarNet", "StellarRPC", "StellarRPCProtobuf",
            "StellarSystem", "StellarTestKit", "stellar", lifecycle, logging, nioCore, nioPosix, protobuf,
        ]
    ),
    tests(
        "StellarGossipTests",
        ["StellarCore", "StellarGossip", "StellarTestKit", "gossip-node", lifecycle, logging, nioCore, nioPosix]
    ),
    tests("GossipPeerTests", ["StellarGossip", "StellarSystem", "StellarTestKit", "gossip-node"], exclude: ["peer"]),
    tests(
        "SimulationTests",
        [
            "SimulatedGossip", "StellarAgent", "StellarCore", "StellarDaemon", "StellarGossip", "StellarOrchestrator",
            "StellarSimulator", "StellarState", "StellarStore", "StellarTestKit", "stellar-simulator", "gossip-sim",
        ]
    ),
    tests("StellarSystemTests", ["StellarLogs", "StellarSystem", "StellarTestKit", "stellar-log"]),
    tests(
        "SctlTests",
        [
            "StellarAPI", "StellarCLI", "StellarCompose", "StellarCore", "StellarPlatform", "StellarRPC",
            "StellarRPCProtobuf", "StellarTestKit", "sctl", argumentParser, protobuf,
        ]
    ),
    tests(
        "IntegrationTests",
        [
            "StellarAPI", "StellarClient", "StellarCompose", "StellarCore", "StellarRPC", "StellarRPCProtobuf",
            "StellarStore", "StellarTestKit", "stellar", "sctl", "stellar-lab", "stellar-log", nioCore, protobuf,
        ],
        exclude: ["Formats", "probes", "webapp"]
    ),
]

let package = Package(
    name: "stellar",
    // Applies to `sctl` and the client libraries, which need 15 for Synchronization. Everything else requires Linux.
    platforms: [.macOS(.v15)],
    products: publicLibraries.map { .library(name: $0.name, targets: [$0.name]) }
        + executables.map { .executable(name: $0.name, targets: [$0.name]) },
    dependencies: dependencies,
    targets: publicLibraries + executables + internalLibraries + cTargets + testTargets
)

// Fuzz/run.sh sets this variable.
if Context.environment["STELLAR_FUZZ"] != nil {
    package.products.append(.library(name: "StellarInternals", targets: internalLibraries.map(\.name)))
}
