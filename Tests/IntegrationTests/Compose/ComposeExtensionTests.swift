import StellarTestKit
import Testing

/// A compose project that uses Stellar's extensions, and the keys that have no other test on real containers.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ComposeExtensionTests {
    private func project(_ image: String) -> String {
        """
        name: shop
        x-base: &base
          image: \(image)
          stop_grace_period: 0s
          environment: {URL: "pg://me:secret://pw@db"}
        services:
          my_app:
            <<: *base
            command: sleep 1000
            extra_hosts: ["host.docker.internal:host-gateway"]
            volumes: ["./greeting.txt:/greeting.txt:ro", "./plugins:/plugins:ro"]
            secrets: [pw]
            healthcheck: {test: [CMD, "true"], interval: 1s}
            hostname: native
            x-stellar: {update: {min_healthy_time: 0s}}
        x-jobs:
          report:
            <<: *base
            command: sh -c 'cat /greeting.txt; echo $$URL'
            volumes: ["./greeting.txt:/greeting.txt:ro"]
            triggers: {manual: true}
        secrets:
          pw: {x-generate: true}
        """
    }

    @Test func filesAndSecretsReachJobsAndFollowAReplica() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let front = cluster.nodes[0]
            try await cluster.form()
            func shell(_ script: String) async throws -> String {
                try await front.sctl("exec", "shop.my-app", "--", "sh", "-ec", script)
            }
            _ = try front.file("greeting.txt", "hello\n")
            try await front.sctl("deploy", "-f", front.file("compose.yaml", project(image)))

            let password = try await shell("cat /run/secrets/pw")
            #expect(password.count == 32)
            let expected = "hello\npg://me:\(password)@db\n"
            try await expectEqual(
                shell("hostname; ls -A /plugins; touch /plugins/a || echo denied"),
                "native\ndenied\n"
            )
            let report = try await front.run("jobs", "run", "shop.report")
            #expect(report.status == 0 && (report.output + report.errors).contains(password), "\(report)")

            let before = try await shell("ip route | awk '/default/ {print $3}'").dropLast()
            let home = try #require(
                try await front.sctl("ps", "shop.my-app").firstMatch(of: /node-\d/).map { String($0.0) }
            )
            try await front.sctl("node", "drain", home)
            try await expectEqual(shell("cat /greeting.txt; echo $URL"), expected)
            let after = try await shell("ip route | awk '/default/ {print $3}'").dropLast()
            #expect(after != before)
            try await expectEqual(shell("grep host.docker.internal /etc/hosts"), "\(after) host.docker.internal\n")
        }
    }
}
