import StellarCore
import StellarRPC
import SwiftProtobuf

/// When Caddy may renew a certificate from a public CA. All times are in seconds since 1970.
///
/// Caddy renews in the last third of the lifetime, or earlier if the CA asks for that through ARI (RFC 9773).
struct RenewalSchedule {
    /// The time that the nodes get to elect one of them.
    private static let electionTime: Int64 = 60
    /// Caddy renews this long before the time that it selected (CertMagic's `RenewCheckInterval`).
    private static let renewalLead: Int64 = 600

    let start: Int64
    private let expiry: Int64
    /// The renewal time that Caddy selected in the CA's window.
    private let selected: Int64?
    /// When Caddy asks the CA for the window again.
    private let nextCheck: Int64?

    /// - Parameter metadata: The JSON file that Caddy stores beside the certificate.
    init(start: Int64, expiry: Int64, metadata: [UInt8]) {
        let root = try? JSONReader.read(metadata, maximumSize: CaddyStorage.maximumBytes)
        func time(_ field: String) -> Int64? {
            // Go writes a missing time as the year 1.
            guard let node = root?["issuer_data"]?["renewal_info"]?[field],
                let time = try? Google_Protobuf_Timestamp(jsonString: node.text(indented: false)),
                time.seconds > 0
            else { return nil }
            return time.seconds
        }
        self.start = start
        self.expiry = expiry
        selected = time("_selectedTime")
        nextCheck = time("_retryAfter")
    }

    /// - Returns: nil if the files contain no certificate.
    init?(_ files: SharedFiles?) {
        func text(_ suffix: String) -> String { files?.texts.first { $0.key.hasSuffix(suffix) }?.value ?? "" }
        guard let certificate = Certificate(pem: text(".crt")) else { return nil }
        self.init(start: certificate.validFrom, expiry: certificate.expiry, metadata: Array(text(".json").utf8))
    }

    private var lastThird: Int64 { expiry - (expiry - start) / 3 }

    /// The time from which only one node may order. A check of the window counts too, because Caddy orders at once if the
    /// window has moved into the past.
    var election: Int64 {
        min(lastThird, selected.map { $0 - Self.renewalLead } ?? .max, nextCheck ?? .max) - Self.electionTime
    }

    /// Whether `successor` was issued well before the usual time, as after a revocation. Let's Encrypt's usual window starts
    /// about 1% of the lifetime before the last third.
    func isReplacedEarly(by successor: Self) -> Bool {
        start < successor.start && successor.start < lastThird - (expiry - start) / 20
    }
}
