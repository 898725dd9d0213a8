import FoundationEssentials
import StellarClient
import StellarTestKit
import Testing

/// Deploys `Examples/shop` on three nodes, in good and broken versions, while clients use it.
@Suite(
    .tags(.full, .soak, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .postgres, .shop),
    .timeLimit(.minutes(40))
)
struct ShopTests {
    /// The steps share one cluster, and the scheduled job runs during all of them.
    @Test func deployExitStatusReflectsWhetherAppIsServing() async throws {
        try await ShopLab.with { lab in
            try await firstDeployServes(lab)
            try await firstDeployThatIsNeverHealthyFails(lab)
            try await newVersionMigratesOnce(lab)
            try await unreachableVersionsAreRolledBack(lab)
            try await failedMigrationReplacesNothing(lab)
            try await slowStartLosesNoRequest(lab)
            try await deployJobsRunOnce(lab)
            try await daemonRestartsLoseNoRequest(lab)
            try await repeatedDeploysLoseNoRequest(lab)
            try await everyOrderIsShipped(lab)
            try await reportRunsOncePerMinute(lab)
            try await reportRunsOnRequest(lab)
            if Soak.minutes != nil { try await scheduleSurvivesItsNode(lab) }
        }
    }

    // MARK: Deploys

    private func firstDeployServes(_ lab: ShopLab) async throws {
        let printed = try await lab.deploy { $0.text.replace("0 3 * * *", with: "* * * * *") }
        #expect(printed.contains(ShopLab.url))
        #expect(printed.contains("Applying 001-create-tables.sql"))
        // No waiting or retrying: the deploy said that the app is serving.
        try lab.startClients()
        try await lab.expectServing(web: "1", api: "1", "after the first deploy")
        try await expectValue(lab.cluster.nodes[1].request(ShopLab.url)) { $0.contains("<h1>Shop</h1>") }
    }

    private func firstDeployThatIsNeverHealthyFails(_ lab: ShopLab) async throws {
        try await expectFailure(in: lab, saying: "404") { file, deadline in
            file.text = "name: blog\nservices:"
            file.set("image", of: "web", to: "shop/app:1")
            file.set("health_check", of: "web", to: "{port: 8080, path: /missing}")
            file.set("update", of: "web", to: "{progress_deadline: \(deadline)}")
        }
        _ = try await lab.cluster.nodes[0].run("rm", "blog")
    }

    private func newVersionMigratesOnce(_ lab: ShopLab) async throws {
        let web = try await lab.pushWeb(version: "2")
        let app = try await lab.pushApp(version: "2", additions: Self.countMigrations.merging(Self.addNote) { $1 })
        let printed = try await lab.deploy { file in
            file.text.replace("shop/web:1", with: web)
            file.text.replace("shop/app:1", with: app)
        }
        #expect(printed.contains("Applying 002-add-note.sql"))
        try await expectEqual(lab.query("SELECT count(*) FROM migration_runs"), ["1"])
        try await lab.expectServing(web: "2", api: "2", "after a deploy of all services")
    }

    private func unreachableVersionsAreRolledBack(_ lab: ShopLab) async throws {
        // web has no health check, and api has one.
        let loopback = try await lab.pushWeb(version: "loopback", listen: "127.0.0.1:8080")
        let wrongPort = try await lab.pushApp(version: "port", additions: ["gunicorn.conf.py": "bind = '0.0.0.0:9090'"])
        for (service, image, cause) in [("web", loopback, "127.0.0.1:8080"), ("api", wrongPort, ":9090")] {
            try await expectFailure(in: lab, saying: cause) { file, deadline in
                file.set("image", of: service, to: image)
                file.set("update", of: service, to: "{progress_deadline: \(deadline)}")
            }
            try await lab.expectServing(web: "2", api: "2", "after \(service) listened on \(cause)")
        }
    }

    private func failedMigrationReplacesNothing(_ lab: ShopLab) async throws {
        let migration = "SELECT pg_sleep(\(Soak.either(6, long: 12))); ALTER TABLE customers ADD name text;"
        let app = try await lab.pushApp(version: "broken", additions: ["migrations/003-broken.sql": migration])
        let web = try await lab.pushWeb(version: "broken")
        let printed = try await lab.deploy(expecting: 9) { file in
            file.set("image", of: "api", to: app)
            file.set("image", of: "web", to: web)
        }
        #expect(Self.error(in: printed).contains("pre_start"))
        #expect(printed.contains(#"relation "customers" does not exist"#))
        #expect(printed.contains("Full log: sctl jobs logs shop.api\n"))
        try await expectValue(lab.cluster.nodes[0].sctl("jobs", "logs", "shop.api")) {
            $0.contains("Applying 003-broken.sql")
        }
        try await expectValue(lab.cluster.nodes[0].sctl("logs", "shop")) { $0.contains("Applying 003-broken.sql") }
        try await lab.expectServing(web: "2", api: "2", "after a failed migration")
        try expectEmpty(lab.responses().filter { $0.web == "broken" || $0.api == "broken" })
        // The rollback did not run the migration of version 2 again.
        try await expectEqual(lab.query("SELECT count(*) FROM migration_runs"), ["1"])
    }

