import Glibc
import Logging
import ServiceLifecycle
import StellarGossip

func report(_ line: String) {
    print(line)
    fflush(nil)
}

let arguments = CommandLine.arguments
guard arguments.count >= 3, let bind = GossipEndpoint(arguments[2]) else {
    report("usage: WatchMembers NAME IP:PORT [PEER...]")
    exit(64)
}
let name = arguments[1]
let peers = Array(arguments.dropFirst(3))

do {
    // snippet: watch-members
    var configuration = GossipNodeConfiguration(name: name)
    configuration.bind = bind
    configuration.peers = peers
    configuration.metadata = Array("role=watcher".utf8)
    let node = try GossipNode(configuration)

    // Subscribe first, so that no event is missed.
    let events = node.events()
    let messages = node.messages()
    report("listening on \(try await node.start())")

    try await withThrowingDiscardingTaskGroup { tasks in
        tasks.addTask {
            for await case .element(let bytes) in messages {
                report("message \(String(decoding: bytes, as: UTF8.self))")
            }
        }
        tasks.addTask {
            for await case .element(let event) in events {
                switch event {
                case .joined(let member):
                    report("joined \(member.name) \(String(decoding: member.metadata, as: UTF8.self))")
                    try? await node.broadcast(Array("welcome \(member.name)".utf8), about: member.name)
                case .left(let member): report("left \(member.name)")
                case .failed(let member): report("failed \(member.name)")
                default: break
                }
            }
        }
        // On Ctrl-C or SIGTERM, the node leaves the cluster and both feeds finish.
        let logger = Logger(label: "watch-members")
        try await ServiceGroup(services: [node], gracefulShutdownSignals: [.sigint, .sigterm], logger: logger).run()
    }
    // snippet: end
} catch {
    report("error: \(error)")
    exit(1)
}
