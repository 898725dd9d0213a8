public import StellarRPC

/// The permission that is required to call an API method.
public enum MethodAccess: Sendable, Hashable {
    /// Any client may call the method, including unauthenticated ones.
    case everyone
    /// The caller needs this role, or one that includes it.
    case role(AccessRole)

    /// Returns the permission that a method requires. An unknown method requires ``AccessRole/node``.
    public static func needed(for method: RPCMethod) -> MethodAccess { MethodRule.of(method).access }
}
