import Glibc

@testable import StellarAPI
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
    fuzzLogSeeking(input)
    fuzzLogSearch(input)
}

/// Reads a log that has a record for each of the input's first bytes, and then the input itself. Seeking must not change the result.
private func fuzzLogSeeking(_ input: [UInt8]) {
    guard input.count >= 3 else { return }
    var bytes: [UInt8] = []
    for byte in input.dropFirst(3).prefix(64) {
        bytes += LogRecord.header(LogTime.bytes(Int64(byte)), .stdout, isEnd: byte % 3 > 0)
        bytes += Array(repeating: UInt8(ascii: "x"), count: Int(byte % 16) * 500) + [UInt8(ascii: "\n")]
    }
    let lines: [ArraySlice<UInt8>] = (bytes + input).split(
        separator: UInt8(ascii: "\n"),
        omittingEmptySubsequences: false
    )
    let path: String = "/tmp/stellar-fuzz-log-\(getpid())"
    defer { unlink(path) }
    var file: LogFile = LogFile(path, maximumBytes: .max, maximumFiles: 1)
    file.append(bytes + input)

    let times: LogTimeRange = LogTimeRange(since: Int64(input[0]), until: input[1] == 0 ? .max : Int64(input[1]))
    let all: [LogRecord] = lines.dropLast().map { LogRecord(line: $0) }.filter { times.contains($0.time) }
    let ends: [Int] = all.indices.filter { all[$0].isEnd }
    let count: Int = Int(input[2])
    let indexes: LogIndexCache = LogIndexCache()
    var reader: LogReader = LogReader(path, times: times, indexes: indexes)
    var read: [LogRecord] = []
    while case let records = reader.next(), !records.isEmpty { read += records }
    require(read == all, "a time range has all of its records")
    reader = LogReader(path, times: times, indexes: indexes)
    let tail: [LogRecord] = Array(all.dropFirst(ends.dropLast(count).last.map { $0 + 1 } ?? 0))
    require(reader.last(count) == tail, "a tail has the last lines")
}

/// Takes the first line as a pattern, and searches the rest for its texts.
private func fuzzLogSearch(_ input: [UInt8]) {
    let pattern: ArraySlice<UInt8> = input.prefix { $0 != UInt8(ascii: "\n") }
    guard let texts = LogLiterals(requiredBy: String(decoding: pattern, as: UTF8.self))?.texts else { return }
    let rest: ArraySlice<UInt8> = input[pattern.endIndex...]
    let literals: LogLiterals? = LogLiterals(texts, ignoresCase: false)
    let isFound: Bool = rest.withUnsafeBytes { literals?.occur(in: $0) == true }
    require(isFound == texts.contains { rest.firstRange(of: $0) != nil }, "a search finds its texts")
}
