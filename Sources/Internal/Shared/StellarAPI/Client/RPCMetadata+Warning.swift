package import StellarRPC

extension RPCMetadata {
    private static let warningKey = "stellar-warning-bin"

    /// Creates trailers with a warning for the user.
    package init(warning: String) {
        self.init()
        add(Self.warningKey, binary: Array(warning.utf8))
    }

    package var warning: String? { binaries(Self.warningKey).first.map { String(decoding: $0, as: UTF8.self) } }
}