    private func slowStartLosesNoRequest(_ lab: ShopLab) async throws {
        // Longer than min_healthy_time, after which a replica without any check counts as ready.
        let image = try await lab.pushWeb(version: "3", startDelay: Soak.either(8, long: 20))
        try await lab.deploy { file in
            file.set("image", of: "web", to: image)
            file.set("update", of: "web", to: "{max_parallel: 2}")
        }
        try await lab.expectServing(web: "3", api: "2", "after a slow start")
    }

    private func deployJobsRunOnce(_ lab: ShopLab) async throws {
        _ = try await lab.query("CREATE TABLE seeds (id serial, version int)")
        func setSeed(in file: inout ShopFile, version: Int, status: Int) {
            let script =
                "import psycopg2; db = psycopg2.connect(host='db', user='postgres', password='change-me'); "
                + "db.cursor().execute('INSERT INTO seeds (version) VALUES (\(version))'); db.commit(); "
                + "print('Seeded version \(version)'); raise SystemExit(\(status))"
            file.set("image", of: "seed", to: "shop/app:1")
            file.set("process", of: "seed", to: #"{command: [python3, -c, "\#(script)"]}"#)
            file.set("job", of: "seed", to: "{retries: 0}")
        }
        try await lab.deploy { setSeed(in: &$0, version: 1, status: 0) }
        try await expectEqual(lab.query("SELECT version FROM seeds"), ["1"])

        let app = try await lab.pushApp(version: "3")
        let printed = try await lab.deploy(expecting: 9) { file in
            setSeed(in: &file, version: 2, status: 7)
            file.set("image", of: "api", to: app)
        }
        #expect(Self.error(in: printed).contains("seed"))
        #expect(printed.contains("Seeded version 2"))
        #expect(printed.contains("Full log: sctl logs shop.seed.0\n"))
        try await expectValue(lab.cluster.nodes[0].sctl("logs", "shop.seed.0")) { $0.contains("Seeded version 2") }
        try await lab.expectServing(web: "3", api: "2", "after a failed job")
        try expectEmpty(lab.responses().filter { $0.api == "3" })

        // Only api is replaced, so nginx goes on using the address that it looked up when it started.
        try await lab.deploy { file in
            setSeed(in: &file, version: 3, status: 0)
            file.set("image", of: "api", to: app)
        }
        try await lab.expectServing(web: "3", api: "3", "after a deploy of api")
    }

    private func daemonRestartsLoseNoRequest(_ lab: ShopLab) async throws {
        for node in lab.cluster.nodes {
            await node.stop()
            try await lab.expectServing(web: "3", api: "3", "while the daemon of \(node.name) is down")
            try await node.start()
            try await lab.cluster.seeEachOther()
        }
        try await lab.expectServing(web: "3", api: "3", "after all daemons restarted")
    }

    /// The earlier steps have replaced replicas in three deploys. The long form adds 20.
    private func repeatedDeploysLoseNoRequest(_ lab: ShopLab) async throws {
        var versions = ["web": "3", "api": "3"]
        for number in 0..<Soak.either(0, long: 20) {
            let version = "\(number + 4)"
            let service = number % 4 == 3 ? "web" : "api"
            let image = try await service == "web" ? lab.pushWeb(version: version) : lab.pushApp(version: version)
            try await lab.deploy { $0.set("image", of: service, to: image) }
            versions[service] = version
            try await lab.expectServing(web: versions["web"] ?? "", api: versions["api"] ?? "", "version \(version)")
        }
        // No deploy, rollback or restart has run a version of the job a second time.
        try await expectEqual(lab.query("SELECT version FROM seeds ORDER BY id"), ["1", "2", "3"])
    }

    func everyOrderIsShipped(_ lab: ShopLab) async throws {
        let responses = try await lab.stopClients()
        print("\(responses.count) requests")
        #expect(responses.filter { !$0.succeeded }.isEmpty)
        try await eventually("the worker has shipped all orders", every: .milliseconds(200)) {
            try await lab.query("SELECT id FROM orders WHERE status <> 'shipped'").isEmpty
        }
        // An extra row would be a POST that was sent twice.
        let acknowledged = responses.filter { $0.method == "POST" }.map { String($0.detail) }
        try await expectEqual(Set(lab.query("SELECT id FROM orders")).symmetricDifference(acknowledged), [])
    }

    // MARK: The scheduled job

    private func report(on node: ShopLab.Node) async throws -> JobSummary {
        let text = try await node.sctl("jobs", "list", "shop.report", "--output", "json")
        return try #require(try JSONDecoder().decode(Listing<JobSummary>.self, from: Data(text.utf8)).knownItems.first)
    }

    /// The minute of each report, counted from 1970.
    private func reportMinutes(_ lab: ShopLab) async throws -> [Int] {
        let rows = try await lab.query("SELECT floor(extract(epoch FROM created_at) / 60) FROM reports ORDER BY id")
        return rows.compactMap { Int($0) }
    }

    private func reportRunsOncePerMinute(_ lab: ShopLab) async throws {
        let minutes = try await eventually("the job has run three times", within: .seconds(400), every: .seconds(1)) {
            let minutes = try await reportMinutes(lab)
            return minutes.count >= 3 ? minutes : nil
        }
        // The first run may be late, because it waits for the first deploy.
        #expect(Array(minutes.dropFirst()) == Array(minutes[1]..<minutes[1] + minutes.count - 1))
        for node in lab.cluster.nodes {
            try await eventually("\(node.name) lists the latest run", every: .milliseconds(300)) {
                let run = try await report(on: node).runs.first
                let count = try await reportMinutes(lab).count
                return run?.number == count && run?.state == .succeeded && run?.trigger == "schedule"
            }
        }
    }

    private func reportRunsOnRequest(_ lab: ShopLab) async throws {
        // Without the schedule, no other run can get in the way.
        try await lab.deploy { $0.set("job", of: "report", to: "{manual: true}") }
        let node = lab.cluster.nodes[0]
        try await eventually("no run is in progress", every: .milliseconds(200)) {
            try await report(on: node).runs.first?.state != .running
        }
        let count = try await reportMinutes(lab).count
        let orders = try await lab.query("SELECT count(*) FROM orders")[0]
        let line = "Report \(count + 1): \(orders) orders"
        try await expectValue(node.sctl("jobs", "run", "shop.report")) { $0.contains(line) }
        try await expectEqual(reportMinutes(lab).count, count + 1)
        try await expectEqual(report(on: node).runs.first?.trigger, "manual")
        for other in lab.cluster.nodes {
            try await eventually("\(other.name) shows the run's output", every: .milliseconds(200)) {
                try await other.sctl("jobs", "logs", "shop.report").contains(line)
            }
        }
    }

    private func scheduleSurvivesItsNode(_ lab: ShopLab) async throws {
        let database = try await lab.databaseNode()
        let others = lab.cluster.nodes.filter { $0 !== database }
        try await lab.deploy { file in
            file.set("job", of: "report", to: #"{schedule: "* * * * *"}"#)
            file.set("placement_preference", of: "report", to: "{node_ids: \(others.map(\.name))}")
        }
        let name = try await report(on: database).node
        try await #require(others.first { $0.name == name }).losePower()
        let count = try await reportMinutes(lab).count
        try await eventually("the job runs twice on another node", within: .seconds(400), every: .seconds(1)) {
            try await reportMinutes(lab).count >= count + 2
        }
    }

    // MARK: Helpers

    private static let addNote = ["migrations/002-add-note.sql": "ALTER TABLE orders ADD note text;"]

    /// Makes `migrate.py` add a row to `migration_runs` each time it runs.
    private static let countMigrations = [
        "migrate.py": """
        with transaction() as cursor:
            cursor.execute("CREATE TABLE IF NOT EXISTS migration_runs (); INSERT INTO migration_runs DEFAULT VALUES")
        """
    ]

    /// The final error message, without the progress before it.
    private static func error(in printed: String) -> Substring {
        printed.firstRange(of: "Error: ").map { printed[$0.lowerBound...] } ?? ""
    }

    /// Deploys a version that never becomes ready, and expects exit status 9 with an error that names the cause.
    ///
    /// - Parameter change: gets the value for `progress_deadline`. On a busy machine, a short deadline can pass before the
    ///   process listens at all, so the deploy is repeated with longer ones.
    private func expectFailure(
        in lab: ShopLab,
        saying cause: String,
        _ change: (inout ShopFile, String) -> Void
    ) async throws {
        for deadline in ["5s", "20s", "80s"] {
            let printed = try await lab.deploy(expecting: 9) { change(&$0, deadline) }
            // The log lines are those of the failed version, which never got a request.
            #expect(!printed.contains("/api/orders"))
            // The cause has to be in the message itself, not only in the log lines that follow it.
            if Self.error(in: printed).split(separator: "\n").prefix(2).joined().contains(cause) { return }
        }
        Issue.record("the error does not mention \(cause)")
    }
}
