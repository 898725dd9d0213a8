extension Secret {
    /// Explains that a reference is in a place where it would stay literal, and what to do instead.
    package static func problem(withMisplaced name: String) -> String {
        "\(quoted(scheme + name)) is replaced only in the value of an environment variable, and would stay as it is here. "
            + "Put it in a variable that the command or the program reads, or mount the secret as a file"
    }

    /// The first reference in an uploaded text file. One that goes on with a path, such as `secret://vault/key`, is the syntax of
    /// another program.
    package static func reference(inFile bytes: [UInt8]) -> String? {
        guard !bytes.contains(0) else { return nil }
        let pieces: [Piece] = Self.pieces(of: bytes)
        for case (let index, .reference(let name)) in pieces.enumerated() where !name.isEmpty {
            if index + 1 < pieces.count, case .text(let rest) = pieces[index + 1], rest.first == UInt8(ascii: "/") {
                continue
            }
            return name
        }
        return nil
    }
}

extension App {
    /// A message for each `secret://` reference that no container would get the value of.
    ///
    /// This searches every string of the app file, so it also covers the fields that are added later.
    package var misplacedSecretReferences: [String] {
        var rest: App = self
        for index in rest.services.indices {
            rest.services[index].process.env = rest.services[index].process.env.map(Self.variableName)
            for step in rest.services[index].preStart.indices {
                rest.services[index].preStart[step].env = rest.services[index].preStart[step].env.map(Self.variableName)
            }
        }
        func problems(in node: JSONNode, of owner: String) -> [String] {
            node.secretReferences().map {
                "\(owner): \($0.path.withoutRemedies): \(Secret.problem(withMisplaced: $0.name))"
            }
        }
        var found: [String] = problems(in: AppFile.node(of: rest, services: []), of: name)
        for service in rest.services { found += problems(in: AppFile.node(of: service), of: "\(name).\(service.name)") }
        return found
    }

    private static func variableName(_ entry: String) -> String {
        String(decoding: entry.utf8.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self)
    }
}

extension JSONNode {
    /// The first reference in each string and member name, with its place, such as `files[0].content`.
    func secretReferences(at path: String = "") -> [(path: String, name: String)] {
        func first(in text: String) -> [(path: String, name: String)] {
            guard let name = Secret.references(in: text).first(where: { !$0.isEmpty }) else { return [] }
            return [(path: path, name: name)]
        }
        var found: [(path: String, name: String)] = []
        switch value {
        case .null, .bool, .number: break
        case .string(let text): found = first(in: text)
        case .array(let elements):
            for (index, element) in elements.enumerated() { found += element.secretReferences(at: "\(path)[\(index)]") }
        case .object(let members):
            for member in members {
                found += first(in: member.name)
                found += member.node.secretReferences(at: path.isEmpty ? member.name : "\(path).\(member.name)")
            }
        }
        return found
    }
}
