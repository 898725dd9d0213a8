import ArgumentParser
import StellarAPI
import StellarCore
import SwiftProtobuf

struct NameserverList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List DNS records.",
        usage: "sctl [global options] nameserver list [--type <type>]",
        discussion: """
            A service's name is listed with the IP addresses of its serving replicas. The name itself resolves to a \
            stable address that forwards to them. To see that address, use 'sctl nameserver lookup'.

            EXAMPLES:
              sctl nameserver list --type SRV
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(
        name: [.long, .customShort("t")],
        help: ArgumentHelp("List only records of this type: A, AAAA, CNAME, TXT, SRV, MX or CAA.", valueName: "type")
    )
    var type: String?

    func validate() throws {
        if let type, NameserverRecordType(text: type) == nil {
            throw ValidationError("unsupported record type \"\(type)\"")
        }
    }

    func run() async throws {
        let wanted = type.flatMap { NameserverRecordType(text: $0) }
        let records = try await withClient { try await $0.nameserver.list() }
            .filter { wanted == nil || $0.type == wanted }
        let sorted = Self.sorted(records)
        Console.verbatim { render(sorted) { Self.table(sorted) } }
    }

    static func table(_ records: [NameserverRecord]) -> String {
        var table = Table("NAME", "TYPE", "VALUE", "OPTIONS")
        for record in records { table.add(record.name, record.type.text, record.value, options(of: record)) }
        return table.text
    }

    /// Sorts records by name, then type, then value. A service comes before its replicas, and A records come first, as
    /// in the original Stellar's README.
    static func sorted(_ records: [NameserverRecord]) -> [NameserverRecord] {
        let keyed = records.map { record in
            (key: record.name.split(separator: ".").map(LabelKey.init), record: record)
        }
        return keyed.sorted { left, right in
            if left.key != right.key { return left.key.lexicographicallyPrecedes(right.key) }
            if left.record.type != right.record.type { return left.record.type.rawValue < right.record.type.rawValue }
            return left.record.value < right.record.value
        }.map(\.record)
    }

    /// Formats the options of an SRV record. Other records show `nil`, as in the original Stellar.
    private static func options(of record: NameserverRecord) -> String {
        (try? Record(record))?.options?.description ?? "nil"
    }
}

/// The sort key for one label of a DNS name. Words sort first, then numbers in numeric order.
private struct LabelKey: Comparable {
    let number: UInt32?
    let text: Substring

    init(_ text: Substring) {
        self.text = text
        number = UInt32(text)
    }

    static func < (left: LabelKey, right: LabelKey) -> Bool {
        switch (left.number, right.number) {
        case (nil, .some): true
        case (.some, nil): false
        case (let left?, let right?): left < right
        case (nil, nil): left.text < right.text
        }
    }
}
