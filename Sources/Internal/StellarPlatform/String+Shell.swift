extension String {
    /// The string quoted as a single word for sh(1). It works on scalars, so a quote followed by a combining mark is
    /// still escaped.
    package var shellQuoted: String {
        "'" + unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }
}
