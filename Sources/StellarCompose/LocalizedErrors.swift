public import StellarCore
public import StellarPlatform

// These are here because StellarCore does not link Foundation.

extension StellarError: LocalizedError {
    /// The same text as `description`.
    public var errorDescription: String? { description }
}

extension AppFileErrors: LocalizedError {
    /// The same text as `description`.
    public var errorDescription: String? { description }
}

extension ComposeError: LocalizedError {
    /// The same text as `description`.
    public var errorDescription: String? { description }
}
