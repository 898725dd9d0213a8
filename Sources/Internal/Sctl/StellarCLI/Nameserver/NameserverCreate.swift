import ArgumentParser
import StellarAPI
import StellarCore

struct NameserverCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Create or replace a DNS record.",
        usage: "sctl [global options] nameserver create <name> <value> [--type <type>] [--ttl <seconds>] [--add]",
        discussion: """
            The record replaces the name's existing records unless you pass --add. A wildcard such as *.dev.internal \
            matches every name under dev.internal that has no record of its own.

            EXAMPLES:
              sctl nameserver create printer.internal 10.0.1.9
              sctl nameserver create mail.internal "10 mx.example.org" --type MX
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var record: RecordTypeOption

    @Option(name: .long, help: ArgumentHelp("How long clients may cache the record.", valueName: "seconds"))
    var ttl: UInt32 = 0

    @Flag(name: .long, help: "Keep the name's existing records.")
    var add = false

    @Option(name: .long, help: "The port, for an SRV record.")
    var port: UInt16?

    @Option(name: .long, help: "The service name, such as web, for an SRV record.")
    var service: String?

    @Option(name: .long, help: "The protocol for an SRV record: tcp, udp or http.")
    var `protocol` = "tcp"

    @Option(name: .long, help: "The priority of an SRV record. Clients try lower values first.")
    var priority: UInt16 = 0

    @Option(name: .long, help: "The relative weight of an SRV record among those with the same priority.")
    var weight: UInt16 = 0

    @Argument(help: ArgumentHelp("The DNS name, such as db.stellar.", valueName: "name"))
    var name: String?

    @Argument(
        help: ArgumentHelp(
            "An IP address (A, AAAA), a DNS name (CNAME, SRV), a preference and a DNS name (MX), or text (TXT, CAA).",
            valueName: "value"
        )
    )
    var value: String?

    func validate() throws { _ = try checked }

    private var checked: Record {
        get throws {
            guard let name, let value, !name.isEmpty, !value.isEmpty else {
                throw ValidationError("you must enter a name and value")
            }
            guard let kind = Record.Kind(name: record.type) else {
                throw ValidationError("unsupported record type \"\(record.type)\"")
            }
            if kind == .a, IPv4Address(value) == nil {
                throw ValidationError("\(value) is not an IPv4 address; an A record needs one, such as 172.16.0.10")
            }
            return Record(type: kind, name: name, value: value, options: try options(of: kind), timeToLive: ttl)
        }
    }

    private func options(of kind: Record.Kind) throws -> Record.SRVOptions? {
        guard kind == .srv else {
            if port != nil || service != nil {
                throw ValidationError("--port and --service are for SRV records; add --type SRV")
            }
            return nil
        }
        guard let port, let service else {
            throw ValidationError("an SRV record needs --port and --service")
        }
        return .init(service: service, protocol: `protocol`, priority: priority, weight: weight, port: port)
    }

    func run() async throws {
        let record = try checked
        try await withClient { client in
            let others = add ? try await client.nameserver.lookup(record.name) : []
            let different = others.filter { (try? Record($0)) != record }
            try await client.nameserver.create(record.name, different + [NameserverRecord(record)])
        }
        let text: String = "added \(record.name)=\(record.value) (\(self.record.type))".singleLine
        Console.verbatim { report(record.name, "created", text) }
    }
}
