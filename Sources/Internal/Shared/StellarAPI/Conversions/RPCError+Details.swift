public import StellarCore
import StellarPlatform
public import StellarRPC
import SwiftProtobuf

/// Support for gRPC's rich error model, which sends a `google.rpc.Status` in the metadata.
extension RPCError {
    private static let detailsKey = "grpc-status-details-bin"
    /// Many clients accept only 8 KiB of headers, so the details are limited. The error message still lists every
    /// error.
    private static let (maximumViolations, maximumBytes) = (10, 2048)

    /// Creates an `invalidArgument` error from an app's validation errors.
    ///
    /// The message lists every error. The first ten, up to 2 KiB, are also attached as `google.rpc.BadRequest` details.
    public init(_ errors: AppFileErrors) {
        self.init(.invalidArgument, errors.description)
        var (request, room) = (GoogleRPCBadRequest(), Self.maximumBytes)
        for error in errors.errors.prefix(Self.maximumViolations) {
            room -= error.path.utf8.count + error.message.utf8.count
            guard room >= 0 else { break }
            request.fieldViolations.append(.with { ($0.field, $0.description_p) = (error.path, error.message) })
        }
        let status = GoogleRPCStatus.with { status in
            (status.code, status.message) = (Int32(code.rawValue), "the app is not valid")
            status.details = [
                .with { detail in
                    detail.typeURL = "type.googleapis.com/\(GoogleRPCBadRequest.protoMessageName)"
                    detail.value = (try? request.serializedData()) ?? Data()
                }
            ]
        }
        if let bytes: [UInt8] = try? status.serializedBytes() { metadata.add(Self.detailsKey, binary: bytes) }
    }

    private static let problemKey = "stellar-problem-bin"
    private static let listenerKey: String = "stellar-listener-bin"

    /// Creates the status for an error. A list of problems that is too long for the metadata is only in the message.
    package init(cause: StellarError) {
        self.init(RPCCode(rawValue: cause.code.rawValue), cause.message)
        for name in cause.listeners.map(\.rawValue).sorted() {
            metadata.add(Self.listenerKey, binary: Array(name.utf8))
        }
        guard cause.problems.count > 1, message.utf8.count <= Self.maximumBytes else { return }
        for problem in cause.problems { metadata.add(Self.problemKey, binary: Array(problem.utf8)) }
    }

    /// The error that this status was created from, or the failure of the connection.
    package var cause: StellarError {
        let code = StellarError.Code(rawValue: code.rawValue) ?? .unknown
        let problems: [String] = texts(Self.problemKey)
        let listed = StellarError(code, problems: problems)
        // A node that passes a status on may have added to its message.
        var error: StellarError = listed.message == message && !problems.isEmpty ? listed : StellarError(code, message)
        error.connectionFailure = connectionFailure
        error.invalidFields = fieldViolations.map { AppFileError(path: $0.field, message: $0.description) }
        error.listeners = Set(texts(Self.listenerKey).compactMap { ClusterListener(rawValue: $0) })
        return error
    }

    /// The ``cause`` as a user's client reports it. A problem with the login is the user's to fix, whereas between nodes,
    /// it is an outage.
    package var clientError: StellarError {
        var error: StellarError = cause
        if message.isEmpty { error.message = "the request failed (\(code))" }
        switch error.connectionFailure {
        case .refusedLogin?, .expiredLogin?: error.code = .unauthenticated
        case .unusableLogin?: error.code = .invalidArgument
        default: break
        }
        return error
    }

    private func texts(_ key: String) -> [String] { metadata.binaries(key).map { String(decoding: $0, as: UTF8.self) } }

    private var connectionFailure: StellarError.ConnectionFailure? {
        if let tls { return Self.tlsFailures[tls.code] ?? .handshake }
        if isShutdown { return .shutdown }
        switch connection {
        case nil: return nil
        case .notEstablished?: return .notEstablished
        case .timedOut?: return .networkDown
        case .lost?:
            // why: libc's text
            return ["timed out", "No route", "is unreachable"].contains { message.contains($0) } ? .networkDown : .lost
        }
    }

    private static let tlsFailures: [RPCTLSError.Code: StellarError.ConnectionFailure] = [
        .untrusted: .untrustedNode, .expired: .expiredNode, .refused: .refusedLogin, .refusedAsExpired: .expiredLogin,
        .configuration: .unusableLogin, .notTLS: .notTLS,
    ]

    /// The invalid fields that the daemon reported, each with its app file path and a description.
    ///
    /// The list has at most ten entries, and is empty if the error has no such details.
    public var fieldViolations: [(field: String, description: String)] {
        let statuses = metadata.binaries(Self.detailsKey).compactMap { try? GoogleRPCStatus(serializedBytes: $0) }
        return statuses.flatMap(\.details).flatMap { detail -> [(field: String, description: String)] in
            guard detail.typeURL.hasSuffix("/\(GoogleRPCBadRequest.protoMessageName)"),
                let request = try? GoogleRPCBadRequest(serializedBytes: detail.value)
            else { return [] }
            return request.fieldViolations.map { ($0.field, $0.description_p) }
        }
    }
}

extension RPCError: StellarErrorConvertible {
    package var stellarError: StellarError { cause }
}
