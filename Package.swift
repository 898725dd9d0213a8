// swift-tools-version: 6.2

import PackageDescription

/// Set by `scripts/build/release.sh`, whose one optimized build serves both the shipped binaries and the tests.
let isRelease = Context.environment["STELLAR_RELEASE"] != nil

/// Works around a code generation bug in Swift 6.3. If a throwing function ends by copying memory, LLVM emits a tail call to
/// `memcpy` without clearing the error register, so the caller can catch an error that was never thrown.
/// The bug is swiftlang/swift#90477. LLVM fixed it in August 2026, so the flags can go once the oldest supported Swift has that fix.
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
    ] + (isRelease ? [.unsafeFlags(["-enable-testing"])] : [])

/// Optimizing test code takes longer than it saves. Only a frontend flag overrides the level on the command line.
let testSettings = swiftSettings + (isRelease ? [.unsafeFlags(["-Xfrontend", "-Onone"])] : [])

/// Links the Swift libraries statically. `--static-swift-stdlib` would apply to the tests too, and there is no static Swift Testing.
let staticRuntime = LinkerSetting.unsafeFlags([
    "-static-stdlib", "-l_FoundationCShims", "-l_FoundationCollections", "-lswiftSynchronization",
    "-lswift_RegexParser",
])

/// The shipped programs that use the Swift runtime. `stellar-log` has none.
let shippedPrograms = ["stellar", "sctl", "stellar-simulator"]

