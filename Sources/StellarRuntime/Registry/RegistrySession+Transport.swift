import FoundationEssentials
import Logging
import StellarCore
import StellarSystem

/// Requests to the registry's servers: mirrors, retries, redirects and credentials.
extension RegistrySession {
    /// The maximum number of redirects per request. Browsers allow 20, and Go allows 10.
    private static let maximumRedirects = 10
    /// Retries after 401: one for a first token, one for a token that expired meanwhile.
    private static let maximumChallenges = 2
    /// The maximum number of bytes to read from an error response.
    private static let maximumErrorBody = 64 << 10

    /// Tries each server that has `capability` until one succeeds. Servers that recently failed to respond are tried
    /// last, and only if no other server responds.
    ///
    /// If all fail, throws the most informative error: first a server's error about the image, then a failure to reach
    /// the registry itself, and last a miss on a mirror.
    func fromFirst<R>(
        _ capability: HostsFile.Capabilities,
        _ what: String,
        _ ask: (RegistryEndpoint) async throws -> R
    ) async throws -> R {
        let able = endpoints.filter { $0.capabilities.contains(capability) }
        let quiet = able.filter(silent.contains)
        var failures: [Failure] = []
        var isAnswered = false
        for endpoint in able.filter({ !quiet.contains($0) }) + quiet where !(isAnswered && quiet.contains(endpoint)) {
            do {
                return try await ask(endpoint)
            } catch let error as ImageError {
                isAnswered = true
                let weight = error.kind != .notFound ? 0 : endpoint.hasNext ? 3 : 1
                failures.append(Failure(error: error, weight: weight))
            } catch let failure as HTTPFailure {
                if failure.isTransient { silent.insert(endpoint) }
                let kind = failure.kind == .tooLarge ? ImageError.Kind.tooLarge : .unavailable
                let error = ImageError(kind, Self.explain(failure, endpoint, what))
                failures.append(Failure(error: error, weight: endpoint.hasNext ? 2 : 1))
            }
            logger.debug(
                "registry request failed",
                metadata: [
                    "what": "\(what)", "registry": "\(endpoint.authority)",
                    "reason": "\(failures.last?.error.message ?? "")",
                ]
            )
        }
        throw failures.min { $0.weight < $1.weight }?.error
            ?? ImageError(
                .invalid,
                "\(what): no host in the hosts.toml of \(reference.domain) has the required capability"
            )
    }

    /// The error from one server.
    private struct Failure {
        var error: ImageError
        /// The error's rank. The one with the lowest weight is reported.
        var weight: Int
    }

    static func explain(_ failure: HTTPFailure, _ endpoint: RegistryEndpoint, _ what: String) -> String {
        let place = "\(what): registry \(endpoint.authority)"
        switch failure.kind {
        case .unresolved: return "\(place) cannot be resolved: \(failure); check the name and the node's DNS"
        case .unreachable: return "\(place) cannot be reached: \(failure)"
        case .tls:
            return "\(place) is not trusted: \(failure); set its certificate authority ('ca') in its hosts.toml, "
                + "or configure it as a plain-HTTP registry"
        default: return "\(place): \(failure)"
        }
    }

    /// Returns the number of attempts to make. An unresponsive mirror is not retried if another server is available.
    func attempts(_ endpoint: RegistryEndpoint, _ failure: HTTPFailure) -> Int {
        let isSilent = [.unreachable, .unresolved, .timeout].contains(failure.kind)
        return endpoint.hasNext && isSilent ? 1 : retry.attempts
    }

    func pause(before attempt: Int, retryAfter: Duration? = nil) async throws {
        var generator = SystemRandomNumberGenerator()
        try await Task.sleep(for: retry.delay(before: max(attempt - 1, 1), retryAfter: retryAfter, using: &generator))
    }

    /// The step after a response.
    private enum Step<R> {
        case done(R)
        case redirect(String)
        case authorize([AuthChallenge])
        case busy(HTTPFailure, after: Duration?)
    }

