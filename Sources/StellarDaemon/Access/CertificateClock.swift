import StellarState
import StellarStore
import Synchronization

/// The time for certificates, from the clocks of all live nodes. So a wrong clock cuts no node off.
final class CertificateClock: Sendable {
    private let source = Mutex<(any Source)?>(nil)

    protocol Source: Sendable {
        /// By node, how far its clock is ahead of this node's.
        var clockOffsets: [String: Duration] { get }
    }

    /// Until this call, only this node's clock counts.
    func follow(_ new: any Source) { source.withLock { $0 = new } }

    var now: CertificateTime {
        CertificateTime(own: WallClock.now(), offsets: source.withLock { $0 }?.clockOffsets.map(\.value) ?? [])
    }
}

extension ReplicatedStore: CertificateClock.Source {}

/// What the clocks say at one moment, in seconds since 1970, and what that means for a node's certificate.
struct CertificateTime {
    /// A copy of a node's certificate and key is worthless after this time.
    static let lifetime: Int64 = 30 * 86_400
    /// The last third of a lifetime is for the renewal: people have time to free a full disk.
    private static let margin = lifetime / 3

    /// In order; at least one.
    private let clocks: [Int64]

    init(own: Int64, offsets: [Duration] = []) {
        clocks = ([own] + offsets.map { own + $0.components.seconds }).sorted()
    }

    /// A certificate has expired when all clocks say so: until then, some node would accept it in any case.
    var earliest: Int64 { clocks[0] }
    var median: Int64 { clocks[clocks.count / 2] }
    /// Of a certificate that is made now.
    var expiry: Int64 { median + Self.lifetime }

    /// Whether a certificate needs a renewal: it ends soon, or much too late. One clock alone cannot show the second.
    func isDue(_ end: Int64) -> Bool {
        end - median <= Self.margin || clocks.count > 1 && end - expiry > Self.margin
    }
}
