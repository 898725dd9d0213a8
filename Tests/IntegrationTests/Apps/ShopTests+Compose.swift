import StellarTestKit
import Testing

extension ShopTests {
    @Test func composeFileDeploysUnchanged() async throws {
        try await ShopLab.with { lab in
            let nodes = lab.cluster.nodes
            // The lab's registry is the nodes' mirror of docker.io. TAG comes from the example's .env file.
            let project = try ComposeDirectory(example: "shop", in: lab.cluster, variables: ["REGISTRY=docker.io"])
            lab.database = "shop.shop-db.0"

            try await project.deploy(on: nodes[0])
            // No waiting or retrying: the deploy said that the app is serving.
            for node in nodes {
                let response = try await node.request("http://localhost:8000/api/orders", "-d", "item=\(node.name)")
                #expect(response.contains(node.name), "\(response)")
            }
            try await expectEqual(lab.query("DELETE FROM orders RETURNING item").sorted(), nodes.map(\.name))
            // The profile of the report service is not enabled.
            try await expectEqual(lab.query("SELECT count(*) FROM reports"), ["0"])

            try project.insert("    x-ports: [shop.test:8080/https]", after: "  web:")
            try await expectValue(project.deploy(on: nodes[1])) { $0.contains(ShopLab.url) }
            try lab.startClients(ports: [443, 8000])
            try await lab.expectServing(web: "1", api: "1", "after adding x-ports")

            try project.insert("        add_header Web-Version 2;", after: "        listen 8080;", in: "web/nginx.conf")
            try await project.deploy(on: nodes[2])
            try await lab.expectServing(web: "2", api: "1", "after editing nginx.conf")

            try await nodes[0].sctl("rollback", "shop")
            try await lab.expectServing(web: "1", api: "1", "after the rollback")
            try await everyOrderIsShipped(lab)
        }
    }
}
