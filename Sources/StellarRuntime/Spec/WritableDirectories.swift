import StellarCore
import StellarSystem

/// The node's directories in which a service's containers can replace files.
struct WritableDirectories {
    /// The kernel's limit for one lookup (path_resolution(7)).
    private static let maximumLinks = 40

    private let mounts: [StellarCore.Mount]

    init(of service: Service) {
        mounts = service.mounts.filter { $0.type == "bind" && !$0.isReadOnly }
    }

    /// Returns the source of a mount through which a container can change where `path` leads, or nil. Blocks.
    func source(controlling path: String) -> String? {
        let searched = Self.resolve(path).searched
        return mounts.map(\.source).first { searched.contains(Self.resolve($0).target) }
    }

    /// Follows a path as the kernel does. Returns the components of its target, and of each directory on the way.
    private static func resolve(_ path: String) -> (target: [String], searched: Set<[String]>) {
        var remaining = path.pathParts
        var current: [String] = []
        var searched: Set<[String]> = []
        var links = 0
        while !remaining.isEmpty, links <= maximumLinks {
            searched.insert(current)
            let name = remaining.removeFirst()
            let next = name == ".." ? Array(current.dropLast()) : current + [name]
            let link = Disk.linkTarget("/" + next.joined(separator: "/"))
            if link.isEmpty {
                current = next
            } else {
                links += 1
                remaining = link.pathParts + remaining
                if link.isAbsolutePath { current = [] }
            }
        }
        return (current, searched)
    }
}
