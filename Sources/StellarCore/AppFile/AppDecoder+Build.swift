extension AppDecoder {
    /// The networks that BuildKit supports. Buildah's other values would join any namespace on the user's machine.
    static let buildNetworks = ["default", "host", "none"]

    /// Decodes `build`, which is an object or just its context.
    mutating func build(_ fields: DocumentReader.Fields) -> ImageBuild? {
        guard let node = fields.node("build") else { return nil }
        if case .string(let context) = node.value { return ImageBuild(context: context) }
        guard let inner = object("build", in: fields, of: "a build", schema: AppSchema.build) else { return nil }
        var build = ImageBuild(context: reader.string(inner, "context") ?? ".")
        build.dockerfile = reader.string(inner, "dockerfile")
        build.target = reader.string(inner, "target")
        for (text, place) in limitedStrings(inner, "args") {
            if text.dropFirst().contains("=") {
                build.args.append(text)
            } else {
                report(place, "invalid build argument \(quoted(text)): use KEY=value")
            }
        }
        build.inlineDockerfile = reader.string(inner, "dockerfile_inline")
        if build.dockerfile != nil, build.inlineDockerfile != nil {
            let message = "\"dockerfile\" cannot be combined with \"dockerfile_inline\"; remove one of them"
            report("dockerfile", of: inner, message)
        }
        build.secrets = secretSources(inner)
        if withinLimit(Array(build.secrets), inner, "secrets"), build.secrets.values.contains(.generate) {
            report("secrets", of: inner, "a build secret needs \"file\" or \"environment\"")
        }
        build.additionalContexts = buildInputs(inner, "additional_contexts")
        build.ssh = buildInputs(inner, "ssh")
        build.network = choice(inner, "network", "a build network", among: Self.buildNetworks)
        build.extraHosts = extraHosts(inner)
        build.pullsBaseImages = reader.bool(inner, "pull") ?? false
        build.ignoresCache = reader.bool(inner, "no_cache") ?? false
        return build
    }

    /// Decodes a map that becomes `NAME=VALUE` options of the builder. A name with `=` or `,` could carry an unchecked path.
    private mutating func buildInputs(_ fields: DocumentReader.Fields, _ field: String) -> [String: String] {
        let entries = reader.stringMap(fields, field)
        guard withinLimit(entries, fields, field) else { return [:] }
        for (name, _, place) in entries where !Name.isWord(name, marks: "_-.:/@") {
            report(place, "invalid name \(quoted(name)): use letters, digits and _-.:/@")
        }
        return Dictionary(entries.map { ($0.key, $0.value) }) { $1 }
    }
}

extension AppFile {
    static func node(of build: ImageBuild) -> JSONNode {
        var members = ObjectBuilder()
        members.add("context", .string(build.context))
        if let dockerfile = build.dockerfile { members.add("dockerfile", .string(dockerfile)) }
        if let target = build.target { members.add("target", .string(target)) }
        if !build.args.isEmpty { members.add("args", .strings(build.args)) }
        if let text = build.inlineDockerfile { members.add("dockerfile_inline", .string(text)) }
        members.add("additional_contexts", map: build.additionalContexts)
        members.add("secrets", object: node(of: build.secrets))
        members.add("ssh", map: build.ssh)
        if let network = build.network { members.add("network", .string(network)) }
        members.add("extra_hosts", strings: build.extraHosts.map { "\($0.name)=\($0.address)" })
        if build.pullsBaseImages { members.add("pull", .bool(true)) }
        if build.ignoresCache { members.add("no_cache", .bool(true)) }
        return members.node
    }
}
