// swift-tools-version: 6.2

import PackageDescription

let stellar: [Target.Dependency] = [.product(name: "StellarCore", package: "stellar")]
let settings: [SwiftSetting] = [.swiftLanguageMode(.v6), .treatAllWarnings(as: .error)]

// In your own package, depend on the repository's URL instead of a local path.
let package = Package(
    name: "Embedding",
    dependencies: [.package(name: "stellar", path: "../..")],
    targets: [
        .executableTarget(name: "Embedding", dependencies: stellar, swiftSettings: settings),
        .executableTarget(name: "AppInCode", dependencies: stellar, swiftSettings: settings),
    ]
)
