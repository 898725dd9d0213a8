/// The command line, which consists of names that are each followed by a value.
///
/// It compares bytes, because comparing strings needs the Unicode tables, which Embedded Swift leaves out.
struct Arguments {
    /// Embedded Swift has no `CommandLine`. In this file, a zero byte ends each word (proc_pid_cmdline(5)).
    private let words: [ArraySlice<UInt8>] = Array(
        contents(ofFile: "/proc/self/cmdline").split(separator: 0, omittingEmptySubsequences: false).dropLast()
    )

    func contains(_ word: String) -> Bool { words.contains { $0.elementsEqual(word.utf8) } }

    /// The value after the last occurrence of a name.
    subscript(name: String) -> String? {
        stride(from: 1, to: words.count - 1, by: 2).reversed().first { words[$0].elementsEqual(name.utf8) }
            .map { String(decoding: words[$0 + 1], as: UTF8.self) }
    }
}
