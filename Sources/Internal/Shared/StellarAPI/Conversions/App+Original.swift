package import StellarCore

extension App {
    private static let originalLabel: String = "stellar.copy-of"

    /// The app whose backup this one was restored from under another name. The next deploy clears it.
    package var originalName: String? {
        get { labels[Self.originalLabel] }
        set { labels[Self.originalLabel] = newValue }
    }
}
