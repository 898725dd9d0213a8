public import StellarCore

// The API carries apps and services as JSON in the format of the app file, in fields named `spec`.

extension ApplicationCreateRequest {
    /// The maximum size of `spec`: 2 MiB. Any valid app fits if it is encoded without white space.
    public static let maximumSpecSize = 2 * AppFile.maximumAppSize
    /// The maximum number of JSON values in `spec`. This bounds the memory that is needed to decode and validate it.
    public static let maximumSpecValues = 50_000

    /// Creates a request to deploy an app.
    ///
    /// A number of replicas replaces earlier scaling only if it has changed, or if the service is in `statedReplicas`.
    public init(_ app: App) {
        self.init(AppSpec(app))
    }

    package init(_ submitted: AppSpec) {
        self.init()
        name = submitted.app.name
        spec = submitted.text
    }

    /// The app in `spec`, or `nil` if the spec is missing or cannot be decoded.
    ///
    /// The app is not validated, so use this only on a daemon's responses.
    public var decodedSpec: App? {
        try? AppFile.decodeStored(AppFile.document(Array(spec.utf8)))
    }
}

extension AppSpec {
    /// Decodes and validates the spec of a request.
    package init(request: ApplicationCreateRequest) throws(AppFileErrors) {
        try self.init(JSONNode(requestSpec: request.spec))
        // Access control checks the request's name against the apps that a login is limited to.
        guard app.name == request.name else {
            let message = "must be \"\(app.name)\", the name in the spec"
            throw AppFileErrors([AppFileError(path: "name", message: message)])
        }
    }
}

extension App {
    /// Decodes and validates the app of a request.
    ///
    /// - Throws: `AppFileErrors` with all errors and their paths in the app file. The daemon responds with `invalidArgument`.
    public init(request: ApplicationCreateRequest) throws(AppFileErrors) {
        self = try AppSpec(request: request).app
    }
}

extension RuntimeReplica {
    /// Creates a protobuf message from a service.
    public init(_ service: Service) {
        self.init()
        name = service.name
        image = service.image
        runtime = service.runtime
        snapshotter = service.snapshotter
        isJob = service.job != nil
        node = service.node ?? ""
        labels = service.labels.list
        endpoints = service.endpoints.map { RuntimeEndpoint($0) }
        spec = AppFile.node(of: service).text(indented: false)
    }

    /// The service in `spec`, or `nil` if the spec is missing or cannot be decoded.
    ///
    /// The service is not validated, so use this only on a daemon's responses.
    public var decodedSpec: Service? {
        try? AppFile.decodeStoredService(AppFile.document(Array(spec.utf8)))
    }
}

extension RuntimeEndpoint {
    /// Creates a protobuf message from an endpoint.
    public init(_ endpoint: Endpoint) {
        self.init()
        service = endpoint.service
        switch endpoint.protocol {
        case .tcp: self.protocol = .tcp
        case .udp: self.protocol = .udp
        case .http: self.protocol = .http
        }
        host = endpoint.host ?? ""
        port = UInt32(endpoint.port)
        tls = endpoint.http?.tls ?? false
        path = endpoint.http?.path ?? ""
    }
}

extension JSONNode {
    fileprivate init(requestSpec spec: String) throws(AppFileErrors) {
        let text: TextFile = TextFile(Array(spec.utf8))
        let bytes: [UInt8]
        do { bytes = try text.validated() } catch { throw AppFileErrors(error, in: text.bytes) }
        self = try AppFile.document(
            bytes,
            maximumSize: ApplicationCreateRequest.maximumSpecSize,
            maximumValues: ApplicationCreateRequest.maximumSpecValues
        )
    }
}

extension App {
    /// The value of a plan's `new_privileges`.
    package func newPrivileges(since old: App, of privileges: (Service) -> [String]) -> [String] {
        services.flatMap { service in
            let before = old.service(named: service.name).map(privileges) ?? []
            return privileges(service).filter { !before.contains($0) }.map { "\($0) (service \(service.name))" }
        }
    }
}
