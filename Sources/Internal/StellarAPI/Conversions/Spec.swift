public import StellarCore

// The API carries apps and services as JSON in the format of the app file, in fields named `spec`.

extension ApplicationCreateRequest {
    /// The maximum size of `spec`: 2 MiB. Any valid app fits if it is encoded without white space.
    public static let maximumSpecSize = 2 * AppFile.maximumAppSize
    /// The maximum number of JSON values in `spec`. This bounds the memory that is needed to decode and validate it.
    public static let maximumSpecValues = 50_000

    /// Creates a request to deploy an app.
    ///
    /// The request sets each service's replica count explicitly, which overrides any earlier scaling.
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
    /// Decodes and validates a request, which has either a spec or the fields of the original Stellar.
    package init(request: ApplicationCreateRequest) throws(AppFileErrors) {
        guard !request.spec.isEmpty else {
            self = try OriginalFormatReader.spec(of: request)
            return
        }
        guard request.labels.isEmpty, request.services.isEmpty else {
            throw AppFileErrors([AppFileError(path: "spec", message: "cannot be combined with labels or services")])
        }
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

extension RuntimeService {
    /// Creates a protobuf message from a service. It sets both `spec` and the fields that the original Stellar's
    /// clients read.
    public init(_ service: Service) {
        self.init(inOriginalFormat: service)
        spec = AppFile.node(of: service).text(indented: false)
    }

    /// The service in `spec`, or `nil` if the spec is missing or cannot be decoded.
    ///
    /// The service is not validated, so use this only on a daemon's responses.
    public var decodedSpec: Service? {
        try? AppFile.decodeStoredService(AppFile.document(Array(spec.utf8)))
    }
}

extension Service {
    /// Decodes and validates the service in a request: its spec, or else the fields of the original Stellar.
    ///
    /// - Throws: `AppFileErrors` with all errors; paths begin with `service`. The daemon responds with `invalidArgument`.
    public init(_ message: RuntimeService) throws(AppFileErrors) {
        if message.spec.isEmpty {
            self = try OriginalFormatReader.service(of: message)
        } else {
            self = try AppFile.decodeService(JSONNode(requestSpec: message.spec))
        }
    }
}

extension JSONNode {
    fileprivate init(requestSpec spec: String) throws(AppFileErrors) {
        self = try AppFile.document(
            Array(spec.utf8),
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
