import ArgumentParser
import StellarAPI
import StellarCore

struct ImagesList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the images on all nodes, and the apps that need them.",
        usage: "sctl [global options] images list"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "List the registries that the cluster is logged in to instead.")
    var logins = false

    private func listLogins() async throws {
        let logins = try await withClient { try await $0.images.logins().logins }
        render(logins) {
            var table = Table(["REGISTRY", "USER"], minimumWidth: 0)
            for login in logins { table.add(login.registry, login.user) }
            return table.text
        }
    }

    func run() async throws {
        if logins { return try await listLogins() }
        let response = try await withClient { try await $0.images.list() }
        try render(gathered: response.gathered) { Self.table(response.images) }
    }

    static func table(_ images: [ImagesImage]) -> String {
        var table = Table(["IMAGE", "SOURCE", "DIGEST", "SIZE", "NODES", "APPS"], minimumWidth: 0)
        for image in images {
            let name = ImageReference(image.name)
            table.add(
                ImageReference.shown(image.name),
                name?.owner.map { "pushed for \($0)" } ?? (name?.isPushed == true ? "pushed" : "registry"),
                String(image.digest.prefix(19)),
                HumanSize.format(UInt64(max(0, image.size))),
                image.nodes.count > 4 ? "\(image.nodes.count) nodes" : list(image.nodes),
                list(image.apps)
            )
        }
        return table.text
    }

    private static func list(_ names: [String]) -> String { names.isEmpty ? "-" : names.joined(separator: ", ") }
}
