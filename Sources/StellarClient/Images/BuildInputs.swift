import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform

/// Resolves the paths that a builder will read, if the project may use them.
struct BuildInputs {
    private static let defaultFiles = ["Dockerfile", "dockerfile", "Containerfile"]
    private static let imageScheme = "docker-image://"
    /// BuildKit's limit.
    private static let maximumSecretSize = 500 << 10

    let service: String
    /// The absolute path of the project directory, or of a downloaded context.
    let directory: String
    let reader: ProjectReader

    /// The image that an additional context names, if any.
    static func image(ofContext context: String) -> String? {
        context.hasPrefix(imageScheme) ? String(context.trimmingPrefix(imageScheme)) : nil
    }

    /// Returns an additional context as an image, a URL or a real path.
    ///
    /// - Parameter images: the local names of the images that the project builds, by service.
    func context(_ source: String, images: [String: String]) throws -> String {
        if source.hasPrefix("service:") {
            guard let image = images[String(source.trimmingPrefix("service:"))] else {
                throw failure("the build context \(quoted(source)) must name a service that has \"build\"")
            }
            return Self.imageScheme + image
        }
        if let image = Self.image(ofContext: source), ImageReference(image) != nil { return source }
        return LexicalPath.isRemote(source) ? source : try contextDirectory(source)
    }

    /// Returns the real path of a context.
    func contextDirectory(_ path: String) throws -> String {
        let real = try resolve(path)
        try checkIgnoreFiles(startingWith: "\(real)/")
        return real
    }

    /// Replaces a local context and its Dockerfile with their real paths.
    func resolveContext(of settings: inout ImageBuild) throws {
        settings.context = try contextDirectory(settings.context)
        for file in settings.dockerfile.map({ [$0] }) ?? Self.defaultFiles {
            let path = file.isAbsolutePath ? file : "\(settings.context)/\(file)"
            guard settings.dockerfile != nil || reader.kind(of: path) != nil else { continue }
            let real = try resolve(path)
            // Podman and Buildah would search a directory, and follow the links there.
            guard reader.kind(of: real) == .file else {
                throw failure("\(quoted(file)) is not a file; set \"dockerfile\" to the path of one")
            }
            try checkIgnoreFiles(startingWith: settings.dockerfile == nil ? path : real)
            guard settings.dockerfile != nil else { continue }
            // They also run the C preprocessor on such a file, and its #include can read any other.
            guard !real.utf8.suffix(3).elementsEqual(".in".utf8) else {
                throw failure("a Dockerfile's name must not end in .in; rename \(real)")
            }
            settings.dockerfile = real
        }
    }

    /// Builders follow links to these files.
    private func checkIgnoreFiles(startingWith prefix: String) throws {
        for path in ["\(prefix).dockerignore", "\(prefix).containerignore"] where reader.kind(of: path) != nil {
            _ = try resolve(path)
        }
    }

    /// Reads the Dockerfile of a resolved context.
    func dockerfile(of settings: ImageBuild) -> (path: String?, contents: Dockerfile)? {
        if let text = settings.inlineDockerfile { return (nil, Dockerfile(text, arguments: settings.args)) }
        for path in settings.dockerfile.map({ [$0] }) ?? Self.defaultFiles.map({ "\(settings.context)/\($0)" }) {
            guard let bytes = try? reader.read(path, limit: AppFile.maximumSize) else { continue }
            return (path, Dockerfile(String(decoding: bytes, as: UTF8.self), arguments: settings.args))
        }
        return nil
    }

    /// Returns the real path of a key, or of the user's agent if `source` is empty.
    func sshPath(_ source: String) throws -> String {
        guard let path = source.nonEmpty ?? environmentVariable("SSH_AUTH_SOCK")?.nonEmpty else {
            throw failure("its build needs an SSH agent, but SSH_AUTH_SOCK is not set; start ssh-agent")
        }
        let real = try resolve(path, named: source.isEmpty ? "your SSH agent" : nil)
        // Builders split the option at these characters, and would read a path that was not checked.
        guard !real.utf8.contains(where: ",=".utf8.contains) else {
            throw failure("the path of an SSH key must not contain \",\" or \"=\"; rename \(quoted(real))")
        }
        return real
    }

    func secret(_ source: SecretSource, variables: [String: String]) throws -> [UInt8] {
        switch source {
        case .environment(let name):
            guard let value = variables[name] else {
                throw failure("a build secret needs the variable \(quoted(name)); set it in .env or in the environment")
            }
            return Array(value.utf8)
        case .file(let path):
            do {
                return try reader.read(LexicalPath.absolute(path, in: directory), limit: Self.maximumSecretSize)
            } catch {
                throw failure("cannot read the build secret \(quoted(path)): \(error)")
            }
        case .generate: throw failure("a build secret needs \"file\" or \"environment\"")
        }
    }

    private func resolve(_ path: String, named name: String? = nil) throws -> String {
        do { return try reader.resolve(LexicalPath.absolute(path, in: directory), named: name) } catch {
            throw failure("its build cannot use \(name ?? quoted(path)): \(error)")
        }
    }

    private func failure(_ message: String) -> ComposeError { ComposeError("\(service): \(message)") }
}