/// A release uses exactly the version that was tested. Packages that embed Stellar can use any compatible one.
func versions(from tested: Version) -> Range<Version> {
    isRelease ? tested..<Version(tested.major, tested.minor, tested.patch + 1) : .upToNextMajor(from: tested)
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

// SwiftPM downloads a package only if one of its uses is enabled, so each use names the trait that needs it.
let traits: Set<Trait> = [
    .trait(name: "Compose", description: "MergedProject of StellarCompose, without OpenSSL and NIO."),
    .trait(
        name: "Libraries",
        description: "Every library. StellarCore alone needs no trait, and no other package.",
        enabledTraits: ["Compose"]
    ),
    .trait(name: "Programs", description: "The stellar and sctl programs.", enabledTraits: ["Libraries"]),
    .default(enabledTraits: ["Programs"]),
]

func product(_ name: String, of package: String, for trait: String = "Libraries") -> Target.Dependency {
    .product(name: name, package: package, condition: .when(traits: [trait]))
}

// Depend only on DequeModule. All of swift-collections would add 0.5 MB to every binary.
let deque = product("DequeModule", of: "swift-collections")
let lifecycle = product("ServiceLifecycle", of: "swift-service-lifecycle")
let logging = product("Logging", of: "swift-log")
let nioCore = product("NIOCore", of: "swift-nio")
let nioEmbedded = product("NIOEmbedded", of: "swift-nio")
let nioPosix = product("NIOPosix", of: "swift-nio")
let protobuf = product("SwiftProtobuf", of: "swift-protobuf")
let signals = product("UnixSignals", of: "swift-service-lifecycle")
let subprocess = product("Subprocess", of: "swift-subprocess")
let swiftSystem = product("SystemPackage", of: "swift-system", for: "Compose")
let argumentParser = product("ArgumentParser", of: "swift-argument-parser", for: "Programs")
let asyncAlgorithms = product("AsyncAlgorithms", of: "swift-async-algorithms", for: "Programs")
let httpTypes = product("HTTPTypes", of: "swift-http-types", for: "Programs")
let hummingbird = product("HummingbirdCore", of: "hummingbird", for: "Programs")

/// Without the condition, SwiftPM would tell a user of StellarCore to install the system's libraries.
func target(_ name: String, for trait: String = "Libraries") -> Target.Dependency {
    .byName(name: name, condition: .when(traits: [trait]))
}

let nghttp2 = target("CStellarNghttp2")
let openSSL = target("CStellarOpenSSL")
let seccomp = target("CStellarSeccomp")
let sqlite = target("CStellarSQLite")
let yaml = target("CStellarYAML", for: "Compose")
let zlib = target("CStellarZlib")

// The folders of the modules without a stable API. Docs/Internals/Architecture.md shows which of them may import which.
let shared = "Sources/Internal/Shared"
let sctl = "Sources/Internal/Sctl"
let daemon = "Sources/Internal/Daemon"
let features = "\(daemon)/Features"
let node = "\(daemon)/Node"
let control = "\(daemon)/Control"
let base = "\(daemon)/Base"
let tools = "Tools"

/// Declares a system C library, found through pkg-config.
func system(_ name: String, _ pkgConfig: String, apt: String) -> Target {
    .systemLibrary(name: name, path: "Sources/C/\(name)", pkgConfig: pkgConfig, providers: [.apt([apt])])
}

func shim(_ name: String, _ dependencies: [Target.Dependency] = [], linker: [LinkerSetting] = []) -> Target {
    .target(
        name: name,
        dependencies: dependencies,
        path: "Sources/C/\(name)",
        cSettings: [.define("_GNU_SOURCE")],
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
        swiftSettings: swiftSettings,
        linkerSettings: isRelease && shippedPrograms.contains(name) ? [staticRuntime] : []
    )
}

func tests(_ name: String, _ dependencies: [Target.Dependency], exclude: [String] = []) -> Target {
    .testTarget(name: name, dependencies: dependencies, exclude: exclude, swiftSettings: testSettings)
}

// Docs/Internals/Architecture.md describes each target.

let publicLibraries = [
    library("StellarCore", []),
    library(
        "StellarClient",
        [
            zlib, "StellarAPI", "StellarCompose", "StellarCore", "StellarPlatform", "StellarRPC",
            "StellarRPCProtobuf", "StellarTransfer", logging, nioCore, nioPosix, protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarCompose",
        ["StellarCore", "StellarPlatform", target("StellarTransfer"), "StellarYAML", swiftSystem]
    ),
    library(
        "StellarGossip",
        [
            openSSL, zlib, "StellarCore", "StellarInvariants", "StellarLimits", "StellarSystem",
            deque, lifecycle,
            logging, nioCore, nioPosix, swiftSystem,
        ]
    ),
    library(
        "StellarRuntime",
        [
            seccomp, "CStellarLinux", "StellarCore", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf",
            "StellarSystem", "StellarTransfer", "StellarYAML", logging, nioCore, nioPosix, protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarNet",
        [
            "CStellarLinux", "StellarCore", "StellarLimits", "StellarSystem", lifecycle, logging, nioCore, nioPosix,
            swiftSystem,
        ]
    ),
]

let executables = [
    executable(
        "stellar",
        [
            "CStellarCrash", "StellarAPI", "StellarDaemon", "StellarNet", "StellarHost",
            "StellarSystem", argumentParser, logging,
        ]
    ),
    executable("sctl", ["StellarCLI"]),
    .executableTarget(
        name: "stellar-log",
        dependencies: ["CStellarLibc"],
        path: "\(base)/stellar-log",
        swiftSettings: swiftSettings + [.enableExperimentalFeature("Embedded")]
    ),
    executable("stellar-simulator", in: tools, ["StellarSimulator", argumentParser]),
    executable("stellar-lab", in: tools, ["StellarSystem", "StellarTestKit", argumentParser]),
    executable("gossip-node", in: tools, ["StellarGossip", logging, nioCore, nioPosix]),
    executable("gossip-sim", in: tools, ["SimulatedGossip", "StellarGossip", argumentParser, swiftSystem]),
]

let internalLibraries = [
    library(
        "StellarCLI",
        in: sctl,
        [
            "CStellarPackaging", "StellarAPI", "StellarClient", "StellarCompose", "StellarCore", "StellarPlatform",
            "StellarRPC", "StellarRPCProtobuf", "StellarTransfer", argumentParser, logging, nioCore, nioPosix,
            protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarDaemon",
        in: daemon,
        [
            "StellarAPI", "StellarAgent", "StellarBackup", "StellarCore", "StellarGateway", "StellarGossip",
            "StellarLogs", "StellarMonitoring", "StellarNet", "StellarHost", "StellarOrchestrator", "StellarPeers",
            "StellarPlanning", "StellarPlatform", "StellarProxy", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime",
            "StellarState", "StellarStore", "StellarSystem", "StellarTransfer", "StellarVolumes", lifecycle, logging,
            nioCore, nioPosix, protobuf, signals, swiftSystem,
        ]
    ),
    library(
        "StellarBackup",
        in: features,
        [
            "CStellarLinux", "StellarAPI", "StellarAgent", "StellarCore", "StellarGossip", "StellarNet", "StellarHost",
            "StellarOrchestrator", "StellarPeers", "StellarPlanning", "StellarProxy", "StellarRPC", "StellarRuntime",
            "StellarState", "StellarStore", "StellarSystem", "StellarVolumes", logging, nioCore, nioPosix, protobuf,
            swiftSystem,
        ]
    ),
    library(
        "StellarGateway",
        in: features,
        [
            "CStellarDashboard", "StellarAPI", "StellarCore", "StellarLimits", "StellarRPC", "StellarRPCProtobuf",
            asyncAlgorithms, httpTypes, hummingbird, logging, nioCore, nioPosix, protobuf,
        ]
    ),
    library(
        "StellarMonitoring",
        in: features,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarHost", "StellarPeers", "StellarPlanning",
            "StellarProxy", "StellarRuntime", "StellarState", "StellarStore", "StellarSystem", logging, protobuf,
        ]
    ),
    library(
        "StellarProxy",
        in: features,
        [
            "StellarAPI", "StellarCore", "StellarGossip", "StellarNet", "StellarOrchestrator", "StellarPeers",
            "StellarPlanning", "StellarPlatform", "StellarRPC", "StellarState", "StellarStore", "StellarSystem",
            logging, nioCore, nioPosix, protobuf,
        ]
    ),
    library(
        "StellarHost",
        in: node,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarLogs", "StellarNet", "StellarOrchestrator",
            "StellarPeers", "StellarPlanning", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime",
            "StellarState", "StellarStore", "StellarSystem", "StellarTransfer", "StellarVolumes", logging, nioCore,
            nioPosix, protobuf,
        ]
    ),
    library(
        "StellarVolumes",
        in: node,
        [
            "CStellarLinux", "StellarAgent", "StellarCore", "StellarPlanning", "StellarPlatform", "StellarRuntime",
            "StellarState", "StellarSystem", "StellarTransfer", logging, nioCore, swiftSystem,
        ]
    ),
    library(
        "StellarPeers",
        in: node,
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarGossip", "StellarNet", "StellarOrchestrator",
            "StellarPlanning", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf", "StellarState", "StellarStore",
            "StellarSystem", logging, nioCore, nioPosix, protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarOrchestrator",
        in: control,
        ["StellarCore", "StellarPlanning", "StellarState", "StellarStore", "StellarSystem", logging]
    ),
    library(
        "StellarAgent",
        in: control,
        [
            "StellarCore", "StellarInvariants", "StellarPlanning", "StellarState", "StellarStore", "StellarSystem",
            logging,
        ]
    ),
    library(
        "StellarState",
        in: control,
        [
            "StellarAPI", "StellarCore", "StellarGossip", "StellarInvariants", "StellarLogs", "StellarNet",
            "StellarPlanning", "StellarStore", "StellarSystem", logging, protobuf,
        ]
    ),
    library("StellarPlanning", in: control, ["StellarCore", "StellarStore"]),
    library(
        "StellarStore",
        in: base,
        [sqlite, "StellarInvariants", "StellarSystem", logging, swiftSystem]
    ),
    library(
        "StellarAPI",
        in: shared,
        [
            "CStellarVersion", zlib, "StellarCore", "StellarPlatform", "StellarRPC", "StellarRPCProtobuf",
            logging,
            nioCore, nioPosix, protobuf, swiftSystem,
        ]
    ),
    library(
        "StellarRPC",
        in: shared,
        [
            nghttp2, openSSL, "StellarCore", "StellarInvariants", "StellarLimits", "StellarPlatform", deque, logging,
            nioCore, nioPosix, swiftSystem,
        ]
    ),
    library("StellarRPCProtobuf", in: shared, ["StellarRPC", nioCore, protobuf]),
    library(
        "StellarSystem",
        in: base,
        [
            "CStellarCurl", openSSL, "CStellarLinux", "StellarCore", "StellarInvariants", logging, nioPosix,
            subprocess, swiftSystem,
        ]
    ),
    library(
        "StellarPlatform",
        in: shared,
        [openSSL, "CStellarShellPipe", "StellarInvariants", swiftSystem]
    ),
    library("StellarTransfer", in: shared, [openSSL, "StellarCore", "StellarPlatform"]),
    library("StellarYAML", in: shared, [yaml, "StellarCore"]),
    library("StellarLimits", in: shared, ["StellarInvariants", nioCore]),
    library("StellarInvariants", in: shared, []),
    library("StellarLogs", in: base, []),
    library(
        "StellarSimulator",
        in: tools,
        [
            "SeededRandom", "SimulatedGossip", "StellarAPI", "StellarAgent", "StellarBackup", "StellarCore",
            "StellarDaemon", "StellarGossip", "StellarNet", "StellarOrchestrator", "StellarPeers", "StellarPlanning",
            "StellarProxy", "StellarState", "StellarStore", "StellarSystem", logging, nioCore, protobuf,
        ]
    ),
    library("SeededRandom", in: tools, []),
    library(
        "SimulatedGossip",
        in: tools,
        ["SeededRandom", "StellarGossip", "StellarInvariants", "StellarStore", "StellarSystem"]
    ),
]

let cTargets = [
    system("CStellarNghttp2", "libnghttp2", apt: "libnghttp2-dev"),
    system("CStellarOpenSSL", "openssl", apt: "libssl-dev"),
    system("CStellarSeccomp", "libseccomp", apt: "libseccomp-dev"),
    system("CStellarSQLite", "sqlite3", apt: "libsqlite3-dev"),
    system("CStellarYAML", "yaml-0.1", apt: "libyaml-dev"),
    system("CStellarZlib", "zlib", apt: "zlib1g-dev"),
    .systemLibrary(name: "CStellarLibc", path: "Sources/C/CStellarLibc"),
    .systemLibrary(name: "CStellarShellPipe", path: "Sources/C/CStellarShellPipe"),
    shim("CStellarCurl"),
    shim("CStellarLinux"),
    shim(
        "CStellarCrash",
        [zlib],
        linker: [.unsafeFlags(["-Xlinker", "--wrap=pthread_create"], .when(configuration: .release))]
    ),
    shim("CStellarDashboard"),
    shim("CStellarPackaging"),
    shim("CStellarVersion"),
]

/// What the tests of the daemon's modules share. `DaemonFakes` needs all of it, so a shorter list would not build less.
let wholeDaemon: [Target.Dependency] = [
    "DaemonFakes", "SeededRandom", "StellarAPI", "StellarAgent", "StellarCore", "StellarDaemon", "StellarGateway",
    "StellarGossip", "StellarHost", "StellarLogs", "StellarMonitoring", "StellarNet", "StellarOrchestrator",
    "StellarPeers", "StellarPlanning", "StellarPlatform", "StellarProxy", "StellarRPC", "StellarRPCProtobuf",
    "StellarRuntime", "StellarSimulator", "StellarState", "StellarStore", "StellarSystem", "StellarTestKit",
    "StellarTransfer", "StellarVolumes", "StoreFakes", logging, nioCore, protobuf,
]

let testTargets = [
    .target(
        name: "StellarTestKit",
        dependencies: ["CStellarLinux", "SeededRandom", "StellarSystem", subprocess, swiftSystem],
        path: "\(tools)/StellarTestKit",
        swiftSettings: testSettings
    ),
    // Shared fakes are test targets too, because only those may use `@testable import` in every build.
    tests(
        "DaemonFakes",
        [
            "StellarAPI", "StellarAgent", "StellarCore", "StellarDaemon", "StellarGossip", "StellarOrchestrator",
            "StellarPeers", "StellarPlanning", "StellarRPC", "StellarRPCProtobuf", "StellarRuntime", "StellarSimulator",
            "StellarState", "StellarStore", "StellarSystem", "StellarTestKit", "StoreFakes", logging, protobuf,
        ]
    ),
    tests("ClientFakes", ["StellarAPI", "StellarRPC", "StellarRPCProtobuf", "StellarTestKit", protobuf]),
    tests("StoreFakes", ["StellarStore", "StellarTestKit", logging]),
    tests("GossipPeerTests", ["SeededRandom", "StellarGossip", "StellarSystem", "StellarTestKit"], exclude: ["peer"]),
    tests(
        "IntegrationTests",
        [
            "SeededRandom", "StellarAPI", "StellarClient", "StellarCompose", "StellarCore", "StellarRPC",
            "StellarRPCProtobuf", "StellarStore", "StellarTestKit", logging, nioCore, protobuf,
        ],
        exclude: ["Formats", "probes", "webapp"]
    ),
    tests(
        "SimulationTests",
        [
            "SeededRandom", "SimulatedGossip", "StellarAPI", "StellarAgent", "StellarBackup", "StellarCore",
            "StellarDaemon", "StellarGossip", "StellarMonitoring", "StellarOrchestrator", "StellarPlanning",
            "StellarProxy", "StellarSimulator", "StellarState", "StellarStore", "StellarTestKit", protobuf,
        ]
    ),
    tests(
        "StellarAPITests",
        ["SeededRandom", "StellarAPI", "StellarCore", "StellarRPC", "StellarTestKit", nioCore, protobuf]
    ),
    tests("StellarAgentTests", wholeDaemon),
    tests(
        "StellarBackupTests",
        [
            "StellarAPI", "StellarBackup", "StellarCore", "StellarPlanning", "StellarRuntime", "StellarState",
            "StellarStore", "StellarTestKit", nioCore, protobuf,
        ]
    ),
    tests(
        "StellarCLITests",
        [
            "ClientFakes", "StellarAPI", "StellarCLI", "StellarClient", "StellarCompose", "StellarCore",
            "StellarPlatform", "StellarRPC", "StellarRPCProtobuf", "StellarTestKit", "StellarYAML", argumentParser,
            protobuf,
        ]
    ),
    tests(
        "StellarClientTests",
        [
            "ClientFakes", "StellarAPI", "StellarClient", "StellarCompose", "StellarCore", "StellarPlatform",
            "StellarRPC", "StellarRPCProtobuf", "StellarTestKit", nioCore, protobuf,
        ]
    ),
    tests("StellarComposeTests", ["SeededRandom", "StellarCompose", "StellarCore", "StellarTestKit", "StellarYAML"]),
    tests("StellarCoreTests", ["SeededRandom", "StellarCore", "StellarTestKit"]),
    tests("StellarDaemonTests", wholeDaemon),
    tests("StellarGatewayTests", wholeDaemon),
    tests(
        "StellarGossipTests",
        ["SeededRandom", "StellarCore", "StellarGossip", "StellarTestKit", lifecycle, logging, nioCore, nioPosix]
    ),
    tests("StellarInvariantsTests", ["StellarInvariants"]),
    tests("StellarLimitsTests", ["StellarLimits"]),
    tests("StellarLogsTests", ["SeededRandom", "StellarLogs", "StellarTestKit"]),
    tests("StellarMonitoringTests", wholeDaemon),
    tests(
        "StellarNetTests",
        [
            "CStellarLinux", "SeededRandom", "StellarAPI", "StellarCore", "StellarNet", "StellarRPC",
            "StellarRPCProtobuf", "StellarSystem", "StellarTestKit", lifecycle, logging, nioCore, nioPosix, protobuf,
        ]
    ),
    tests("StellarHostTests", wholeDaemon),
    tests("StellarOrchestratorTests", wholeDaemon),
    tests("StellarPeersTests", wholeDaemon),
    tests(
        "StellarPlanningTests",
        ["SeededRandom", "StellarCore", "StellarPlanning", "StellarStore", "StellarTestKit"]
    ),
    tests(
        "StellarProxyTests",
        [
            "SeededRandom", "StellarCore", "StellarGossip", "StellarNet", "StellarPlanning", "StellarProxy",
            "StellarRPC", "StellarState", "StellarStore", "StellarSystem", "StellarTestKit", "StoreFakes", logging,
        ]
    ),
    tests(
        "StellarRPCTests",
        [
            nghttp2, openSSL, "SeededRandom", "StellarAPI", "StellarLimits", "StellarRPC",
            "StellarTestKit",
            logging, nioCore, nioEmbedded, nioPosix, protobuf,
        ],
        exclude: ["Interop/client.py", "Interop/server.py"]
    ),
    tests(
        "StellarRuntimeTests",
        [
            "CStellarLinux", "SeededRandom", "StellarCore", "StellarRPC", "StellarRuntime", "StellarSystem",
            "StellarTestKit", "StellarTransfer", logging, nioCore, protobuf,
        ]
    ),
    tests(
        "StellarStateTests",
        [
            "StellarAPI", "StellarCore", "StellarNet", "StellarPlanning", "StellarRPC", "StellarState",
            "StellarStore", "StellarSystem", "StellarTestKit", "StoreFakes", logging,
        ]
    ),
    tests(
        "StellarStoreTests",
        ["SeededRandom", "SimulatedGossip", "StellarStore", "StellarSystem", "StellarTestKit", "StoreFakes"]
    ),
    tests("StellarSystemTests", ["StellarCore", "StellarSystem", "StellarTestKit", logging]),
    tests("StellarTestKitTests", ["StellarTestKit"]),
    tests(
        "StellarVolumesTests",
        [
            "CStellarLinux", "StellarAgent", "StellarCore", "StellarPlanning", "StellarRuntime", "StellarState",
            "StellarSystem", "StellarTestKit", "StellarTransfer", "StellarVolumes", logging, nioCore,
        ]
    ),
]

/// The programs that each test target runs. As dependencies, they would be linked into the test binary with their linker flags.
let programsOfTests = [
    "GossipPeerTests": ["gossip-node", "WatchMembers"],
    "IntegrationTests": [
        "sctl", "stellar", "stellar-lab", "stellar-log", "Autoscaler", "DeployProject", "GitDeploy", "LoadCompose",
    ],
    "SimulationTests": ["gossip-sim", "stellar-simulator"],
    "StellarCLITests": ["sctl"],
    "StellarGossipTests": ["gossip-node"],
    "StellarLogsTests": ["stellar-log"],
    "StellarNetTests": ["stellar", "AttachNamespace"],
    "StellarRuntimeTests": ["RunContainer"],
]

/// A program that uses the libraries from outside, without `package` access.
func outsider(_ name: String, in directory: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(
        name: name,
        dependencies: dependencies,
        path: "\(directory)/Sources/\(name)",
        packageAccess: false
    )
}

let examples = "Examples/Embedding"

/// Targets that exist only if `STELLAR_TARGETS` lists them. Building the examples here saves compiling the libraries again.
let optionalTargets = [
    outsider("AttachNamespace", in: examples, ["StellarCore", "StellarNet"]),
    outsider("Autoscaler", in: examples, ["StellarClient", "StellarCore"]),
    outsider("GitDeploy", in: examples, ["StellarClient", "StellarCompose", "StellarCore"]),
    outsider("DeployProject", in: examples, ["StellarClient", "StellarCompose", "StellarCore"]),
    outsider("LoadCompose", in: examples, ["StellarCompose", "StellarCore"]),
    outsider("PrintCompose", in: examples, ["StellarCompose"]),
    outsider("RunContainer", in: examples, ["StellarCore", "StellarRuntime"]),
    outsider("WatchMembers", in: examples, ["StellarGossip", lifecycle, logging]),
    outsider("time-client", in: "Benchmarks", ["StellarClient"]),
    outsider(
        "StellarFuzz",
        in: "Fuzz",
        ["CFuzzer", "StellarCLI", "StellarDaemon", "StellarPlanning", logging, nioCore]
    ),
    .target(name: "CFuzzer", path: "Fuzz/Sources/CFuzzer"),
]

let package = Package(
    name: "stellar",
    // Applies to `sctl` and the client libraries, which need 15 for Synchronization. Everything else requires Linux.
    platforms: [.macOS(.v15)],
    products: publicLibraries.map { .library(name: $0.name, targets: [$0.name]) }
        + ["stellar", "sctl", "stellar-log"].map { .executable(name: $0, targets: [$0]) },
    traits: traits,
    dependencies: dependencies,
    targets: publicLibraries + executables + internalLibraries + cTargets + testTargets
)

// `swift build` builds either one product or all of them. To build several at once, the scripts list them in STELLAR_TARGETS,
// which leaves only those targets and their dependencies in the package.
if let selection = Context.environment["STELLAR_TARGETS"], !selection.isEmpty {
    package.targets += optionalTargets
    var pending = selection.split(separator: " ").map(String.init)
    var needed = Set<String>()
    while let name = pending.popLast() {
        guard needed.insert(name).inserted, let target = package.targets.first(where: { $0.name == name }) else {
            continue
        }
        pending += programsOfTests[name] ?? []
        for case .byNameItem(let dependency, _) in target.dependencies { pending.append(dependency) }
    }
    package.targets.removeAll { !needed.contains($0.name) }
    package.products.removeAll { !needed.contains($0.name) }
}
