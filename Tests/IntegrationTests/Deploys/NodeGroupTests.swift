import StellarTestKit
import Testing

@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct NodeGroupTests {
    @Test func firstAppClosesTheWindowAndReopeningListsItsPorts() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let (home, door) = (cluster.nodes[0], cluster.nodes[1])
            try await home.start()
            let compose = """
                name: home
                services:
                  web: {image: "\(try await cluster.push("busybox", .busybox()))", ports: ["8123:80"], scale: 0}
                """
            try await eventually("the window opens") { home.logs("the admission window is open") }
            try await home.sctl("deploy", "-f", home.file("compose.yaml", compose))
            try await expectValue(home.sctl("cluster", "admission")) { $0.contains("closed") }
            try await home.sctl("apps", "delete", "home")
            try await expectValue(home.sctl("cluster", "admission")) { $0.contains("closed") }
            try await home.sctl("deploy", "-f", home.file("compose.yaml", compose))
            door.flags = ["--peer", home.address]
            try door.launch()
            try await eventually("it waits") { door.logs("waiting to be admitted") }
            try await expectValue(home.run("cluster", "admission", "open", "1m").errors) {
                $0.contains("Port 8123 of home.web becomes public")
            }
            try await door.responds()
        }
    }

    @Test func firstSecretClosesTheWindow() async throws {
        try await StellarCluster.with(1) { cluster in
            let node = cluster.nodes[0]
            try await node.start()
            try await eventually("the window opens") { node.logs("the admission window is open") }
            try await requireStatus(node.asUser("printf hunter2 | sctl --addr \(node.socket) secrets set shop.key"), 0)
            try await expectValue(node.sctl("cluster", "admission")) { $0.contains("closed") }
            try await expectValue(node.run("cluster", "health").errors) { !$0.contains("admission window") }
        }
    }

    @Test func appLeavesItsGroupOnlyOnRequest() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (home, door) = (cluster.nodes[0], cluster.nodes[1])
            door.flags = ["--peer", home.address, "--public-addr", "203.0.113.9"]
            for node in cluster.nodes { try await node.start() }
            try await cluster.seeEachOther()
            try await cluster.haveRoutes()
            try await door.sctl("node", "label", door.name, "stellar.group=public")
            try await cluster.settle()
            let compose = """
                name: home
                services:
                  worker: &base
                    image: \(image)
                    command: httpd -f
                    stop_signal: KILL
                    x-stellar: {update: {min_healthy_time: 0s}}
                  web: {<<: *base, ports: ["8123:80"], volumes: ["data:/data"]}
                volumes: {data: {}}
                """
            try await door.sctl("deploy", "-f", door.file("compose.yaml", compose))
            try await expectEqual(home.running().count, 2)
            let why = try await door.sctl("why", "--verbose", "home")
            #expect(why.contains("home runs in the group main (node-0)."), "\(why)")
            #expect(why.contains("home.worker is placed on node-0, together with web."), "\(why)")

            try await cluster.settle()
            try await expectValue(door.run("volumes", "move", "home.data")) { $0.errors.contains("of the same group") }
            try await expectValue(door.run("volumes", "move", "home.data", "--to", door.name)) {
                $0.status != 0 && $0.errors.contains("Port 8123 of home.web becomes public on node-1")
            }
            try await expectEmpty(door.running())
            try await door.sctl("volumes", "move", "home.data", "--to", door.name, "--yes")
            try await expectValue(door.running()) { $0.contains("home.web.0") }

            _ = try await door.run("node", "drain", home.name)
            try await expectValue(door.run("why", "home").output) {
                $0.contains(
                    "home.worker.0 cannot leave node-0, which is being drained: the group main has no other node"
                )
            }
            await home.stop()
            try await expectValue(door.run("node", "remove", "--gone", "--force", home.name).errors) {
                $0.contains("home.worker.0 stays down: the group main has no other node")
            }
        }
    }
}
