import FoundationEssentials
import StellarCore
import StellarRuntime
import StellarTestKit
import Testing

@Suite(.requires(.root, .containerd, .registry, .busybox), .timeLimit(.minutes(10)))
struct RuntimeExampleProgramTests {
    @Test func pullsAndRunsAnImage() async throws {
        try await TemporaryDirectory.with { directory in
            try await TestRegistry.with { registry in
                try await TestContainerd.with { containerd in
                    let image = try await ImageBuilder.busybox().build(in: directory).push(to: registry, "busybox")
                    let result = try await ChildProcess.run(
                        BuiltProduct.path("RunContainer"),
                        [
                            containerd.address, containerd.namespace, image, "sh", "-c",
                            "test -s /host-release && echo $GREETING; exit 3",
                        ]
                    )
                    #expect(result.status == 3, "\(result)")
                    #expect(result.output.contains(" downloading "))
                    #expect(result.output.hasSuffix("pulled \(image)\nhello\nexited with status 3\n"))
                    let background = try await ChildProcess.run(
                        BuiltProduct.path("RunContainer"),
                        [
                            "--log", "\(directory)/log", containerd.address, containerd.namespace, image, "sh", "-c",
                            "sleep 3; echo $GREETING; exit 4",
                        ]
                    )
                    #expect(background.status == 4, "\(background)")
                    #expect(background.output.hasSuffix(" of CPU time\nhello\nexited with status 4\n"), "\(background)")
                    try await expectEqual(containerd.ctr("containers", "ls", "-q"), "")
                }
            }
        }
    }
}

/// Uses and misuses the public API, as an embedder would.
@Suite(.requires(.root, .containerd, .busybox), .serialized, .timeLimit(.minutes(10)))
struct RuntimePublicAPITests {
    private func container(_ script: String) -> ContainerSpecification {
        ContainerSpecification(id: "job", image: "localhost/test/busybox", command: ["sh", "-c", script])
    }

    private func expect(
        _ code: StellarError.Code,
        sourceLocation: SourceLocation = #_sourceLocation,
        _ body: () async throws -> some Any
    ) async {
        let error = await #expect(throws: StellarError.self, sourceLocation: sourceLocation) { _ = try await body() }
        #expect(error?.code == code, "\(error?.message ?? "")", sourceLocation: sourceLocation)
    }

    @Test func loadsAnImageFromADirectory() async throws {
        try await TemporaryDirectory.with { directory in
            try await TestContainerd.with { containerd in
                let runtime = ContainerRuntime(address: containerd.address, namespace: containerd.namespace)
                await expect(.invalidArgument) { try await runtime.loadImage(from: directory, as: "box") }
                let built = try await ImageBuilder.busybox().build(in: directory)
                let image = try await runtime.loadImage(from: built.layout.directory, as: "box")
                let job = ContainerSpecification(id: "loaded", image: image.name, command: ["sh", "-c", "exit 3"])
                let status = try await runtime.run(job) { _ in }
                #expect(status.code == 3)
                await runtime.close()
            }
        }
    }

    @Test(arguments: [false, true]) func localhostIsDefinedWithoutAHostsFile(readOnly: Bool) async throws {
        try await Workshop.with { shop in
            var specification = container("grep -qx '127.0.0.1 localhost' /etc/hosts && test -s /etc/passwd")
            specification.readOnly = readOnly
            specification.process.user = "app"
            let status = try await shop.runtime.run(specification) { _ in }
            #expect(status.code == 0)
        }
    }

    @Test func runDeliversAllOutputAndAlwaysCleansUp() async throws {
        try await Workshop.with { shop in
            let runtime = shop.runtime
            var sizes: [ContainerOutput.Stream: Int] = [:]
            let status = try await runtime.run(container("head -c 3000000 /dev/zero; echo no >&2; exit 7")) {
                sizes[$0.stream, default: 0] += $0.bytes.count
            }
            #expect(status.code == 7)
            #expect(sizes == [.standardOutput: 3_000_000, .standardError: 3])

            await expect(.dataLoss) {
                try await runtime.run(container("yes")) { _ in throw StellarError(.dataLoss, "") }
            }
            let cancelled = Task {
                try await runtime.run(container("echo up; sleep 1000")) { _ in withUnsafeCurrentTask { $0?.cancel() } }
            }
            await #expect(throws: CancellationError.self) { try await cancelled.value }
            await expect(.unknown) { try await runtime.run(.init(id: "job", image: shop.image, command: ["/no/such"])) }
            try await expectEmpty(runtime.containers())
            try await expectEmpty(runtime.owned().snapshots)
        }
    }

