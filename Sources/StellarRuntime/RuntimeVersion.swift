/// The version of a running containerd.
public struct RuntimeVersion: Sendable, Hashable {
    /// The version string, such as `1.6.20~ds1` or `v2.1.4`.
    public var version: String
    /// The Git commit, or empty if the distribution omits it.
    public var revision: String

    /// The first number of ``version``; nil if it does not start with one.
    public var major: Int? {
        Int(version.drop { $0 == "v" }.prefix { $0.isNumber })
    }
}
