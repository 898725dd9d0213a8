import ArgumentParser

struct ApplicationsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "applications",
        abstract: "Apps: create, delete, list, inspect, restart, scale, roll out and back.",
        subcommands: [
            ApplicationsList.self, ApplicationsCreate.self, ApplicationsDelete.self, ApplicationsInspect.self,
            ApplicationsRestart.self, ApplicationsStop.self, ApplicationsStart.self, ApplicationsScale.self,
            ApplicationsRolloutGroup.self, ApplicationsHistory.self,
            ApplicationsRollback.self, ApplicationsRebalance.self,
        ],
        aliases: ["apps", "app"]
    )
}

/// Validates an argument that names an app, a service or a replica.
enum ApplicationName {
    static func required(_ name: String?) throws -> String {
        guard let name, !name.isEmpty else { throw ValidationError("you must specify an application name") }
        return name
    }
}
