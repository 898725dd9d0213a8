// Without these conformances, `localizedDescription` is "The operation could not be completed". Apple's systems declare the
// protocol only in full Foundation, so StellarCompose has the conformances for them.
#if canImport(FoundationEssentials)
public import FoundationEssentials

extension AppFileError: LocalizedError {}
extension AppFileErrors: LocalizedError {}
extension CronSchedule.ParseError: LocalizedError {}
extension ImageReference.ParseError: LocalizedError {}
extension IPv4Subnet.ParseError: LocalizedError {}
extension PlacementError: LocalizedError {}
extension PlacementErrors: LocalizedError {}
extension RecordError: LocalizedError {}
extension StellarError: LocalizedError {}
#endif

extension AppFileError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension AppFileErrors {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension CronSchedule.ParseError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension ImageReference.ParseError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension IPv4Subnet.ParseError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension PlacementError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension PlacementErrors {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension RecordError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension StellarError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}
