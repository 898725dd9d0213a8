/// Decides which callers may call the methods of a service.
///
/// The server consults the authorizer for each call, before it decodes the request or runs the handler.
public protocol RPCAuthorizer: Sendable {
    /// Checks that the caller may call the method.
    ///
    /// - Throws: An ``RPCError``, typically `permissionDenied`, which becomes the call's status. Any other error also
    ///   rejects the call.
    func authorize(_ caller: Caller, calling method: RPCMethod) async throws

    /// Whether a caller's verified certificate still gives it access. Such connections are the last to be closed at the
    /// server's connection limit. Must not block.
    func recognizes(_ caller: Caller) -> Bool

    /// Called when a call finishes, so that it can be logged.
    ///
    /// - Parameters:
    ///   - call: The finished call.
    ///   - duration: The time since the request, or the first request message, arrived.
    ///   - error: The reason the call failed or was rejected, or nil on success.
    func ended(_ call: RPCServerCall, after duration: Duration, _ error: RPCError?)
}

extension RPCAuthorizer {
    /// Returns true.
    public func recognizes(_ caller: Caller) -> Bool { true }

    /// Does nothing.
    public func ended(_ call: RPCServerCall, after duration: Duration, _ error: RPCError?) {}
}
