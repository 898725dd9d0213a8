import StellarTestKit
import Testing

/// Checks what a deploy leaves on a real terminal, including its scrollback.
@Suite(.tags(.soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .tmux), .timeLimit(.minutes(10)))
struct DeployScreenTests {
    private static func project(_ image: String, version: String) -> String {
        """
        name: shop
        x-common: &common
          image: \(image)
          stop_grace_period: 1ms
          x-stellar: {update: {min_healthy_time: 0s, max_parallel: 3}}
        services:
          db:
            <<: *common
            command: sleep 1000
          web:
            <<: *common
            command: sh -c 'test \(version) != broken && exec sleep 1000; echo no such table; exit 3'
            healthcheck: {test: test \(version) != broken, interval: 1s}
            depends_on: [db]
            deploy: {replicas: 3}
        """
    }

    @Test func theFinalScreenShowsTheOutcome() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            func deploy(_ version: String, columns: Int, rows: Int, option: String = "--verbose") async throws -> String
            {
                _ = try node.file("compose.yaml", Self.project(image, version: version))
                let screen = try await node.asUser(
                    """
                    t() { SHELL=/bin/sh tmux -u -f /dev/null -S tmux-\(version)-\(columns) "$@"; }
                    trap 't kill-server' EXIT
                    t new-session -d -x \(columns) -y \(rows) 'sctl --addr \(node.socket) deploy \(option); echo "exit=$?"; sleep 60'
                    while t has-session && ! t capture-pane -p | grep -q ^exit=; do sleep 0.1; done
                    t capture-pane -p -S -
                    """
                ).output
                #expect(!screen.contains("•") && !screen.contains("elapsed"), "\(screen)")
                return screen.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            }
            let first = try await deploy("first", columns: 110, rows: 40)
            #expect(first.count { $0 == "✔" } == 4 && first.hasSuffix("exit=0"), "\(first)")
            let brief = try await deploy("brief", columns: 110, rows: 40, option: "")
            #expect(brief.contains("web: 3 replicas running on node-0") && !brief.contains("✔"), "\(brief)")
            for (columns, rows) in [(110, 40), (30, 5)] {
                let good = try await deploy("v\(columns)", columns: columns, rows: rows)
                #expect(good.matches(of: /✔ shop.web.\d \(new\) running/).count == 3, "\(good)")
                #expect(good.matches(of: /- shop.web.\d \(old\) removed/).count == 3, "\(good)")
                #expect(good.contains(/Finished in \d/) && good.hasSuffix("exit=0"), "\(good)")

                let bad = try await deploy("broken", columns: columns, rows: rows, option: "")
                #expect(bad.matches(of: /✔ shop.web.\d \(old\) running/).count == 3, "\(bad)")
                #expect(bad.contains(/✘ shop.web.\d \(new\) failed [^✘]*exited[^✘]*✘ Rolled back after \d/), "\(bad)")
                #expect(!bad.contains("(new) running") && bad.hasSuffix("exit=9"), "\(bad)")
            }
        }
    }
}
