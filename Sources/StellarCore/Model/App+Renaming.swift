extension App {
    /// The app under another name. Its commands and variables refer to its own services.
    package func renamed(to newName: String) -> App {
        func rename(_ texts: inout [String]) { texts = texts.map { replacingServiceNames(in: $0, app: newName) } }
        var copy = self
        copy.name = newName
        for index in services.indices {
            rename(&copy.services[index].process.env)
            rename(&copy.services[index].process.args)
            rename(&copy.services[index].process.command)
            guard var commands = services[index].backup.commands else { continue }
            rename(&commands.dump)
            rename(&commands.restore)
            copy.services[index].backup = .dump(commands)
        }
        return copy
    }

    /// Replaces the app's name in DNS names such as `shop.db.stellar`.
    private func replacingServiceNames(in text: String, app newName: String) -> String {
        var (result, rest) = ("", text[...])
        while !rest.isEmpty {
            let word = rest.prefix { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "." }
            let isOwn = word.hasPrefix("\(name).") && (word.hasSuffix(".stellar") || word.hasSuffix(".stellar."))
            result += isOwn ? newName + word.dropFirst(name.count) : String(word)
            result += rest[word.endIndex...].prefix(1)
            rest = rest[word.endIndex...].dropFirst()
        }
        return result
    }
}

extension ContainerID {
    /// The same ID in another app.
    package func moved(to app: String) -> ContainerID { ContainerID(app: app, service: service, replica: replica) }
}

extension VolumeID {
    /// The same ID in another app.
    package func moved(to app: String) -> VolumeID {
        replica.map { VolumeID(replica: $0.moved(to: app), name: name) } ?? VolumeID(app: app, name: name)
    }
}
