import NIOCore
package import StellarAgent
package import StellarCore
import StellarNet
import StellarRPC
package import StellarRuntime
package import StellarState
package import StellarSystem
package import StellarVolumes

/// Runs health checks from the host: command checks through containerd, and all others over the network.
package struct HostProbes: ProbeBackend {
    /// The exec id of a command check. A fixed id works because checks of one replica never overlap.
    private static let commandName = "stellar-health"
    /// The maximum number of response bytes to search for the expected text.
    private static let maximumBytes = 64 << 10
    /// The maximum number of bytes of check output that is shared with other nodes.
    private static let shownBytes = 300
    /// Long enough for TCP to resend a lost packet twice.
    private static let proxyTimeout = Duration.seconds(5)

    package var runtime: ContainerRuntime
    package var freezer: ContainerFreezer?
    /// The store with the secrets to mask in a check's output.
    package var store: (any StoreBackend)?
    /// The HTTP port of the nodes' proxies.
    private let proxyPort: Int

    package init(
        runtime: ContainerRuntime,
        freezer: ContainerFreezer? = nil,
        store: (any StoreBackend)? = nil,
        proxyPort: Int = 80
    ) {
        self.runtime = runtime
        self.freezer = freezer
        self.store = store
        self.proxyPort = proxyPort
    }

    package func check(ofImage reference: String) async throws -> HealthCheck? {
        try await runtime.imageConfiguration(reference).healthCheck
    }

    package func run(_ check: HealthCheck, _ id: ContainerID, at address: IPv4Address?) async -> ProbeResult {
        guard let freezer else { return await probe(check, id, at: address) }
        return await freezer.unlessFrozen(id) { await probe(check, id, at: address) } ?? .unknown
    }

    package func listeningSockets(ofProcess pid: UInt32) async -> [Listener] {
        (try? await blocking { PortHolder.listeners(ofProcess: pid) }) ?? []
    }

    package func proxyAnswers(at address: String) async -> Bool {
        // The proxy never passes this request to an app if the host is an IPv4 address.
        let response = try? await HTTPExchange.response(
            to: "GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n",
            at: SocketAddress(ipAddress: address, port: proxyPort),
            limit: Self.maximumBytes,
            timeout: Self.proxyTimeout
        )
        return response?.status == 200
    }

    private func probe(_ check: HealthCheck, _ id: ContainerID, at address: IPv4Address?) async -> ProbeResult {
        let finding: ProbeResult
        switch (check.probe, address) {
        case (.exec(let command), _): finding = await exec(command, id, check.timeout)
        case (.tcp(let port), let address?): finding = await connect(address, port, check.timeout)
        case (.http(let request), let address?): finding = await get(request, address, check.timeout)
        case (.grpc(let port, let service), let address?):
            finding = await ask(service, address, port, check.timeout)
        case (.none, _), (_, nil): finding = .unknown
        }
        switch finding {
        case .unhealthy(let words): return .unhealthy(summary(of: words, for: id))
        case .missingProgram(let words, _): return .missingProgram(summary(of: words, for: id))
        case .healthy, .wrongAddress, .unknown: return finding
        }
    }

    /// A check's output as one short line, without secrets.
    private func summary(of words: String, for id: ContainerID) -> String {
        let lines = words.withoutRemedies.split(whereSeparator: \.isNewline).map(String.init)
        let line = (store?.maskingSecrets(of: id.app, in: lines) ?? lines).joined(separator: " / ")
        guard line.utf8.count > Self.shownBytes else { return line }
        // The start names the command and its exit status. The end usually has the error.
        return "\(line.prefix(Self.shownBytes / 4)) … \(line.suffix(Self.shownBytes * 3 / 4))"
    }

    private func exec(_ command: [String], _ id: ContainerID, _ timeout: Duration) async -> ProbeResult {
        let result: CommandResult
        do {
            result = try await runtime.run(command, in: id.description, as: Self.commandName, timeout: timeout)
        } catch {
            // Either the node failed, or the container has just exited, which is detected separately.
            return .unknown
        }
        let output = result.output.isEmpty ? "" : ": \(result.output)"
        // The shell is not at fault, and its script may contain a password.
        let name = command.starts(with: ["/bin/sh", "-c"]) ? "the command" : command[0]
        switch result.status {
        case 0: return .healthy
        case nil: return .unhealthy("\(name) timed out after \(GoDuration.format(timeout))\(output)")
        case let status? where Self.lacksProgram(status: status, output: result.output):
            return .missingProgram(result.output.isEmpty ? "\(name) exited with status \(status)" : result.output)
        case let status?: return .unhealthy("\(name) exited with status \(status)\(output)")
        }
    }

    /// Whether a command failed with "command not found". The usual `curl … || exit 1` hides that status, but not the
    /// shell's message.
    static func lacksProgram(status: UInt32, output: String) -> Bool {
        let parts = output.split(whereSeparator: \.isNewline).last?.split(separator: ":") ?? []
        return status == 127
            || parts.first?.hasSuffix("sh") == true && [" not found", " command not found"].contains(parts.last)
    }

    private func connect(_ address: IPv4Address, _ port: UInt16, _ timeout: Duration) async -> ProbeResult {
        do {
            try await ProxyTarget(address: address, port: port).connect(within: timeout)
            return .healthy
        } catch {
            return .unhealthy("cannot connect to port \(port)")
        }
    }

    private func get(_ request: HealthCheck.Request, _ address: IPv4Address, _ timeout: Duration) async -> ProbeResult {
        // Every role reads the result, and the query or the expected text may be secret.
        let what = "GET \(request.path.prefix { $0 != "?" }) on port \(request.port)"
        var headers = ["Host": "\(address):\(request.port)", "User-Agent": "stellar", "Accept": "*/*"]
        for (name, value) in request.headers {
            // Header names are case-insensitive.
            for known in headers.keys where known.lowercased() == name.lowercased() { headers[known] = nil }
            headers[name] = value
        }
        let lines = headers.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)\r\n" }.joined()
        do {
            let response = try await HTTPExchange.response(
                to: "GET \(request.path) HTTP/1.1\r\n\(lines)Connection: close\r\n\r\n",
                at: try SocketAddress(ipAddress: "\(address)", port: Int(request.port)),
                limit: Self.maximumBytes,
                timeout: timeout,
                isEnough: { !request.status.contains($0.status) || $0.contains(request.body) }
            )
            guard request.status.contains(response.status) else {
                return .unhealthy("\(what): status \(response.status)")
            }
            return response.contains(request.body)
                ? .healthy : .unhealthy("\(what): the response does not contain the expected text")
        } catch is NoHTTPResponse {
            return .unhealthy("\(what): no HTTP response within \(GoDuration.format(timeout))")
        } catch {
            return .unhealthy("\(what): cannot connect")
        }
    }

    private func ask(
        _ service: String,
        _ address: IPv4Address,
        _ port: UInt16,
        _ timeout: Duration
    ) async -> ProbeResult {
        let what = "gRPC health check of \(service.isEmpty ? "the server" : service) on port \(port)"
        do {
            let client = RPCClient(address: .tcp(host: "\(address)", port: Int(port)))
            let status = try await RPCHealth.check(service, of: client, options: RPCCallOptions(timeout: timeout))
            return status == .serving ? .healthy : .unhealthy("\(what): \(status)")
        } catch {
            return .unhealthy("\(what): \(StellarError(of: error).message)")
        }
    }
}
