/// The settings with which `sctl deploy` builds a service's image on the user's machine.
///
/// The daemon never builds images.
public struct ImageBuild: Sendable, Hashable {
    /// The directory to build in, relative to the app file, or the URL of a Git repository.
    public var context: String
    /// The path of the Dockerfile, relative to ``context``. If `nil`, the builder's default is used.
    public var dockerfile: String?
    /// The stage of a multi-stage Dockerfile to build. If `nil`, the last stage is built.
    public var target: String?
    /// Build arguments, as `KEY=value`.
    public var args: [String] = []

    /// Creates a build with the builder's defaults.
    public init(context: String) {
        self.context = context
    }
}
