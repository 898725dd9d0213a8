import FoundationEssentials
import Glibc
import StellarLogs
import StellarTestKit
import Testing

/// Tests the container log format, log rotation, and the `stellar-log` binary.
@Suite struct LogFileTests {
    private static let second: Int64 = 1_000_000_000

    private static func line(_ number: Int, _ text: String) -> [UInt8] {
        LogRecord.header(LogTime.bytes(Int64(number) * second), .stdout, isEnd: true) + Array("\(text)\n".utf8)
    }

    private static func texts(_ records: [LogRecord]) -> [String] {
        records.map { String(decoding: $0.text, as: UTF8.self) }
    }

    @Test func timestampsMatchCalendar() {
        let known: [(Int64, String)] = [
            (0, "1970-01-01T00:00:00.000000000Z"), (951_782_399, "2000-02-28T23:59:59.000000000Z"),
            (951_782_400, "2000-02-29T00:00:00.000000000Z"), (1_709_251_200, "2024-03-01T00:00:00.000000000Z"),
            (1_798_761_599, "2026-12-31T23:59:59.000000000Z"), (4_102_444_800, "2100-01-01T00:00:00.000000000Z"),
        ]
        for (seconds, text) in known {
            #expect(String(decoding: LogTime.bytes(seconds * Self.second), as: UTF8.self) == text)
            #expect(Array(text.utf8).withUnsafeBytes(LogTime.parse) == seconds * Self.second)
        }
        for day in stride(from: Int64(0), to: 100_000, by: 13) {
            let time = day * 86_400 * Self.second + day
            #expect(LogTime.bytes(time).withUnsafeBytes(LogTime.parse) == time)
        }
        for text in ["", "2026-12-23", "2026-13-01T00:00:00.000000000Z", "2026-12-23T14:29:36,123456789Z"] {
            #expect(Array(text.utf8).withUnsafeBytes(LogTime.parse) == nil)
        }
    }

    @Test func splitsChunkedOutputIntoLines() {
        var (splitter, log) = (LogSplitter(.stderr), [UInt8]())
        let time = LogTime.bytes(Self.second)
        for piece in ["on", "e\ntwo\n\nth", "ree"] { splitter.add(Array(piece.utf8)[...], at: time, to: &log) }
        splitter.flush(at: time, isOver: false, to: &log)
        splitter.add(Array("?\n".utf8)[...], at: time, to: &log)
        let records = log.split(separator: UInt8(ascii: "\n")).map { LogRecord(line: $0) }
        #expect(Self.texts(records) == ["one", "two", "", "three", "?"])
        #expect(records.map(\.isEnd) == [true, true, true, false, true])
        #expect(records.allSatisfy { $0.stream == .stderr && $0.time == Self.second })
    }

    @Test func unterminatedLineIsWrittenInParts() {
        var (splitter, log) = (LogSplitter(.stdout), [UInt8]())
        let piece = [UInt8](repeating: UInt8(ascii: "x"), count: 10_000)
        for _ in 0..<100 { splitter.add(piece[...], at: LogTime.bytes(0), to: &log) }
        let records = log.split(separator: UInt8(ascii: "\n")).map { LogRecord(line: $0) }
        #expect(records.count == 61 && records.allSatisfy { $0.text.count == LogSplitter.maximumText && !$0.isEnd })
    }

