import StellarCore
import StellarPlatform

/// Reads the secrets that an app's document declares with `file` or `environment`, and removes those declarations.
struct SecretUploads {
    /// The values for the request's `secrets`, by name.
    private(set) var uploads: [String: Data] = [:]
    private(set) var inputs: [ProjectInput] = []
    private(set) var errors: [Diagnostic] = []

    private let directory: String
    private let reader: ProjectReader
    private let variables: [String: String]

    /// Resolves the secrets in `document`. Malformed declarations are left for the decoder to report.
    ///
    /// - Parameters:
    ///   - directory: The absolute path of the project directory.
    ///   - variables: The environment, including a compose project's `.env` file.
    init(resolving document: inout JSONNode, in directory: String, reader: ProjectReader, variables: [String: String]) {
        self.directory = directory
        self.reader = reader
        self.variables = variables
        guard case .object(var fields) = document.value,
            let index = fields.firstIndex(where: { $0.name.lowercased() == "secrets" }),
            case .object(let members) = fields[index].node.value,
            Set(members.map(\.name)).count == members.count
        else { return }
        fields[index].node.value = .object(members.filter { !resolve($0) })
        document.value = .object(fields)
    }

    /// - Returns: false if the declaration is not one for the client.
    private mutating func resolve(_ secret: JSONNode.Member) -> Bool {
        guard Secret.problem(withName: secret.name) == nil, case .object(let members) = secret.node.value,
            members.count == 1, case .string(let source) = members[0].node.value,
            case let kind = members[0].name.lowercased(), ["file", "environment"].contains(kind)
        else { return false }
        do {
            let bytes = kind == "file" ? try content(ofFile: source) : try value(ofVariable: source)
            uploads[secret.name] = Data(bytes)
            let (name, file) =
                kind == "file" ? ("secret \(secret.name)", LexicalPath.absolute(source, in: directory)) : (source, nil)
            inputs.append(ProjectInput(name: name, value: String(decoding: bytes, as: UTF8.self), file: file))
        } catch {
            errors.append(
                Diagnostic(.error, "", at: members[0].node.offset, "secret \(secret.name): \(error.description)")
            )
        }
        return true
    }

    private func value(ofVariable name: String) throws(ProjectReader.Problem) -> [UInt8] {
        guard let value = variables[name] else {
            throw ProjectReader.Problem(description: "the environment variable \(quoted(name)) is not set")
        }
        return Array(value.utf8)
    }

    private func content(ofFile source: String) throws(ProjectReader.Problem) -> [UInt8] {
        do {
            return try reader.read(source.isAbsolutePath ? source : "\(directory)/\(source)", limit: Secret.maximumSize)
        } catch {
            throw ProjectReader.Problem(description: "cannot read \(quoted(source)): \(error)")
        }
    }
}
