extension AppDecoder {
    /// Decodes `build`, which is an object or just its context.
    mutating func build(_ fields: DocumentReader.Fields) -> ImageBuild? {
        guard let node = fields.node("build") else { return nil }
        if case .string(let context) = node.value { return ImageBuild(context: context) }
        guard let inner = reader.object(node, fields.path("build"), of: "a build", known: AppSchema.build.names) else {
            return nil
        }
        var build = ImageBuild(context: reader.string(inner, "context") ?? ".")
        build.dockerfile = reader.string(inner, "dockerfile")
        build.target = reader.string(inner, "target")
        for (text, place) in limitedStrings(inner, "args") {
            if text.dropFirst().contains("=") {
                build.args.append(text)
            } else {
                reader.report(
                    place.path,
                    at: place.node.offset,
                    "invalid build argument \(quoted(text)): use KEY=value"
                )
            }
        }
        return build
    }
}

extension AppFile {
    static func node(of build: ImageBuild) -> JSONNode {
        var members = ObjectBuilder()
        members.add("context", .string(build.context))
        if let dockerfile = build.dockerfile { members.add("dockerfile", .string(dockerfile)) }
        if let target = build.target { members.add("target", .string(target)) }
        if !build.args.isEmpty { members.add("args", .strings(build.args)) }
        return members.node
    }
}