    /// Makes one request, with credentials, redirects, and retries while the server is busy.
    ///
    /// - Parameters:
    ///   - accepted: the statuses that `read` gets.
    ///   - isRetried: false if the caller resumes broken transfers itself.
    func request<R>(
        _ endpoint: RegistryEndpoint,
        _ method: HTTPRequest.Method,
        _ path: String,
        headers: [HTTPHeader] = [],
        accepted: Set<Int> = [200, 206],
        isRetried: Bool = true,
        _ read: (HTTPHead, HTTPTransfer) async throws -> R
    ) async throws -> R {
        let template = try template(endpoint, method, path, headers: headers)
        let home = URLParts(template.url)
        var place = endpoint
        var url = template.url
        var redirects = 0
        var challenges = 0
        var attempt = 1
        while true {
            let isHome = home.flatMap { home in URLParts(url).map { $0.isSameOrigin(as: home) } } ?? false
            // Another registry needs its own token, and must not get this one's credentials.
            place = isHome ? endpoint : endpoint.redirected(to: url, from: reference.domain)
            let authorization = await authority.header(for: place)
            var request = isHome ? template : Self.stranger(template, headers)
            request.url = url
            request.allowsAddress = authority.referrals.check(for: endpoint, isHome: isHome)
            if let authorization { request.headers.append(HTTPHeader("Authorization", authorization)) }
            let step: Step<R>
            do {
                let (place, mayAuthorize) = (place, challenges < Self.maximumChallenges)
                step = try await http.withResponse(request) { head, transfer -> Step<R> in
                    if let step: Step<R> = try Self.step(after: head, mayAuthorize: mayAuthorize) { return step }
                    guard accepted.contains(head.status) else {
                        throw await refusal(head, transfer, place, path)
                    }
                    if head["Content-Type"]?.hasPrefix("text/html") == true { throw Self.webPage(place) }
                    return .done(try await read(head, transfer))
                }
            } catch let failure as HTTPFailure where failure.isTransient && isRetried {
                step = .busy(failure, after: nil)
            }
            switch step {
            case .done(let result): return result
            case .redirect(let location):
                redirects += 1
                guard redirects <= Self.maximumRedirects else {
                    throw HTTPFailure(.invalid, "too many redirects (more than \(Self.maximumRedirects))")
                }
                guard let next = URLParts(location, relativeTo: url) else {
                    throw HTTPFailure(.invalid, "the server redirects to '\(location)', not an http or https URL")
                }
                url = next.text
            case .authorize(let offered):
                challenges += 1
                guard
                    try await authority.renew(offered, from: place, refused: authorization, template: request)
                else { throw await unauthorized(place, status: 401) }
                if isHome { url = template.url }
            case .busy(let failure, let after):
                attempt += 1
                let most = attempts(endpoint, failure)
                guard attempt <= most else {
                    let tries = most > 1 ? " (tried \(most) times)" : ""
                    throw HTTPFailure(isRetried ? failure.kind : .invalid, "\(failure)\(tries)")
                }
                let details = ["registry": "\(endpoint.authority)", "reason": "\(failure)"] as Logger.Metadata
                logger.debug("retrying registry request", metadata: details)
                try await pause(before: attempt, retryAfter: after)
                url = template.url
            }
        }
    }

    /// Builds a request for another host, without the operator's headers or the client certificate.
    private static func stranger(_ template: HTTPRequest, _ headers: [HTTPHeader]) -> HTTPRequest {
        var request = template
        request.headers = headers
        request.tls = TLSSettings(authorities: template.tls.authorities, skipVerify: template.tls.skipVerify)
        return request
    }

    /// The step after a redirect, a 401 or a transient status; nil after any other response.
    private static func step<R>(after head: HTTPHead, mayAuthorize: Bool) throws -> Step<R>? {
        switch head.status {
        case 301, 302, 303, 307, 308:
            guard let location = head["Location"] else {
                throw HTTPFailure(.invalid, "redirect without a Location header")
            }
            return .redirect(location)
        case 401 where mayAuthorize:
            return .authorize(head.values(of: "WWW-Authenticate").flatMap(AuthChallenge.parse))
        case let status where RetryPolicy.isTransient(status):
            let seconds = head["Retry-After"].flatMap { Int($0) }
            return .busy(
                HTTPFailure(.broken, "it returned \(status)"),
                after: seconds.map { .seconds(min(max($0, 0), 3600)) }
            )
        default: return nil
        }
    }

