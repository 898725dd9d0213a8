import Testing

@testable import StellarCLI

@Suite("Progress as lines")
struct ProgressModelTests {
    private func lines(_ events: [ProgressEvent]) -> [String] {
        var model = ProgressModel()
        return events.flatMap { model.apply($0) }
    }

    private func pull(
        _ layer: String,
        _ status: String,
        _ offset: Int64 = 0,
        _ total: Int64 = 0,
        of slot: String = "a.b.0",
        on node: String = "n1"
    ) -> ProgressEvent {
        ProgressEvent(
            name: slot,
            node: node,
            state: "pulling",
            image: "r/x:1@sha256:0123",
            layer: layer,
            layerStatus: status,
            offset: offset,
            total: total
        )
    }

    @Test("A line per change of state and per image, none per byte or layer")
    func plain() {
        #expect(
            lines([
                ProgressEvent(name: "a.b.0", node: "n1", state: "pulling"), pull("", "resolving"), pull("", "resolved"),
                pull("sha256:a", "downloading", 1, 2000), pull("sha256:b", "downloading", 1, 500),
                pull("sha256:a", "downloading", 900, 2000), pull("sha256:a", "done", 2000, 2000),
                pull("sha256:b", "exists", 0, 500), pull("", "done"),
                ProgressEvent(name: "a.b.0", state: "starting"), ProgressEvent(name: "a.b.0", state: "running"),
            ]) == [
                "a.b.0: pulling on n1", "r/x:1 on n1: pulling", "r/x:1 on n1: done (2.5 kB)", "a.b.0: starting on n1",
                "a.b.0: running on n1",
            ]
        )
    }

    @Test("Downloads are tracked per node, so progress never goes backwards")
    func nodesApart() {
        var model = ProgressModel()
        _ = model.apply(pull("l", "downloading", 900, 1000))
        _ = model.apply(pull("l", "downloading", 10, 1000, of: "a.b.1", on: "n2"))
        _ = model.apply(pull("m", "downloading", 5, .max, of: "a.b.2", on: "n2"))
        #expect(model.downloads.map(\.offset) == [900, 15])
    }

    @Test("A failure has its reason and the container's last lines")
    func failure() {
        var model = ProgressModel()
        let lines = model.apply(
            ProgressEvent(name: "a.b.0", state: "failed", message: "exit code 1", log: ["cannot open x", "bye"])
        )
        #expect(lines == ["a.b.0: failed: exit code 1", "a.b.0 | cannot open x", "a.b.0 | bye"])
        #expect(model.hasFailed)
    }

    @Test("Endless progress events use bounded memory")
    func bounded() {
        var model = ProgressModel()
        for number in 0..<(ProgressModel.limit + 50) {
            _ = model.apply(ProgressEvent(name: "s\(number)", state: "x", layer: "l", layerStatus: "y"))
        }
        #expect(model.rows.count == ProgressModel.limit)
        #expect(model.downloads.count == ProgressModel.limit)
        #expect(model.apply(ProgressEvent(name: "s1", state: "running")) == ["s1: running"])
    }
}
