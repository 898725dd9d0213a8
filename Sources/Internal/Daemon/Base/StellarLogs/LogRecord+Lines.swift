extension LogRecord {
    /// The maximum length of a log line in an error message.
    private static let maximumLineCharacters = 400

    /// Converts log records to the non-empty lines of an error message. An unfinished last line is included.
    package static func lines(of records: [LogRecord]) -> [String] {
        var texts: [[UInt8]] = []
        var unfinished: [LogRecord.Stream: Int] = [:]
        for record in records {
            let index = unfinished[record.stream] ?? texts.count
            if index == texts.count { texts.append([]) }
            texts[index] += record.text
            unfinished[record.stream] = record.isEnd ? nil : index
        }
        return texts.flatMap { text in
            // A carriage return also ends a line, as in a progress bar.
            String(decoding: text, as: UTF8.self).split(whereSeparator: \.isNewline)
        }.map { line in
            // Remove control characters, which could move the cursor of the user's terminal.
            String(
                line.unicodeScalars.filter { $0.value >= 0x20 && $0.value != 0x7f || $0 == "\t" }.prefix(
                    maximumLineCharacters
                ).map(Character.init)
            )
        }
    }
}
