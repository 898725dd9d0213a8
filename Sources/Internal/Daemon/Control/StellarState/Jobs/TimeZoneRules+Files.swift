package import StellarCore
import StellarSystem

extension TimeZoneRules {
    /// Loads a zone from this node's time zone database. `nil` and `UTC` need no database.
    package static func named(_ name: String?) throws -> TimeZoneRules {
        guard let name, name != "UTC" else { return .utc }
        guard isValidName(name), let bytes = ProcFile.bytes("/usr/share/zoneinfo/\(name)", limit: maximumFileBytes),
            let rules = TimeZoneRules(tzif: bytes)
        else {
            throw StellarError(
                .failedPrecondition,
                "unknown time zone \"\(name)\": check the name (such as Europe/Berlin), or install tzdata on the node"
            )
        }
        return rules
    }
}
