import FoundationEssentials
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

extension ContainerRuntime {
    /// The timeout for calls that only read containerd's local database. A slower response means that containerd hangs.
    package static let quickTimeout = Duration.seconds(10)
    /// The timeout for calls that start processes or write file systems, with room for a busy node.
    package static let slowTimeout = Duration.seconds(120)

    /// Returns the options for a call in this namespace.
    ///
    /// - Parameters:
    ///   - timeout: The timeout, or nil for none.
    ///   - lease: The lease that protects what the call creates from garbage collection.
    func options(timeout: Duration?, lease: String? = nil) -> RPCCallOptions {
        var options = RPCCallOptions(metadata: ["containerd-namespace": namespace], timeout: timeout)
        if let lease { options.metadata.add("containerd-lease", lease) }
        return options
    }

    /// Makes a unary call in this namespace.
    ///
    /// - Parameters:
    ///   - thing: The subject of the call for error messages, such as `container "example.redis.0"`.
    /// - Throws: `StellarError` as explained by ``explained(_:about:)``.
    @discardableResult
    func call<Request, Response>(
        _ method: ContainerdMethod<Request, Response>,
        _ request: Request,
        timeout: Duration? = ContainerRuntime.quickTimeout,
        lease: String? = nil,
        naming thing: @autoclosure () -> String
    ) async throws -> Response {
        do {
            return try await client.unary(method.method, request, options: options(timeout: timeout, lease: lease))
        } catch {
            throw explained(error, about: thing())
        }
    }

    /// Converts an error to a user-facing one that names the call's subject, or containerd's socket if it is
    /// unreachable.
    package func explained(_ error: any Error, about thing: String) -> any Error {
        if error is CancellationError || (Task.isCancelled && says(error, .cancelled)) { return CancellationError() }
        guard var error = error as? RPCError else {
            return error as? StellarError ?? StellarError(.unknown, "\(thing): \(error)")
        }
        // It can quote an image or an app file.
        error.message = error.message.withoutRemedies
        switch error.code {
        case .unavailable:
            return lifetime.hasEnded ? RuntimeLifetime.closed : StellarError(.unavailable, unreachable(error.message))
        case .unimplemented:
            return StellarError(
                .unimplemented,
                "\(thing): containerd at \(address) is missing a plugin: \(error.message); "
                    + "check 'ctr plugins ls' and disabled_plugins in containerd's configuration"
            )
        case .deadlineExceeded,
            .unknown where Self.isDeadline(error):
            return StellarError(.deadlineExceeded, "\(thing): containerd at \(address) did not respond in time")
        default:
            // containerd's text often names the object already.
            // why: containerd's text
            let text = error.message.contains(thing) ? error.message : "\(thing): \(error.message)"
            return StellarError(StellarError.Code(rawValue: error.code.rawValue) ?? .unknown, text)
        }
    }

    /// Whether the error is a timeout. containerd may hit the deadline first, and then reports a shim's error with the
    /// code `unknown` and Go's message.
    static func isDeadline(_ error: RPCError) -> Bool {
        // why: containerd's text
        error.code == .deadlineExceeded || error.message.contains("context deadline exceeded")
    }

    private func unreachable(_ reason: String) -> String {
        if FileManager.default.fileExists(atPath: address) {
            "containerd at \(address) does not respond: \(reason)"
        } else {
            "containerd is not running at \(address): the socket does not exist; start containerd, or correct the path "
                + "(for the Stellar daemon, --containerd-addr)"
        }
    }
}

/// Returns the result of `body`, or nil if it fails with `notFound`.
func ifPresent<Response>(
    isolation: isolated (any Actor)? = #isolation,
    _ body: () async throws -> Response
) async throws -> Response? {
    do { return try await body() } catch  where says(error, .notFound) { return nil }
}

/// Whether an error is a `StellarError` or an `RPCError` with this code.
func says(_ error: any Error, _ code: StellarError.Code) -> Bool {
    (error as? StellarError)?.code == code || (error as? RPCError)?.code.rawValue == code.rawValue
}
