import StellarClient
import StellarCore
import Testing

struct GlobalDataWarningTests {
    /// An app whose `web` depends on a global database.
    private var app: App {
        var db = Service(name: "db", image: "postgres")
        db.isGlobal = true
        db.volumes = [Volume(name: "data", destination: "/data", scope: .replica)]
        var web = Service(name: "web", image: "shop")
        web.dependsOn = ["db": .started]
        return App(name: "shop-berlin", services: [db, web])
    }

    @Test func namesTheUsersAndTheSteps() {
        var app = app
        app.services[1].preStart = [PreStartStep(command: ["migrate"])]
        let expected =
            "db is global, so each of its replicas has separate data: web will connect to any of them, and a step or job "
            + "of web will change only one. To run a whole app at each location, use sites: `sctl deploy --sites`"
        #expect(app.warningsAboutGlobalData == [expected])
    }

    @Test func aSiteIsNotToldToUseSites() {
        var app = app
        app.labels[Site.appLabel] = "berlin"
        #expect(app.warningsAboutGlobalData.map { $0.hasSuffix("any of them. Run one replica") } == [true])
    }

    @Test func needsAGlobalServiceWithDataAndUsers() {
        var replicated = app
        replicated.services[0].isGlobal = false
        var readOnly = app
        readOnly.services[0].volumes[0].readOnly = true
        var unused = app
        unused.services[1].dependsOn = [:]
        for app in [replicated, readOnly, unused] { #expect(app.warningsAboutGlobalData.isEmpty) }
    }
}
