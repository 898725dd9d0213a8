package import StellarCore

/// The images that a registry login applies to: all of a registry's, or those at or below a path.
package struct LoginScope: Sendable {
    /// It has two components, so that Docker Hub's `library/` is not added.
    private static let placeholder = "any/image"

    /// `HOST[:PORT][/PATH]` in its standard form, which is the key in ``RegistryOptions/logins``.
    package let name: String
    /// An arbitrary image in the scope.
    package let image: ImageReference

    /// Parses `HOST[:PORT][/PATH]`. Throws `invalidArgument` for anything else.
    package init(_ text: String) throws {
        let parts = text.pathParts
        guard let host = parts.first, ImageReference("\(host)/\(Self.placeholder)")?.path == Self.placeholder,
            let image = ImageReference((parts + [Self.placeholder]).joined(separator: "/")), !image.isPushed
        else {
            throw StellarError(
                .invalidArgument,
                "invalid registry \(quoted(text)); use a host such as docker.io, or a host and a lowercase path such as ghcr.io/acme"
            )
        }
        self.image = image
        name = ([image.domain] + parts.dropFirst()).joined(separator: "/")
    }

    /// The names of the scopes that contain a repository, longest first.
    static func names(host: String, repository: String) -> [String] {
        let parts = [host] + repository.pathParts
        return parts.indices.reversed().map { parts[...$0].joined(separator: "/") }
    }
}
