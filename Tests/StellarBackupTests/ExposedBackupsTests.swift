import StellarState
import Testing

struct ExposedBackupsTests {
    @Test func eachRotationExposesTheBackupsAndPasswordsBeforeIt() throws {
        var settings = BackupSettings(location: BackupLocation(url: "/first", password: "one"), series: 1)
        #expect(settings.exposure(now: 100) == nil)
        settings.predatesRotation = true
        var next = BackupSettings(location: BackupLocation(url: "/second", password: "two"), series: 1)
        next.exposed = settings.exposure(now: 100)
        let first = try #require(next.exposure(now: 200))
        #expect(first.passwords == ["one"] && first.includes(anyOf: [99, 150]) && !first.includes(anyOf: [100, 150]))
        next.predatesRotation = true
        let second = try #require(next.exposure(now: 200))
        #expect(second.passwords == ["one", "two"] && second.includes(anyOf: [150]))
    }
}
