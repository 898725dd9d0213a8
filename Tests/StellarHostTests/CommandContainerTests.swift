import StellarCore
import Testing

@testable import StellarDaemon
@testable import StellarHost
@testable import StellarState

/// The containers of `sctl run`.
struct CommandContainerTests {
    @Test(arguments: [
        ("shop", "web"), (String(repeating: "a", count: 55), "main"), ("a", String(repeating: "b-", count: 28) + "b"),
    ])
    func runContainerIDsAreValidForLongNames(_ app: String, _ service: String) throws {
        let id = try ReplicaCommands.newID(app: app, service: service)
        #expect(ContainerID(id.description) == id && id.isTemporary)
        // Roles, isolation and the API socket go by the app in the id, so it must not become another app's name.
        #expect(id.app == app && service.hasPrefix(id.service))
    }

    @Test func runRejectsOverlongAppName() {
        let error = #expect(throws: StellarError.self) {
            try ReplicaCommands.newID(app: String(repeating: "a", count: 56), service: "b")
        }
        #expect(error?.message.contains("55") == true)
    }
}
