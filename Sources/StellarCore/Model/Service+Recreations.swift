extension Service.Process {
    private static let recreationPrefix = "STELLAR_RECREATED="

    /// Counts the deploys that replaced the service although it had not changed. It is kept in a variable, so a new value
    /// makes an ordinary rolling update.
    package var recreations: UInt {
        get {
            let variable = env.first { $0.hasPrefix(Self.recreationPrefix) }
            return variable.flatMap { UInt($0.dropFirst(Self.recreationPrefix.count)) } ?? 0
        }
        set { env = declaredEnv + (newValue > 0 ? ["\(Self.recreationPrefix)\(newValue)"] : []) }
    }

    /// The variables without the one for ``recreations``.
    package var declaredEnv: [String] { env.filter { !$0.hasPrefix(Self.recreationPrefix) } }
}
