import NIOCore
import StellarRPC

@testable import StellarAPI
@testable import StellarCore

/// Fuzzes a create request. Any request that passes the check must decode and convert without trapping.
@Sendable func fuzzRequest(_ input: [UInt8]) {
    let create = StellarMethods.Application.create
    guard (try? RequestCheck().check(ByteBuffer(bytes: input), of: create)) != nil,
        let request = try? ApplicationCreateRequest(serializedBytes: input), let app = try? App(request: request)
    else { return }
    if let provenance = Provenance(request.provenance) {
        require(ApplicationProvenance(provenance).commit == request.provenance.commit, "a commit keeps its text")
    }
    // A valid app must round-trip through its protobuf message.
    let copy = try? App(request: ApplicationCreateRequest(app))
    require(copy == app, "an app is the same after a conversion to a message and back")
}

/// Fuzzes the JSON spec of an app or service, through both the request decoder and the decoder for stored specs.
@Sendable func fuzzSpec(_ input: [UInt8]) {
    var request = ApplicationCreateRequest()
    request.spec = String(decoding: input, as: UTF8.self)
    if let service = ServiceExtension.decode(input) { _ = ServiceExtension.encode(service) }
    guard let stored = request.decodedSpec else { return }
    require(ApplicationCreateRequest(stored).decodedSpec == stored, "a stored app is the same after it is stored again")
    request.name = stored.name
    guard let app = try? App(request: request) else { return }
    require(app == stored, "both decoders give the same app")
    for service in app.services {
        let copy = ServiceExtension.decode(ServiceExtension.encode(service))
        require(copy == service, "the decoder for stored services accepts every valid service")
    }
}
