import StellarTestKit
import Testing

extension StellarCluster.Node {
    /// The value of `DOCKER_HOST` for this host.
    var dockerHost: String { "unix://\(directory)/docker.sock" }

    /// Runs `body` while the Docker of ``NewestPrograms`` is running on this host.
    func withDocker<Result>(containerdStore: Bool = false, _ body: () async throws -> Result) async throws -> Result {
        let programs = try #require(NewestPrograms.directory) + "/usr"
        let work = "\(directory)/docker"
        let settings = """
            {"hosts": ["\(dockerHost)"], "data-root": "\(work)", "exec-root": "\(work)-run", "pidfile": "\(work).pid",
             "insecure-registries": ["0.0.0.0/0"], "containerd-namespace": "\(containerdNamespace)", "ip6tables": false,
             "userland-proxy-path": "\(programs)/sbin/docker-proxy", "shutdown-timeout": 1,
             "init-path": "/usr/bin/tini-static", "features": {"containerd-snapshotter": \(containerdStore)}}
            """
        // With its own /run and process namespace, Docker starts its own containerd and leaves nothing behind.
        let script = "mount -t tmpfs tmpfs /run && exec tini -- \(programs)/sbin/dockerd --config-file $0"
        let launcher = ["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", script]
        let arguments = wrapper.dropFirst() + launcher + [try file("daemon.json", settings)]
        let dockerd = try BackgroundProcess(wrapper[0], Array(arguments), log: log)
        defer { _ = dockerd.kill() }
        try await eventually("Docker responds", within: .seconds(180), every: .seconds(1)) {
            try? await ChildProcess.check("\(programs)/bin/docker", ["--host", dockerHost, "ps"])
        }
        return try await body()
    }
}
