/// Says how `sctl deploy` builds a service's image on the user's machine. The daemon never builds an image.
public struct ImageBuild: Sendable, Hashable {
    /// The directory to build in, relative to the app file, or the URL of a Git repository.
    public var context: String
    /// The path of the Dockerfile, relative to ``context``; nil for the builder's default.
    public var dockerfile: String?
    /// The stage to build; nil for the last one.
    public var target: String?
    /// Build arguments, as `KEY=value`.
    public var args: [String] = []

    /// Creates a build with the builder's defaults.
    public init(context: String) {
        self.context = context
    }
}
