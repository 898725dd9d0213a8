import StellarCore
import StellarPlanning
import StellarState

/// The result of having Caddy check the apps' proxy settings.
///
/// Caddy loads a configuration completely or not at all, so one invalid setting would block the changes of every app. This type finds
/// such settings and leaves them out.
struct CheckedSettings: Sendable {
    /// The settings that Caddy accepts.
    private(set) var apps = CaddyConfiguration.Apps()
    /// The error for each unusable certificate.
    private(set) var unusable: [Endpoint.HTTP.Certificate: String] = [:]
    /// The error for each app whose settings were left out, keyed by app name.
    private(set) var rejected: [String: String] = [:]

    // Caddy is asked only about values that have changed.
    private var keyPairProblems: [CaddyConfiguration.KeyPair: String?] = [:]
    private var directives: [[String]: Result<JSONNode, StellarError>] = [:]
    private var validated: (apps: CaddyConfiguration.Apps, rejected: [String: String])?

    /// Takes the settings of `routes` without checking them, for a node whose Caddy is missing.
    init(unchecked routes: ProxyRoutes = ProxyRoutes([])) { apps = .init(routes) }

    /// Checks the settings of `routes`. If Caddy does not answer, the next call asks again.
    ///
    /// - Parameters:
    ///   - base: the node's configuration without apps.
    ///   - newest: the app to blame if two apps are valid alone but not together.
    func checking(
        _ routes: ProxyRoutes,
        base: CaddyConfiguration,
        caddy: CaddyBinary,
        storage: CaddyStorage,
        newest: String? = nil
    ) async -> CheckedSettings {
        var result = CheckedSettings()
        var keyPairs: [Endpoint.HTTP.Certificate: CaddyConfiguration.KeyPair] = [:]
        for source in Set(routes.certificates.values) {
            guard case .files(let certificatePath, let keyPath) = source else { continue }
            guard let certificate = storage.readAnyFile(certificatePath), let key = storage.readAnyFile(keyPath) else {
                result.unusable[source] =
                    "this node cannot read \(certificatePath) and \(keyPath); copy them to all nodes"
                continue
            }
            let pair = CaddyConfiguration.KeyPair(certificate: certificate, key: key)
            var problem = keyPairProblems[pair]
            if problem == nil { do { problem = .some(try await caddy.problem(with: pair)) } catch {} }
            result.keyPairProblems[pair] = problem
            if case .some(.some(let reason)) = problem {
                result.unusable[source] = reason
            } else {
                keyPairs[source] = pair
            }
        }
        var invalid: [String: String] = [:]
        for (place, route) in routes.routes where !route.options.directives.isEmpty {
            let lines = route.options.directives
            var converted = result.directives[lines] ?? directives[lines]
            if converted == nil { converted = await Self.convert(lines, with: caddy) }
            result.directives[lines] = converted
            if case .failure(let error) = converted {
                invalid[route.app] = "invalid directives for \(place): \(error.message)"
            }
        }
        let converted = result.directives.compactMapValues { try? $0.get() }
        func settings(without rejected: Set<String>) -> CaddyConfiguration.Apps {
            .init(routes, keyPairs: keyPairs, directives: converted, rejected: rejected)
        }
        let all = settings(without: [])
        if let validated, validated.apps == all {
            result.validated = validated
        } else {
            let names = routes.apps.filter { $0 != newest } + routes.apps.filter { $0 == newest }
            let found = try? await Self.findRejected(among: names, base: base, caddy: caddy, settings: settings)
            result.validated = found.map { (all, $0) }
        }
        let rejected = result.validated?.rejected ?? [:]
        result.apps = rejected.isEmpty ? all : settings(without: Set(rejected.keys))
        result.rejected = rejected.merging(invalid) { $1 }
        return result
    }

    private static func convert(_ lines: [String], with caddy: CaddyBinary) async -> Result<JSONNode, StellarError>? {
        do {
            return .success(try await caddy.routes(of: lines))
        } catch let error as StellarError where error.code == .invalidArgument {
            return .failure(error)
        } catch {
            return nil
        }
    }

    /// Validates the whole configuration. If that fails, adds the apps one at a time to find those at fault.
    private static func findRejected(
        among apps: [String],
        base: CaddyConfiguration,
        caddy: CaddyBinary,
        settings: (_ without: Set<String>) -> CaddyConfiguration.Apps
    ) async throws -> [String: String] {
        var excluded = Set(apps)
        var accepted = settings(excluded)
        func problem(with apps: CaddyConfiguration.Apps) async throws -> String? {
            var configuration = base
            configuration.apps = apps
            return try await caddy.problem(with: configuration)
        }
        let all = settings([])
        guard all != accepted, try await problem(with: all) != nil else { return [:] }
        // If the node's own settings are invalid, no app is to blame. Loading the configuration reports that error.
        if let reason = try await problem(with: accepted) { throw StellarError(.failedPrecondition, reason) }
        var rejected: [String: String] = [:]
        for app in apps {
            let candidate = settings(excluded.subtracting([app]))
            if candidate != accepted, let reason = try await problem(with: candidate) {
                rejected[app] = reason
            } else {
                excluded.remove(app)
                accepted = candidate
            }
        }
        return rejected
    }

    /// Makes the next check ask Caddy again, because its version or a file that the settings refer to may have changed.
    mutating func invalidate() {
        keyPairProblems = [:]
        directives = [:]
        validated = nil
    }

    /// Describes the settings of these routes that are not in effect, one line each.
    func problems(of routes: ProxyRoutes) -> [String] {
        let apps = routes.apps.compactMap { app in
            rejected[app].map { "app \(app) responds with 503 because caddy rejects its proxy settings: \($0)" }
        }
        let certificates = routes.certificates.sorted { $0.key < $1.key }.compactMap { host, source in
            unusable[source].map { "\(host) has no certificate: \($0)" }
        }
        return apps + certificates
    }
}
