// swift-tools-version: 6.2

import PackageDescription

func example(_ name: String, using libraries: String..., and others: [Target.Dependency] = []) -> Target {
    .executableTarget(
        name: name,
        dependencies: libraries.map { .product(name: $0, package: "stellar") } + others,
        swiftSettings: [.treatAllWarnings(as: .error)]
    )
}

let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let lifecycle = Target.Dependency.product(name: "ServiceLifecycle", package: "swift-service-lifecycle")

// In your own package, depend on the repository's URL instead of a local path.
let package = Package(
    name: "Embedding",
    dependencies: [
        .package(name: "stellar", path: "../..", traits: ["Libraries"]),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        example("DeployProject", using: "StellarClient", "StellarCompose", "StellarCore"),
        example("Autoscaler", using: "StellarClient", "StellarCore"),
        example("GitDeploy", using: "StellarClient", "StellarCompose", "StellarCore"),
        example("LoadCompose", using: "StellarCompose", "StellarCore"),
        example("PrintCompose", using: "StellarCompose"),
        example("Embedding", using: "StellarCore"),
        example("AppInCode", using: "StellarCore"),
        example("WatchMembers", using: "StellarGossip", and: [logging, lifecycle]),
        example("AttachNamespace", using: "StellarCore", "StellarNet"),
        example("RunContainer", using: "StellarCore", "StellarRuntime"),
    ]
)
