import ArgumentParser
import StellarAPI

struct NameserverGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nameserver",
        abstract: "Manage the cluster's DNS records.",
        shouldDisplay: false,
        subcommands: [
            NameserverList.self, NameserverLookup.self, NameserverCreate.self, NameserverDelete.self,
        ]
    )
}

/// The `--type` option, which selects a DNS record type.
struct RecordTypeOption: ParsableArguments {
    @Option(
        name: [.long, .customShort("t")],
        help: ArgumentHelp("The record type: A, AAAA, CNAME, TXT, SRV, MX or CAA.", valueName: "type"),
        completion: .list(["A", "AAAA", "CNAME", "TXT", "SRV", "MX", "CAA"])
    )
    var type = "A"

    func validate() throws { _ = try recordType }

    var recordType: NameserverRecordType {
        get throws {
            guard let known = NameserverRecordType(text: type) else {
                throw ValidationError("unsupported record type \"\(type)\"")
            }
            return known
        }
    }
}
