// The `secrets` fields of an app and of a service, and `secret://` references.
extension AppDecoder {
    mutating func secretSources(_ fields: DocumentReader.Fields) -> [String: SecretSource] {
        guard let node = fields.node("secrets") else { return [:] }
        guard case .object(let members) = node.value else {
            reader.expected("an object such as {\"db_password\": {\"generate\": true}}", node, fields.path("secrets"))
            return [:]
        }
        var sources: [String: SecretSource] = [:]
        for member in members where check(secretName: member.name, fields.path("secrets"), at: member.offset) {
            let path = fields.path("secrets") + "." + member.name
            let hints = ["external": "remove the declaration, and set the value with \(Remedy("secrets", "set"))"]
            let place = DocumentReader.Place(node: member.node, path: path)
            guard let inner = object(place, of: "a secret", schema: AppSchema.secretSource, hints: hints) else {
                continue
            }
            let found = [
                reader.bool(inner, "generate") == true ? SecretSource.generate : nil,
                reader.string(inner, "file").map(SecretSource.file),
                reader.string(inner, "environment").map(SecretSource.environment),
            ].compactMap { $0 }
            if found.count != 1 {
                let message = "needs exactly one of \"generate\": true, \"file\" and \"environment\""
                reader.report(path, at: member.offset, message)
            } else if sources.updateValue(found[0], forKey: member.name) != nil {
                reader.report(path, at: member.offset, "is given twice; keep one")
            }
        }
        return sources
    }

    mutating func secretFiles(_ fields: DocumentReader.Fields, of service: Service) -> [SecretFile] {
        let places = limitedList(fields, "secrets", of: "secrets")
        var taken = Set((service.mounts.map(\.destination) + service.volumes.map(\.destination)).map(PathRule.normal))
        return places.compactMap { place in
            guard let file = SecretFile.table.decode(place, with: &self) else { return nil }
            if !taken.insert(PathRule.normal(file.destination)).inserted {
                report(place, "something else is already mounted at \(quoted(file.destination)); use another path")
            }
            return file
        }
    }

    mutating func secretVersions(_ fields: DocumentReader.Fields) -> [String: String] {
        let entries = reader.stringMap(fields, "secret_versions")
        guard withinLimit(entries, fields, "secret_versions") else { return [:] }
        return Dictionary(uniqueKeysWithValues: entries.map { ($0.key, $0.value) })
    }

    /// Checks the `secret://` references of a service, which work only in the values of environment variables.
    ///
    /// Stored specs are decoded too, and may have references in other fields. A deploy refuses those.
    mutating func checkSecretReferences(of service: Service, _ fields: DocumentReader.Fields) {
        let process = service.process
        let parts = [
            ("process", process.env, process.args + process.entrypoint + process.command),
            ("pre_start", service.preStart.flatMap(\.env), service.preStart.flatMap(\.command)),
        ]
        for (field, env, command) in parts {
            for name in env.flatMap(Secret.references) {
                _ = check(secretName: name, fields.path(field), at: fields.offset(field))
            }
            let keys = env.map { String($0.prefix { $0 != "=" }) }
            if let name = (command + keys).flatMap(Secret.references).first {
                report(field, of: fields, "secret://\(name) works only in the value of an environment variable")
            }
        }
        // A spec no longer has its builds when it reaches the cluster.
        if let name = fields.node("build")?.secretReferences().first?.name {
            report(
                "build",
                of: fields,
                "a build cannot use secret://\(name); give it the value with its own \"secrets\""
            )
        }
    }

    mutating func check(secretName name: String, _ path: String, at offset: Int) -> Bool {
        guard let problem = Secret.problem(withName: name) else { return true }
        reader.report(path, at: offset, problem)
        return false
    }
}

extension AppFile {
    static func node(of sources: [String: SecretSource]) -> JSONNode {
        var members = ObjectBuilder()
        for (name, source) in sources.sorted(by: { $0.key < $1.key }) {
            var inner = ObjectBuilder()
            switch source {
            case .generate: inner.add("generate", .bool(true))
            case .file(let path): inner.add("file", .string(path))
            case .environment(let variable): inner.add("environment", .string(variable))
            }
            members.add(name, object: inner.node)
        }
        return members.node
    }
}
