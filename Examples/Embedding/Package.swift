// swift-tools-version: 6.2

import PackageDescription

func example(_ name: String, using libraries: String...) -> Target {
    .executableTarget(
        name: name,
        dependencies: libraries.map { .product(name: $0, package: "stellar") },
        swiftSettings: [.treatAllWarnings(as: .error)]
    )
}

// In your own package, depend on the repository's URL instead of a local path.
let package = Package(
    name: "Embedding",
    dependencies: [.package(name: "stellar", path: "../..")],
    targets: [
        example("DeployProject", using: "StellarClient", "StellarCompose", "StellarCore"),
        example("LoadCompose", using: "StellarCompose", "StellarCore"),
        example("Embedding", using: "StellarCore"),
        example("AppInCode", using: "StellarCore"),
    ]
)
