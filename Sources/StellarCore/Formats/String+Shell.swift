extension String {
    /// The string quoted as a single word for sh(1). It works on scalars, so a quote followed by a combining mark is
    /// still escaped.
    package var shellQuoted: String {
        "'" + unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    /// Like ``shellQuoted``, but unchanged if a shell needs no quotes. Use it for the commands that a message suggests.
    package var shellWord: String {
        let plain: String = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:@_"
        return !isEmpty && utf8.allSatisfy({ plain.utf8.contains($0) }) ? self : shellQuoted
    }
}