    private func template(
        _ endpoint: RegistryEndpoint,
        _ method: HTTPRequest.Method,
        _ path: String,
        headers: [HTTPHeader]
    ) throws(ImageError) -> HTTPRequest {
        // The empty path is the root of the API.
        var url = path.isEmpty ? "\(endpoint.base)/" : "\(endpoint.base)/\(reference.path)/\(path)"
        if let namespace = endpoint.namespace { url += "?ns=\(namespace)" }
        return HTTPRequest(
            method,
            url,
            headers: headers + endpoint.headers.map { HTTPHeader($0.name, $0.value) },
            tls: TLSSettings(
                authorities: try RegistryFiles.authorities(endpoint.authorities),
                certificate: endpoint.client?.certificate,
                key: endpoint.client?.key,
                skipVerify: endpoint.skipVerify
            ),
            timeouts: timeouts(endpoint)
        )
    }

    private func timeouts(_ endpoint: RegistryEndpoint) -> HTTPTimeouts {
        var timeouts = timeouts
        if endpoint.hasNext {
            timeouts.connect = min(timeouts.connect, Self.mirrorLimit)
            timeouts.stall = min(timeouts.stall, Self.mirrorStall)
        }
        if let limit = endpoint.dialTimeout { timeouts.connect = limit }
        return timeouts
    }

    /// The connect timeout for a mirror, if there is another server to fall back to.
    private static let mirrorLimit = Duration.seconds(3)
    /// The stall timeout for such a mirror. It is longer, because the mirror may have to read from disk.
    private static let mirrorStall = Duration.seconds(8)

    /// The error for a captive portal or proxy that responds instead of the registry.
    private static func webPage(_ endpoint: RegistryEndpoint) -> ImageError {
        ImageError(
            .unavailable,
            "\(endpoint.authority) returned a web page, not an image: the network may require a login, "
                + "or the address is not a registry; open http://\(endpoint.authority) on the node"
        )
    }

    /// The body of a registry's error response (OCI distribution specification, "Error Codes").
    private struct Refusal: Decodable {
        var errors: [Reason]?

        struct Reason: Decodable {
            var code: String?
            var message: String?
        }
    }

    static func notFound(_ path: String, of reference: ImageReference, in registry: String) -> ImageError {
        let isLayer = path.hasPrefix("blobs/")
        let what = isLayer ? "layer \(path.dropFirst(6)) of image \(reference)" : "image \(reference)"
        // The name of a locally built image also refers to Docker Hub.
        let mayBeLocal = !isLayer && reference.domain == ImageReference.defaultDomain
        let push = mayBeLocal ? ". If it is a local image, upload it with \(Remedy("images", "push"))" : ""
        return ImageError(.notFound, "\(what) not found in registry \(registry); check the name and the tag\(push)")
    }

    private func refusal(
        _ head: HTTPHead,
        _ transfer: HTTPTransfer,
        _ endpoint: RegistryEndpoint,
        _ path: String
    ) async -> any Error {
        switch head.status {
        case 401, 403: return await unauthorized(endpoint, status: head.status)
        case 404: return Self.notFound(path, of: reference, in: endpoint.authority)
        default:
            let body = try? await transfer.collect(limit: Self.maximumErrorBody)
            let reasons = body.flatMap { try? JSONDecoder().decode(Refusal.self, from: $0) }?.errors ?? []
            let reason = reasons.first.flatMap { $0.message ?? $0.code }.map { " (\($0.withoutRemedies))" } ?? ""
            return HTTPFailure(.invalid, "it returned \(head.status)\(reason)")
        }
    }

    private func unauthorized(_ endpoint: RegistryEndpoint, status: Int) async -> ImageError {
        ImageError(
            .unauthorized,
            "registry \(endpoint.authority) denied access to image \(reference) (\(status)): "
                + (await authority.explanation(for: endpoint))
                + "; some registries also deny access if the image does not exist"
        )
    }
}

extension RegistryEndpoint {
    /// The server that a redirect leads to.
    ///
    /// - Parameter registry: The registry that sent the redirect. Its credentials are not passed on.
    fileprivate func redirected(to url: String, from registry: String) -> RegistryEndpoint {
        let parts = url.split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
        var target = RegistryEndpoint(
            base: parts.prefix(3).joined(separator: "/"),
            capabilities: [],
            namespace: registry
        )
        target.isConfigured = isConfigured
        target.isUnprotected = base.hasPrefix("https:") && target.base.lowercased().hasPrefix("http:")
        return target
    }
}
