// swift-tools-version: 6.2

import PackageDescription

// A single libFuzzer binary with a fuzz target for each decoder. run.sh builds it with
// `swift build --package-path Fuzz -Xswiftc -sanitize=fuzzer`, which also instruments the libraries for coverage.
let package = Package(
    name: "stellar-fuzz",
    dependencies: [
        .package(name: "stellar", path: ".."),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    ],
    targets: [
        .target(name: "CFuzzer"),
        .executableTarget(
            name: "StellarFuzz",
            dependencies: [
                "CFuzzer",
                .product(name: "StellarInternals", package: "stellar"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
            ],
            swiftSettings: [
                .swiftLanguageMode(.v6),
                .unsafeFlags(["-parse-as-library"]),
            ]
        ),
    ]
)