    @Test func logsAreFollowedToTheEndAndStayReadable() async throws {
        try await Workshop.with { shop in
            try await TemporaryDirectory.with { directory in
                let runtime = shop.runtime
                func logs(follow: Bool = false) async throws -> [UInt8] {
                    var bytes: [UInt8] = []
                    try await runtime.logs(of: "job", follow: follow) { bytes += $0 }
                    return bytes
                }
                await expect(.notFound) { try await logs() }
                let script = "echo up >&2; until test -e /tmp/go; do sleep 0.1; done; head -c 3000000 /dev/zero"
                try await runtime.create(container(script))
                await expect(.failedPrecondition) { try await logs() }
                try await runtime.start("job", log: "\(directory)/log")
                try await runtime.start("job", log: "\(directory)/unused")

                await expect(.dataLoss) {
                    try await runtime.logs(of: "job", follow: true) { _ in throw StellarError(.dataLoss, "") }
                }
                let cancelled = Task {
                    try await runtime.logs(of: "job", follow: true) { _ in withUnsafeCurrentTask { $0?.cancel() } }
                }
                await #expect(throws: CancellationError.self) { try await cancelled.value }
                try await expectEqual(logs(), Array("up\n".utf8))

                var count = 0
                try await runtime.logs(of: "job", follow: true) { chunk in
                    // The command is killed if the container exits first.
                    if count == 0 { _ = try? await runtime.exec(ContainerCommand(["touch", "/tmp/go"]), in: "job") }
                    count += chunk.count
                }
                #expect(count == 3_000_003)
                try await expectEqual(runtime.stop("job")?.code, 0)
                try await expectEqual(logs(follow: true).count, 3_000_003)
                try FileManager.default.removeItem(atPath: "\(directory)/log")
                await expect(.failedPrecondition) { try await logs() }
            }
        }
    }

    @Test func followingSurvivesTruncationAndEndsWithTheContainer() async throws {
        try await Workshop.with { shop in
            try await TemporaryDirectory.with { directory in
                let runtime = shop.runtime
                try await runtime.create(container("echo first line; sleep 1000"))
                try await runtime.start("job", log: "\(directory)/log")
                var text = ""
                try await runtime.logs(of: "job", follow: true) { chunk in
                    text += String(decoding: chunk, as: UTF8.self)
                    if text == "first line\n" {
                        try Data("new\n".utf8).write(to: URL(filePath: "\(directory)/log"))
                    } else {
                        try await runtime.delete("job")
                    }
                }
                #expect(text == "first line\nnew\n")
            }
        }
    }

    @Test func usageIsReportedWhileAContainerRuns() async throws {
        try await Workshop.with { shop in
            let runtime = shop.runtime
            await expect(.notFound) { try await runtime.usage(of: "job") }
            var job = container("sleep 1000")
            job.resources.memory = 64 << 20
            try await runtime.create(job)
            try await expectEqual(runtime.usage(of: "job"), nil)
            try await runtime.start("job")
            let first = try #require(try await runtime.usage(of: "job"))
            #expect(first.memoryLimit == 64 << 20 && (1..<64 << 20).contains(first.memory) && first.processes >= 1)
            _ = try await runtime.exec(
                ContainerCommand(["sh", "-c", "head -c 50000000 /dev/zero >/dev/null"]),
                in: "job"
            )
            try await expectValue(runtime.usage(of: "job")) { $0.map { $0.cpuTime > first.cpuTime } == true }
            try await runtime.kill("job", signal: 9)
            _ = try await runtime.wait("job")
            try await expectEqual(runtime.usage(of: "job"), nil)
        }
    }

    @Test func invalidSettingsAreRejected() async {
        let runtime = ContainerRuntime(address: "/run/no/such.sock", namespace: "not valid")
        let changes: [(inout ContainerSpecification) -> Void] = [
            { $0.id = "" }, { $0.id = "../x" }, { $0.image = "NOT VALID" }, { $0.networkNamespace = "web" },
            { $0.resources.cpuMillis = .max }, { $0.resources.memory = 1 },
            { $0.labels = ["stellar.io/application": "x"] },
            { $0.mounts = [Mount(source: "/tmp", destination: "relative")] },
        ]
        for change in changes {
            var wrong = container("true")
            change(&wrong)
            await expect(.invalidArgument) { try await runtime.create(wrong) }
        }
        for await event in runtime.events() { Issue.record("unexpected \(event)") }
        await runtime.close()
    }

    @Test func backgroundContainerSurvivesMisuse() async throws {
        try await Workshop.with { shop in
            let runtime = shop.runtime
            var job = container("sleep 1000")
            job.networkNamespace = "/proc/\(await shop.containerd.pid)/ns/net"
            try await runtime.create(job)
            await expect(.notFound) { try await runtime.exec(ContainerCommand(["true"]), in: "job") }
            let pid = try await runtime.start("job")
            try await expectEqual(runtime.start("job"), pid)
            await expect(.alreadyExists) { try await runtime.run(container("true")) }
            await expect(.invalidArgument) { try await runtime.kill("job", signal: -1) }
            await expect(.deadlineExceeded) { try await runtime.wait("job", timeout: .seconds(Int64.min)) }

            var text = ""
            let code = try await runtime.exec(ContainerCommand(["readlink", "/proc/1/ns/net"]), in: "job") {
                text += $0.text
            }
            #expect(code == 0)
            try await expectEqual(ChildProcess.check("readlink", ["/proc/self/ns/net"]), text)
            await expect(.dataLoss) {
                try await runtime.exec(ContainerCommand(["yes"]), in: "job") { _ in throw StellarError(.dataLoss, "") }
            }

            let other = ContainerRuntime(address: runtime.address)
            try await expectEmpty(other.containers())
            await other.close()
            try await expectEqual(runtime.stop("job", signal: 9, grace: .seconds(Int64.max))?.signal, 9)
        }
    }

    @Test func closingEndsEventsAndWaits() async throws {
        try await Workshop.with { shop in
            let runtime = shop.runtime
            try await runtime.create(container("sleep 1000"))
            try await runtime.start("job")
            let waiting = Task { try await runtime.wait("job") }
            for await _ in runtime.events() { await runtime.close() }
            await expect(.unavailable) { try await waiting.value }
            await expect(.unavailable) { try await runtime.containers() }
            await expect(.unavailable) { try await runtime.pull("localhost:1/none") }
        }
    }
}
