/// The wording that sctl and the daemon share when they report the reasons against a deploy.
package enum DeployProblems {
    /// Says how to provide external volumes, which are named as `APP.NAME`.
    package static func advice(forVolumes volumes: [String]) -> String {
        "Apps cannot share a volume. To copy from Docker: \(Remedy("deploy", "--from-docker")). To start empty: "
            + volumes.map { "\(Remedy("volumes", "create", $0))" }.joined(separator: "; ")
    }

    /// Says how to provide the images of services with `pull_policy: never`.
    package static func advice(forImages images: [String], of app: String) -> String {
        "To use a registry, remove pull_policy. To upload from this machine: "
            + Set(images).sorted().compactMap {
                ImageReference($0) == nil ? nil : "\(Remedy("images", "push", $0, "--app", app))"
            }.joined(separator: "; ")
    }
}
