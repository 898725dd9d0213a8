import Testing

@testable import StellarCore

@Suite struct FieldChangeTests {
    private func changes(from old: Service, to new: Service) -> [String] {
        new.fieldChanges(since: old).map { "\($0.field): \($0.old ?? "-") > \($0.new ?? "-")" }
    }

    @Test func nestedFieldsAreListedWithTheirValues() {
        var old = Service(name: "web", image: "web:1")
        old.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
        old.process.workdir = "/old"
        var new = old
        new.image = "web:2"
        new.endpoints[0].port = 8080
        new.process.workdir = nil
        new.process.args = ["serve"]
        #expect(changes(from: old, to: old).isEmpty)
        #expect(
            changes(from: old, to: new) == [
                "endpoints[0].port: 80 > 8080", #"image: "web:1" > "web:2""#, #"process.args: - > ["serve"]"#,
                #"process.workdir: "/old" > -"#,
            ]
        )
    }

    @Test func secretsAreMasked() {
        var old = Service(name: "web", image: "web:1")
        old.process.env = ["SAME=hunter2", "CHANGED=hunter2", "REMOVED=hunter2"]
        old.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
        old.endpoints[0].http = Endpoint.HTTP()
        var new = old
        new.process.env = ["SAME=hunter2", "CHANGED=\u{301}hunter3=x"]
        new.endpoints[0].http?.users = ["alice": "hunter2"]
        new.preStart = [PreStartStep(command: ["migrate"])]
        new.preStart[0].env = ["TOKEN=hunter2"]
        #expect(
            changes(from: old, to: new) == [
                "endpoints[0].config.basic_auth.alice: - > (secret)", #"pre_start[0].command: - > ["migrate"]"#,
                "pre_start[0].env.TOKEN: - > (secret)", "process.env.CHANGED: (secret) > (secret)",
                "process.env.REMOVED: (secret) > -",
            ]
        )
    }

    @Test func anEmptyObjectIsListedOnlyIfItIsAddedOrRemoved() {
        let service = Service(name: "web", image: "web:1")
        var job = service
        job.job = JobPolicy()
        var retrying = job
        retrying.job?.retries = 2
        #expect(changes(from: service, to: job) == ["job: - > {}"])
        #expect(changes(from: job, to: retrying) == ["job.retries: - > 2"])
    }
}
