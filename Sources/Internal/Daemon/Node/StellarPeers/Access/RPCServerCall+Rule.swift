import StellarAPI
import StellarCore
import StellarRPC
package import SwiftProtobuf

/// The parts of a method's `MethodRule` that need its decoded messages.
extension RPCServerCall {
    /// Records the request's subject for the log, and checks that the caller's login covers the apps that it targets.
    ///
    /// - Parameter request: The only request, or the `start` of the first one.
    package func accept(_ request: some Message) throws {
        let rule: MethodRule = .of(method)
        if let text = rule.subject?.value(in: request) { subject = text }
        // Fast path: most calls come from nodes, whose role is unrestricted.
        guard rule.access != .role(.node), caller.isLimited else { return }
        switch rule.scope {
        case .open: break
        case .subject: try caller.checkApps([subject])
        case .named(let names): try caller.checkApps(names.value(in: request) ?? [])
        case .cluster:
            let apps: String = caller.identity?.apps.joined(separator: ", ") ?? ""
            throw StellarError(
                .permissionDenied,
                "this login is limited to the apps \(apps), and this command covers the whole cluster; use a login without --apps"
            )
        }
    }

    /// The part of a response that is about the caller's apps.
    package func visiblePart<Response: Message>(of response: Response) throws -> Response {
        guard let filter = MethodRule.of(method).filter, caller.isLimited, let login = caller.identity else {
            return response
        }
        return try filter.visiblePart(of: response, to: login)
    }
}
