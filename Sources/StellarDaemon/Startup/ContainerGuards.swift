import ServiceLifecycle
import StellarCore
import StellarNet
import StellarRuntime
import StellarState

/// What `api`, `isolated` and `userns` of services need of this node, before a process starts and while it runs.
struct ContainerGuards: ServiceLifecycle.Service {
    /// Between two attempts after a failure.
    private static let period = Duration.seconds(15)

    let sockets: AppSockets
    private let isolation: Isolation
    private let network: ContainerNetwork
    private let book: LiveAppCache
    private let directory: ServiceDirectory
    private let work: RecurringWork

    init(_ context: DaemonContext, _ disk: StoreArea, _ network: ContainerNetwork, _ book: LiveAppCache) {
        (self.network, self.book, directory) = (network, book, disk.directory)
        sockets = AppSockets(stateDirectory: context.configuration.stateDirectory, book: book)
        isolation = Isolation(network: network, book: book, directory: directory, owners: disk.addresses.owners)
        work = RecurringWork(logger: context.logger("access"))
        context.problems.register(.node) { [work] in work.problems }
        context.resources.add { [sockets] in await sockets.close() }
    }

    /// - Throws: where the slot would be less protected than its service says. It does not start then.
    func prepare(_ slot: Slot) async throws {
        if let socket = AppSocket(slot) { try await sockets.open(socket) }
        if slot.service.userNamespace == .auto {
            try await network.makeNamespace("\(slot.id)", users: UserMapping(container: "\(slot.id)").line)
        }
        try await isolation.prepare(slot)
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await book.follow(with: directory, every: Self.period, change: update, pass: update)
        }
    }

    private func update() async {
        _ = await work.run("cannot serve the API to containers") { try await sockets.update() }
        _ = await work.run("cannot update the firewall of a container") { try await isolation.update() }
    }
}
