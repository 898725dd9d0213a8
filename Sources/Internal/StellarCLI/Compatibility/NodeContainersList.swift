import ArgumentParser
import StellarAPI

struct NodeContainersList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the containers on the contacted node.",
        usage: "sctl [global options] node containers list [--filter <filter> ...]",
        discussion: """
            To list the containers on all nodes, use 'sctl cluster containers'.

            EXAMPLES:
              sctl node containers list --filter 'labels."stellar.io/application"==shop'
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var filter: ContainerFilter

    func run() async throws {
        let containers = try await withClient { try await $0.node.containers(filters: filter.filter) }
        let sorted = containers.sorted { ReplicaName($0.id) < ReplicaName($1.id) }
        render(sorted) { Self.table(sorted) }
    }

    static func table(_ containers: [RuntimeContainer]) -> String {
        var table = Table("ID", "IMAGE", "RUNTIME", "STATUS")
        for container in containers {
            table.add(container.id, container.image, container.runtime, container.task.text)
        }
        return table.text
    }
}
