import StellarTestKit
import Testing

/// The `files` of an app, deployed through another node than the one that runs it.
@Suite(.tags(.full, .soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct DeployedFilesTests {
    private func app(_ image: String, on node: String) -> String {
        """
        name: shop
        services:
          - name: web
            image: \(image)
            node: \(node)
            userns: auto
            read_only: true
            stop_grace_period: 0s
            process: {user: app, args: [sleep, "1000"]}
            pre_start: [{command: [/site/check]}]
            volumes: ["data:/site/data"]
            files:
              - ./web.conf:/site/data/web.conf
              - ./site:/site:ro
              - {content: inline, destination: /site/new/inline, mode: "0440", uid: 33}
          - name: other
            image: \(image)
            node: \(node)
            stop_grace_period: 0s
            process: {args: [sleep, "1000"]}
            files: ["./site:/site"]
        """
    }

    @Test func filesAreVersionedWithApp() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let front = cluster.nodes[0]
            let worker = cluster.nodes[1]
            try await cluster.form()
            // With `userns`, the container's root has to reach containerd's directories.
            try await ChildProcess.check("chmod", ["a+x", cluster.directory])
            func shell(_ service: String, _ script: String) async throws -> String {
                try await worker.sctl("exec", "shop.\(service)", "--", "sh", "-ec", script)
            }
            let path = try front.file("shop.yaml", app(image, on: worker.name))
            // On a busy machine, a debug build takes so long to store megabytes that its node seems unreachable.
            let size = Soak.either(20_000, long: 900_000)
            let setup = """
                cd $(dirname \(path)); umask 022; mkdir -p site/empty; head -c \(size) /dev/urandom > site/large
                printf '#!/bin/sh\\ntest -s /site/data/web.conf' > site/check; chmod +x site/check
                head -c \(size) /dev/urandom > web.conf; echo >> web.conf; echo one >> web.conf
                """
            try await ChildProcess.check("sh", ["-ec", setup])
            try await front.sctl("deploy", "-f", path)
            let modes = try await shell("web", "cd /site; stat -c '%a %u:%g' check empty data/web.conf new/inline")
            #expect(modes == "755 1000:1000\n755 1000:1000\n644 1000:1000\n440 33:1000\n")

            // Each container has its own copy.
            let change = "touch /site/a 2>/dev/null || cat /site/new/inline; echo changed >> /site/data/web.conf"
            try await expectEqual(shell("web", change), "inline")
            _ = try await shell("other", "echo kept > /site/empty/mark; ln -s / /site/root")
            let last = "tail -n 1 /site/data/web.conf; ls /site/empty"
            try await expectEqual(worker.sctl("run", "--rm", "shop.web", "--", "sh", "-c", last), "one\n")

            _ = try front.file("web.conf", "two\n")
            let plan = try await front.sctl("deploy", "-f", path, "--dry-run")
            #expect(plan.contains("files[/site/data/web.conf]: changed") && !plan.contains("shop.other:"), "\(plan)")
            try await front.sctl("deploy", "-f", path)
            try await expectEqual(shell("web", last), "two\n")
            try await expectValue(front.sctl("history", "shop")) { $0.contains("web: file /site/data/web.conf") }

            let inspected = try await front.sctl("apps", "inspect", "shop", "--format", "file")
            try await worker.sctl("deploy", "-f", worker.file("inspected.json", inspected))
            try await worker.sctl("rollback", "shop", "--yes")
            try await expectEqual(shell("web", last), "one\n")

            // The container that did not use the edited file was never replaced, and it keeps its copy over a reboot.
            try await ChildProcess.check("sync", ["-f", worker.dataDirectory])
            try await worker.losePower()
            try await worker.boot()
            let mark = try await eventually("the container runs again", every: .milliseconds(500)) {
                try? await shell("other", "cat /site/empty/mark")
            }
            #expect(mark == "kept\n")
            try await worker.sctl("apps", "delete", "shop")
            try await expectEqual(ChildProcess.check("ls", ["\(worker.dataDirectory)/containers"]), "")
        }
    }
}