    /// The new content is shorter than, as long as, or longer than the old content.
    @Test(arguments: [1, 5, 9]) func followingContinuesAfterTruncation(count: Int) async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/log"
            var log = LogFile(path, maximumBytes: 500, maximumFiles: 1)
            var reader = LogReader(path)
            for number in 1...5 { log.append(Self.line(number, "old \(number)")) }
            _ = reader.next()
            #expect(truncate(path, 0) == 0)
            for number in 1...count { log.append(Self.line(10 + number, "new \(number)")) }
            let texts = Self.texts(reader.next())
            #expect(texts == (1...count).map { "new \($0)" })
        }
    }

    @Test func deletedLogIsCreatedAgain() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/log"
            var log = LogFile(path, maximumBytes: 1000, maximumFiles: 3)
            var reader = LogReader(path)
            log.append(Self.line(1, "old"))
            _ = reader.next()
            #expect(unlink(path) == 0)
            log.append(Self.line(2, "new"))
            let texts = Self.texts(reader.next())
            #expect(texts == ["new"])
        }
    }

    @Test func logIsBoundedAndReadAcrossRotations() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/log"
            var log = LogFile(path, maximumBytes: 1000, maximumFiles: 3)
            var reader = LogReader(path)
            var read: [String] = []
            for number in 1...100 {
                log.append(Self.line(number, "line \(number)"))
                if number % 7 == 0 { read += Self.texts(reader.next()) }
            }
            while case let records = reader.next(), !records.isEmpty { read += Self.texts(records) }
            #expect(read == (1...100).map { "line \($0)" })
            let names = try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
            #expect(names == ["log", "log.1", "log.2"])
            var last = LogReader(path)
            #expect(Self.texts(last.last(30)) == (71...100).map { "line \($0)" })
            log.append(Self.line(101, "line 101"))
            #expect(Self.texts(last.next()) == ["line 101"])
            var recent = LogReader(path, times: LogTimeRange(since: 99 * Self.second))
            #expect(Self.texts(recent.last(30)) == ["line 99", "line 100", "line 101"])
        }
    }

    /// Otherwise the last lines of a process that never stops writing could not be read.
    @Test func readerStopsAtInitialEndOfLog() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/log"
            var log = LogFile(path, maximumBytes: 1000, maximumFiles: 3)
            for number in 1...10 { log.append(Self.line(number, "\(number)")) }
            var reader = LogReader(path)
            var last = LogReader(path)
            reader.stopAtCurrentEnd()
            last.stopAtCurrentEnd()
            // The newest file is rotated, and eventually deleted.
            for number in 11...40 { log.append(Self.line(number, "\(number)")) }
            #expect(Self.texts(last.last(3)) == ["8", "9", "10"])
            var read: [String] = []
            while case let records = reader.next(), !records.isEmpty { read += Self.texts(records) }
            #expect(read == (1...10).map(String.init))
            reader.goOn()
            while case let records = reader.next(), !records.isEmpty { read += Self.texts(records) }
            #expect(read == (1...40).map(String.init))
        }
    }

    @Test func recordsProcessStartTimes() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/log"
            #expect(LogStarts.read(of: path).isEmpty)
            for start in 1...3000 { LogStarts.add(Int64(start) * Self.second, to: path) }
            let starts = LogStarts.read(of: path)
            #expect(starts.last == 3000 * Self.second && starts == starts.sorted())
            #expect((LogStarts.maximum...2 * LogStarts.maximum).contains(starts.count))
        }
    }

    @Test func readsALogWithoutHeadersAsPlainText() async throws {
        try await TemporaryDirectory.with { directory in
            try TemporaryDirectory.write("plain\nlines\n".utf8, to: "\(directory)/log")
            var reader = LogReader("\(directory)/log")
            let records = reader.next()
            #expect(Self.texts(records) == ["plain", "lines"] && records.allSatisfy { $0.time == 0 && $0.isEnd })
        }
    }

    /// Runs `stellar-log` as containerd's shim does.
    private func write(_ output: String, _ errors: String, to path: String, _ size: Int, _ files: Int) async throws {
        let program = BuiltProduct.path("stellar-log")
        let command =
            "exec \(program) files \(files) path \(path) size \(size) 3< <(\(output)) 4< <(\(errors)) 5> /dev/null"
        try await ChildProcess.check("bash", ["-c", command])
    }

    @Test(.timeLimit(.minutes(5))) func loggerLosesNoOutput() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/log"
            try await write("seq 1 200000", "echo oops; printf end", to: path, 100 << 20, 2)
            var reader = LogReader(path)
            var (numbers, errors) = ([Int](), [String]())
            while case let records = reader.next(), !records.isEmpty {
                for record in records {
                    let text = String(decoding: record.text, as: UTF8.self)
                    if record.stream == .stderr { errors.append(text) } else { numbers.append(Int(text) ?? -1) }
                }
            }
            #expect(numbers == Array(1...200_000) && errors == ["oops", "end"])
            var status = stat()
            #expect(stat(path, &status) == 0 && status.st_mode & 0o777 == 0o640)
        }
    }

    /// The runtime would multiply the memory of each process.
    @Test func loggerHasNoSwiftRuntime() async throws {
        let names = ["-e", "libswiftCore", "-e", "swift_conformsToProtocol"]
        let result = try await ChildProcess.run("grep", names + [BuiltProduct.path("stellar-log")])
        #expect(result.status == 1)
    }

    @Test(arguments: [
        "", "path log size 1", "path log size 0 files 1", "path log size 1 files -1", "path log size ten files 1",
        "path log size 1 files 1 4<&-",
    ])
    func loggerRefusesInvalidArguments(arguments: String) async throws {
        let command = "exec \(BuiltProduct.path("stellar-log")) 3< /dev/null 4< /dev/null \(arguments)"
        let result = try await ChildProcess.run("bash", ["-c", command])
        #expect(result.status == 64)
    }

    @Test(.timeLimit(.minutes(5))) func loggerAppendsToEarlierRuns() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/журнал"
            for word in ["first", "second"] { try await write("echo \(word)", ":", to: path, 1000, 1) }
            var reader = LogReader(path)
            let (records, starts) = (reader.last(5), LogStarts.read(of: path))
            #expect(Self.texts(records) == ["first", "second"])
            #expect(starts.count == 2 && starts.allSatisfy { $0 > 0 })
        }
    }

    /// The container writes bytes without ever ending the line.
    @Test(.tags(.soak), .timeLimit(.minutes(5))) func loggerMemoryIsBoundedForLongLines() async throws {
        try await TemporaryDirectory.with { directory in
            let (program, length) = (BuiltProduct.path("stellar-log"), Soak.either(100_000_000, long: 1_000_000_000))
            // The limit applies to address space, and is far below the length of the line.
            let command =
                "ulimit -v 50000; exec \(program) files 2 path \(directory)/log size 1000000 "
                + "3< <(head -c \(length) /dev/zero | tr '\\0' x; echo; echo end) 4< /dev/null 5> /dev/null"
            try await ChildProcess.check("bash", ["-c", command])
            var reader = LogReader("\(directory)/log")
            #expect(Self.texts(reader.last(1)) == ["end"])
        }
    }

    @Test(.timeLimit(.minutes(5))) func loggerDiskUsageIsBounded() async throws {
        try await TemporaryDirectory.with { directory in
            try await write("seq 1 200000", ":", to: "\(directory)/log", 100_000, 2)
            var size = 0
            for name in try FileManager.default.contentsOfDirectory(atPath: directory) {
                var status = stat()
                if stat("\(directory)/\(name)", &status) == 0 { size += Int(status.st_size) }
            }
            // A file can exceed the limit by one write.
            #expect(size > 100_000 && size < 2 * (100_000 + 1_000_000))
            var reader = LogReader("\(directory)/log")
            #expect(Self.texts(reader.last(1)) == ["200000"])
        }
    }

    @Test func partialLineIsClosedWhenStreamEnds() {
        var (splitter, log) = (LogSplitter(.stdout), [UInt8]())
        splitter.add(Array("fatal".utf8)[...], at: LogTime.bytes(1), to: &log)
        for isOver in [false, true] { splitter.flush(at: LogTime.bytes(1), isOver: isOver, to: &log) }
        #expect(log.split(separator: UInt8(ascii: "\n")).map { LogRecord(line: $0).isEnd } == [false, true])
    }

    /// The writer has renamed `log.1`, and not yet `log`.
    @Test func readsCompleteLogDuringRotation() async throws {
        try await TemporaryDirectory.with { directory in
            try TemporaryDirectory.write(Self.line(1, "old"), to: "\(directory)/log.2")
            try TemporaryDirectory.write(Self.line(2, "new"), to: "\(directory)/log")
            var reader = LogReader("\(directory)/log")
            #expect(Self.texts(reader.last(5)) == ["old", "new"])
        }
    }

    @Test(.requires(.root)) func fullDiskDropsOldestLines() async throws {
        try await TemporaryDirectory.with { directory in
            try await MemoryDisk.with(at: "\(directory)/disk", kibibytes: 64) { disk in
                var log = LogFile("\(disk.path)/log", maximumBytes: 10 << 20, maximumFiles: 3)
                try disk.fill()
                log.append(Self.line(0, "no room at all"))
                disk.free()
                func all() -> [String] {
                    var reader = LogReader("\(disk.path)/log")
                    return Self.texts(reader.last(5000))
                }
                log.append(Self.line(1, "1"))
                #expect(all().first?.contains("55 bytes of output were lost") == true)
                let follower = open("\(disk.path)/log", O_RDONLY | O_CLOEXEC)
                defer { close(follower) }
                for number in 2...2000 { log.append(Self.line(number, "\(number)")) }
                #expect(all().last == "2000" && !all().contains("1") && all().contains { $0.contains("was removed") })
            }
        }
    }
}
