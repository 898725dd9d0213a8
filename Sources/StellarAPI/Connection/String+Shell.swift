extension String {
    /// One word for sh(1), whatever it has: also a quote that is one character with a combining mark.
    package var shellQuoted: String {
        "'" + unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }
}
