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
