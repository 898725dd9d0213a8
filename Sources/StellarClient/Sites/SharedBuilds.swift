import StellarCore

/// The images that a deploy has pushed for some sites, so that other sites with the same builds can get copies.
struct SharedBuilds {
    /// Everything that decides a build's result.
    private struct Recipe: Hashable {
        var settings: [ImageBuild]
        var secrets: [[String: [UInt8]]]
        var platform: String?

        /// - Parameter all: The app's builds. If one is the base of another, each depends on all.
        init(of build: ServiceBuild, among all: [ServiceBuild], platform: String?) {
            let hasBases = all.contains { user in all.contains { !user.names(for: $0).isEmpty } }
            let inputs = [build] + (hasBases ? all : [])
            settings = inputs.map(\.settings)
            secrets = inputs.map(\.secrets)
            self.platform = platform
        }
    }

    /// As `NAME:TAG@DIGEST`.
    private var images: [Recipe: String] = [:]

    /// The existing image for each of these builds that has one, by ``ServiceBuild/image``.
    func images(for builds: [ServiceBuild], platform: String?) -> [String: String] {
        builds.reduce(into: [:]) { $0[$1.image] = images[Recipe(of: $1, among: builds, platform: platform)] }
    }

    /// - Parameter digests: The digests of the builds that were pushed, by ``ServiceBuild/image``.
    mutating func add(_ builds: [ServiceBuild], platform: String?, digests: [String: String]) {
        for build in builds {
            guard let digest = digests[build.image] else { continue }
            images[Recipe(of: build, among: builds, platform: platform)] = "\(build.image)@\(digest)"
        }
    }
}
