/// The domains in which the nameserver can serve its own records without shadowing public names.
package enum PrivateDomain {
    /// The cluster's domain, and domains that cannot be registered publicly.
    ///
    /// These are reserved by RFC 2606, RFC 6761, RFC 8375 (`home.arpa`) and ICANN (`internal`). `lan` and `corp` are
    /// not delegated, and many private networks use them.
    package static let all = [
        "stellar", "internal", "test", "example", "invalid", "localhost", "local", "home.arpa", "lan", "corp",
    ]

    /// Returns whether `name` is in a private domain. A single-label name counts as private.
    package static func contains(_ name: String) -> Bool {
        let name = name.lowercased().split(separator: ".").joined(separator: ".")
        return !name.contains(".") || all.contains { name.hasSuffix(".\($0)") }
    }
}
