extension Name {
    /// Leaves 15 characters of a container ID for the name of a service.
    private static let maximumProjectLength = 40
    private static let hashLength = 6

    /// The name of the app that a compose project becomes.
    package static func app(forProject project: String) -> String {
        suggestion(for: project, limit: maximumProjectLength)
    }

    /// A valid name of at most `limit` characters. A name that had to be shortened ends in a hash of the original.
    package static func suggestion(for original: String, limit: Int) -> String {
        let name = suggestion(for: original)
        guard name.count > limit else { return name }
        return suggestion(for: "\(name.prefix(limit - hashLength - 1))-\(fingerprint(of: original).suffix(hashLength))")
    }
}
