extension String {
    /// The bytes that mean nothing to a shell. A stored ``Remedy`` can be read back only with the same set.
    private static let plainShellBytes: Set<UInt8> = Set(
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_".utf8
    )

    /// The string quoted as a single word for sh(1). It works on scalars, so a quote followed by a combining mark is
    /// still escaped.
    package var shellQuoted: String {
        "'" + unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    /// Like `shellQuoted`, but unchanged if a shell needs no quotes. Use it for the commands that a message suggests.
    package var shellWord: String {
        !isEmpty && utf8.allSatisfy(Self.plainShellBytes.contains) ? self : shellQuoted
    }
}
