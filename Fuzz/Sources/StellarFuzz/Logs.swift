@testable import StellarLogs
@testable import StellarState

/// Fuzzes container output, whose result must not depend on chunk sizes. Also parses the input as a log line and an event.
@Sendable func fuzzLog(_ input: [UInt8]) {
    require(input.starts(with: EventLog.parse(input[...]).text), "an event starts with its text")
    let time = LogTime.bytes(1_798_000_000_123_456_789)
    func log(_ size: Int) -> [UInt8] {
        var (splitter, log) = (LogSplitter(.stdout), [UInt8]())
        for start in stride(from: 0, to: input.count, by: size) {
            splitter.add(input[start..<min(start + size, input.count)], at: time, to: &log)
        }
        splitter.flush(at: time, isOver: true, to: &log)
        return log
    }
    let whole = log(max(input.count, 1))
    require(log(7) == whole, "the sizes of the pieces do not matter")
    var printed: [UInt8] = []
    for line in whole.split(separator: UInt8(ascii: "\n")) {
        let record = LogRecord(line: line)
        require(
            record.time > 0 && record.text.count <= LogSplitter.maximumText,
            "a line of a log has a time and a limit"
        )
        printed += record.text + (record.isEnd ? [UInt8(ascii: "\n")] : [])
    }
    let wanted = input.isEmpty || input.last == UInt8(ascii: "\n") ? input : input + [UInt8(ascii: "\n")]
    require(printed == wanted, "a log has what was printed")
    _ = LogRecord(line: input[...])
}
