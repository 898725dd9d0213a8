/// An app as a user submitted it: the app, and which of its services do not state a number of replicas.
///
/// A deploy keeps the current number of replicas of those services, so that it does not undo `sctl apps scale`.
package struct AppSpec: Sendable, Hashable {
    package var app: App
    package var servicesWithoutReplicas: Set<String> = []
    /// The services that a deploy does not remove although ``app`` lacks them: those of inactive compose profiles.
    package var inactiveServices: Set<String> = []

    /// Creates a spec that states the number of replicas of every service.
    package init(_ app: App) {
        self.app = app
    }

    /// The member that marks a definition from which `sctl apps inspect` has removed values.
    package static let hiddenValuesMark: String = "values_hidden"

    /// Validates an app file, or the `definition` in the output of `sctl apps inspect --format json`. The offsets in `parsed`
    /// must point into `bytes`.
    package init(file bytes: [UInt8], parsed: JSONNode) throws(AppFileErrors) {
        let definition = parsed["definition"].flatMap { $0.objectMembers == nil ? nil : $0 }
        guard (definition ?? parsed)[Self.hiddenValuesMark] == nil else {
            let advice: Remedy = Remedy("apps", "inspect", "APP", "--format", "file")
            let message: String =
                "this definition lacks values, such as those of variables; get all of it with \(advice)"
            throw AppFileErrors([AppFileError(path: "", message: message)])
        }
        try self.init(definition ?? parsed, bytes: bytes)
    }

    /// Decodes and validates a document. Without `bytes`, errors have no line and column.
    package init(_ document: JSONNode, bytes: [UInt8]? = nil) throws(AppFileErrors) {
        var decoder = AppDecoder()
        let app = decoder.app(document)
        let errors = decoder.reader.errors(in: bytes)
        guard errors.isEmpty, let app else { throw AppFileErrors(errors) }
        let size = AppFile.node(of: app).text(indented: false).utf8.count
        guard size <= AppFile.maximumAppSize else {
            let message = "the app has \(size) bytes (without white space); the limit is \(AppFile.maximumAppSize)"
            throw AppFileErrors([AppFileError(path: "", message: message)])
        }
        self.app = app
        servicesWithoutReplicas = decoder.servicesWithoutReplicas
        inactiveServices = decoder.inactiveServices
    }

    /// The spec as an app file without white space. Unlike ``AppFile/encode(_:)``, it keeps a stated `"replicas": 1`.
    package var text: String {
        let services = app.services.map { service in
            let node = AppFile.node(of: service)
            let statesDefault =
                service.replicas == 1 && !service.isGlobal && !servicesWithoutReplicas.contains(service.name)
            guard statesDefault, case .object(let members) = node.value else { return node }
            return JSONNode(.object(members + [JSONNode.Member("replicas", JSONNode(.number("1")))]))
        }
        return AppFile.node(of: app, services: services, inactive: inactiveServices.sorted()).text(indented: false)
    }
}
