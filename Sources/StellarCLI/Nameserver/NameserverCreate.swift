import ArgumentParser
import StellarAPI
import StellarCore

struct NameserverCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Set the record of a name; replaces its earlier ones.",
        usage: "sctl [global options] nameserver create <name> <value> [--type <type>] [--ttl <seconds>] [--add]",
        discussion: """
            *.dev.internal stands for all names below dev.internal that have no record.

              sctl nameserver create printer.internal 10.0.1.9
              sctl nameserver create mail.internal "10 mx.example.org" --type MX
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var record: RecordTypeOption
    @OptionGroup var waiting: WaitOption

    @Option(name: .long, help: ArgumentHelp("How long clients may keep the record.", valueName: "seconds"))
    var ttl: UInt32 = 0

    @Flag(name: .long, help: "Keep the name's other records.")
    var add = false

    @Option(name: .long, help: "SRV: the port.")
    var port: UInt16?

    @Option(name: .long, help: "SRV: the service, such as web.")
    var service: String?

    @Option(name: .long, help: "SRV: tcp, udp or http.")
    var `protocol` = "tcp"

    @Option(name: .long, help: "SRV: lower is tried first.")
    var priority: UInt16 = 0

    @Option(name: .long, help: "SRV: the share among equals.")
    var weight: UInt16 = 0

    @Argument(help: ArgumentHelp("The name, such as db.stellar.", valueName: "name"))
    var name: String?

    @Argument(
        help: ArgumentHelp(
            "An address for A and AAAA, a name for CNAME, MX ('10 mail.stellar') and SRV, a text for TXT.",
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
                throw ValidationError("\(value) is not an IPv4 address, which an A record holds (such as 172.16.0.10)")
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
            // Compare decoded records, because older daemons encode the options differently.
            let different = others.filter { (try? Record($0)) != record }
            try await client.nameserver.create(record.name, different + [NameserverRecord(record)])
        }
        report(record.name, "created", "added \(record.name)=\(record.value) (\(self.record.type))")
        try await wait(waiting)
    }
}
