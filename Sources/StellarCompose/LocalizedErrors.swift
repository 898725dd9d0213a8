public import StellarPlatform

// On other systems, StellarCore has these conformances itself.
#if !canImport(FoundationEssentials)
public import StellarCore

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

extension ComposeError: LocalizedError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension Diagnostic: LocalizedError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}
