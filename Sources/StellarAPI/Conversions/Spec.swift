public import StellarCore

// The API carries apps and services as JSON in the format of the app file, in fields named `spec`.

extension ApplicationCreateRequest {
    /// The most bytes of a spec in a request. A valid app fits if it is written without white space.
    public static let maximumSpecSize = 2 * AppFile.maximumAppSize
    /// The most JSON values of a spec in a request. Two bytes of JSON can take hundreds of bytes to decode and report.
    public static let maximumSpecValues = 50_000

    /// Creates a request that deploys an app with exactly its numbers of replicas.
    public init(_ app: App) {
        self.init(AppSpec(app))
    }

    package init(_ submitted: AppSpec) {
        self.init()
        name = submitted.app.name
        spec = submitted.text
    }

    /// The app in a daemon's response, which is not validated again. nil if the spec is missing or cannot be decoded.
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
    /// Creates the message of a service, with its spec and with the fields that the original's clients read.
    public init(_ service: Service) {
        self.init(inOriginalFormat: service)
        spec = AppFile.node(of: service).text(indented: false)
    }

    /// The service in a daemon's response, which is not validated again. nil if the spec is missing or cannot be decoded.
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
