@testable import StellarGateway

/// The input is a request's method, target, Host, Origin, Authorization and body, one on each line.
@Sendable func fuzzGateway(_ input: [UInt8]) {
    let lines = input.split(separator: UInt8(ascii: "\n"), maxSplits: 5, omittingEmptySubsequences: false)
    guard lines.count == 6 else { return }
    let texts = lines.map { String(decoding: $0, as: UTF8.self) }
    let request = GatewayRequest(
        method: texts[0],
        target: texts[1],
        host: texts[2],
        origin: texts[3],
        authorization: texts[4],
        body: Array(lines[5])
    )
    _ = request.token
    if (try? request.checkOrigin(node: "node", publishedHost: "stellar.test")) != nil {
        require(texts[3].hasPrefix("http"), "only the gateway's own origin is accepted")
    }
    for route in Route.all where route.matches(request.path) { _ = try? route.arguments(of: request) }
}
