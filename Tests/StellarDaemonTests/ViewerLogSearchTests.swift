import FoundationEssentials
import StellarAPI
import StellarState
import SwiftProtobuf
import Testing

@testable import StellarDaemon

struct ViewerLogSearchTests {
    private func found(_ text: String) -> [String] {
        let literals = LogLiterals([Array(text.utf8)], ignoresCase: false)
        let logs = ViewerLogs(literals: literals) { _ in SecretMask(values: [Array("hunter2-and-more".utf8)]) }
        let lines = ["first", "pw=hunter2-and-more", #"runc run failed: exec: "hunter3": permission denied"#, "last"]
        let records = lines.map { line in ReplicaLogRecord.with { $0.text = Data(line.utf8) } }
        return logs.masking(records).map { String(decoding: $0.text, as: UTF8.self) }
    }

    @Test func aSearchSeesOnlyMaskedText() {
        #expect(found("pw=(secret)") == ["first", "pw=(secret)"])
        for guess in ["pw=h", "pw=x", "hunter2", "hunter3"] { #expect(found(guess) == ["first"]) }
    }
}
