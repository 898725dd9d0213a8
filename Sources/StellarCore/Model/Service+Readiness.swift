extension Service {
    /// The port that must accept connections before a replica without a health check is ready.
    ///
    /// This is the port of the first HTTP endpoint, or else of the first TCP endpoint or published TCP port. See also
    /// ``isAlternativePort(_:)``.
    package var readinessPort: UInt16? {
        guard network else { return nil }
        let endpoint = endpoints.first { $0.protocol == .http } ?? endpoints.first { $0.protocol == .tcp }
        return endpoint?.port ?? ports.first { $0.transport == .tcp }?.containerPort
    }

    /// Whether the service has a port and a restart policy, so that an exit with status 0 is an outage and not a finished task.
    package var isRestartedServer: Bool { readinessPort != nil && restart.condition != .never }

    /// Whether an exit with status 0 is part of the service's normal work, as for a worker that ends after each batch.
    package var mayRecycle: Bool { readinessPort == nil && restart.condition == .always }

    /// Whether `port` can stand in for a ``readinessPort`` that stays closed. Many files publish ports that are unused, but
    /// the port of an HTTP endpoint is required.
    package func isAlternativePort(_ port: UInt16) -> Bool {
        guard port != readinessPort, !endpoints.contains(where: { $0.protocol == .http }) else { return false }
        return endpoints.contains { $0.protocol == .tcp && $0.port == port }
            || ports.contains {
                $0.transport == .tcp && (0..<$0.ports.count).contains(Int(port) - Int($0.containerPort))
            }
    }

    /// The check that runs against the service's replicas: its own, or else the image's, or else the readiness check.
    package func effectiveCheck(imageCheck: HealthCheck?) -> HealthCheck? {
        guard var check = healthCheck ?? imageCheck?.with(self.imageCheck) else {
            return readinessPort.map(HealthCheck.readiness(port:))
        }
        if case .http(var request) = check.probe {
            let given = Set(request.headers.keys.map { $0.lowercased() })
            for (name, value) in proxyHeaders(port: request.port) where !given.contains(name.lowercased()) {
                request.headers[name] = value
            }
            check.probe = .http(request)
        }
        return check.probe == .none ? nil : check
    }

    /// The headers that make a request to `port` look as if it came through the proxy. Without them, many apps answer with a
    /// redirect before running any of their own code.
    private func proxyHeaders(port: UInt16) -> [String: String] {
        let served = endpoints.filter { $0.protocol == .http && $0.port == port }
        let named = served.first { $0.host?.hasPrefix("*.") == false }
        var headers: [String: String] = [:]
        headers["Host"] = named?.host
        if (named ?? served.first)?.http?.tls == true { headers["X-Forwarded-Proto"] = "https" }
        return headers
    }
}

extension HealthCheck {
    /// How long a process may listen only on other addresses or ports before its readiness check fails. Some images run a
    /// temporary local server while they initialize, as PostgreSQL's does.
    package static let wrongAddressLimit = Duration.seconds(30)
    /// How long the readiness check waits for a service's first port once another one is open. A debugging or metrics port
    /// often opens shortly before the main one.
    static let firstPortLimit = Duration.seconds(5)
    /// How long a container without an open port has to install the program that its health check calls.
    static let missingProgramLimit = Duration.seconds(30)

    /// How long a new process must have run before it gets requests without having passed its check. The proxy would give up
    /// on the requests that it holds a few seconds later.
    package static let fallbackAge = Duration.seconds(20)

    /// Identifies what the check tests, whatever its timing.
    package var fingerprint: String {
        StellarCore.fingerprint(of: HealthCheck.table.node(of: HealthCheck(probe: probe)).text(indented: false))
    }

    /// The check of a service that has a port but no health check.
    package static func readiness(port: UInt16) -> HealthCheck {
        var check = HealthCheck(probe: .tcp(port: port), timeout: .seconds(1))
        check.isReadinessOnly = true
        return check
    }
}
