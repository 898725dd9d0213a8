import StellarCore

/// Turns parsed files into one document: interpolates and normalizes them, follows `include` and `extends`, and merges.
struct ModelReader {
    private static let maximumChain = 32

    let context: LoadContext
    /// The directory that relative paths in the result refer to.
    let projectDirectory: String
    /// The directory that relative paths in the files refer to.
    var directory: String
    var variables: [String: String]
    /// The files and services that led here through `include` and `extends`.
    var chain: [String] = []

    func model(of files: [ParsedFile]) -> JSONNode {
        var model: JSONNode?
        for file in files {
            for document in file.documents {
                // Each merge copies the model so far.
                guard context.charge(model?.approximateSize ?? 0, at: document.root.offset) else { break }
                var root = normalized(document)
                for entry in Located(root, path: "")["include"]?.items ?? [] {
                    guard context.charge(model?.approximateSize ?? 0, at: entry.node.offset) else { break }
                    guard let included = include(entry, from: file.path) else { continue }
                    model = model.map { Merge.merge(included, into: $0) } ?? included
                }
                root[key: "include"] = nil
                let scope = Scope(file: file.path, root: root, resets: document.resets, included: model)
                root = Located(root, path: "").mapMembers { section, entries in
                    guard Normalizer.serviceSections.contains(section) else { return entries.node }
                    return entries.mapMembers { extended($1, named: $0, section: section, in: scope) }
                }
                model = model.map { Merge.merge(root, into: document.resets.apply(to: $0)) } ?? root
            }
        }
        return model ?? JSONNode(.object([]))
    }

    private func normalized(_ document: ParsedFile.Document) -> JSONNode {
        let root = context.interpolate(Located(document.root, path: ""), variables: variables) ?? document.root
        return normalizer.document(Located(root, path: ""))
    }

    private var normalizer: Normalizer {
        Normalizer(context: context, projectDirectory: projectDirectory, directory: directory, home: variables["HOME"])
    }

    /// The absolute path of a file that another one refers to.
    private func localPath(_ place: Located) -> String? {
        guard let text = context.text(of: place) else { return nil }
        guard !LexicalPath.isRemote(text) else {
            return context.reject(place, "remote compose files are not supported; download the file and use its path")
        }
        return normalizer.path(place)?.scalarText.map { LexicalPath.absolute($0, in: projectDirectory) }
    }

    /// A reader for the next link of the chain, unless that makes a cycle.
    private func following(_ link: String, at place: Located) -> ModelReader? {
        guard !chain.contains(link) else { return context.reject(place, "this reference forms a cycle; remove it") }
        guard chain.count < Self.maximumChain else {
            return context.reject(place, "include and extends are nested more than \(Self.maximumChain) levels deep")
        }
        var reader = self
        reader.chain.append(link)
        return reader
    }

    // MARK: include

    private func include(_ entry: Located, from file: String) -> JSONNode? {
        let places = (entry["path"] ?? entry).items
        let paths = places.compactMap(localPath)
        guard let first = paths.first, paths.count == places.count, var reader = following(file, at: entry) else {
            return nil
        }
        reader.directory = entry["project_directory"].flatMap(localPath) ?? LexicalPath.parent(of: first)
        let envFiles = entry["env_file"]?.items.compactMap(localPath).map(context.path) ?? []
        reader.variables = context.variables(
            variables,
            addingFiles: envFiles,
            orDefaultIn: reader.directory,
            for: entry
        )
        var model = reader.model(of: zip(paths, places).compactMap { context.parse($0, for: $1) })
        model[key: "name"] = nil
        return reader.withOwnDefaults(model)
    }

    /// Fills in what an included project takes from its own directory and `.env`: build contexts, and variables without values.
    private func withOwnDefaults(_ model: JSONNode) -> JSONNode {
        func resolved(_ entry: Located) -> JSONNode {
            var node: JSONNode = entry.node
            node[key: "environment"] = entry["environment"]?.mapMembers { name, value in
                guard value.node.value == .null, variables[name] != nil else { return value.node }
                return context.use(name, from: variables).map { value.node.with(.string($0)) }
            }
            node[key: "pre_start"] = entry["pre_start"]?.mapItems(resolved)
            node[key: "build"]?.setDefault(
                .string(LexicalPath.relative(directory, to: projectDirectory)),
                forKey: "context"
            )
            return node
        }
        return Located(model, path: "").mapMembers { section, entries in
            if Normalizer.serviceSections.contains(section) { return entries.mapMembers { resolved($1) } }
            guard section == "configs" else { return entries.node }
            return entries.mapMembers { _, config in
                guard let name = config.node[key: "environment"]?.scalarText, variables[name] != nil else {
                    return config.node
                }
                return ModelResolver.config(config, variables: variables, context: context)
            }
        }
    }

    // MARK: extends

    /// The services that `extends` can refer to without naming a file.
    private struct Scope {
        var file: String
        var resets: ResetTree
        var services: [[String]: Located] = [:]

        init(file: String, root: JSONNode, resets: ResetTree, included: JSONNode?) {
            self.file = file
            self.resets = resets
            for document in [included, root].compactMap({ $0 }) {
                for section in Normalizer.serviceSections {
                    for member in document[key: section]?.objectMembers ?? [] {
                        services[[section, member.name]] = Located(member.node, path: "\(section).\(member.name)")
                    }
                }
            }
        }
    }

    private func extended(_ service: Located, named name: String, section: String, in scope: Scope) -> JSONNode {
        guard let reference = service["extends"] else { return service.node }
        var own = service.node
        own[key: "extends"] = nil
        guard let reader = following("\(scope.file) \(section) \(name)", at: reference),
            let base = reader.base(reference, section: section, in: scope),
            context.charge(base.approximateSize, at: reference.node.offset)
        else { return own }
        let merged = Merge.merge(own, into: scope.resets[section][name].apply(to: base), path: [section, name])
        return own.with(merged.value)
    }

    private func base(_ reference: Located, section: String, in scope: Scope) -> JSONNode? {
        guard let name = context.text(of: reference["service"] ?? reference) else { return nil }
        var reader = self
        var scope = scope
        if let place = reference["file"] {
            guard let path = localPath(place), let file = context.parse(path, for: place) else { return nil }
            reader.directory = LexicalPath.parent(of: path)
            let root = file.documents.reduce(JSONNode(.object([]))) {
                Merge.merge(reader.normalized($1), into: $1.resets.apply(to: $0))
            }
            scope = Scope(file: path, root: root, resets: file.documents.last?.resets ?? ResetTree(), included: nil)
        }
        for section in [section, "services"] {
            guard let service = scope.services[[section, name]] else { continue }
            return reader.extended(service, named: name, section: section, in: scope)
        }
        return context.reject(
            reference,
            "there is no service \(quoted(name)) in \(context.displayName(of: scope.file))"
        )
    }
}
