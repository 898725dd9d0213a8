import StellarState
import StellarStore
import Synchronization

/// Derives the time for certificate checks from the clocks of all live nodes, so that one wrong clock cannot lock a
/// node out.
package final class CertificateClock: Sendable {
    private let source = Mutex<(any Source)?>(nil)

    package protocol Source: Sendable {
        /// How far each node's clock is ahead of this node's, keyed by node name.
        var clockOffsets: [String: Duration] { get }
    }

    /// Starts using the other nodes' clocks. Before this call, only the local clock is used.
    package func follow(_ new: any Source) { source.withLock { $0 = new } }

    package var now: CertificateTime {
        CertificateTime(own: WallClock.now(), offsets: source.withLock { $0 }?.clockOffsets.map(\.value) ?? [])
    }
}

extension ReplicatedStore: CertificateClock.Source {}

/// A snapshot of the nodes' clocks, in seconds since 1970, and the certificate deadlines that follow from it.
package struct CertificateTime {
    /// The lifetime of a node certificate in seconds, which limits how long a stolen copy is useful.
    package static let lifetime: Int64 = 30 * 86_400
    /// Renewal starts in the last third of the lifetime, which gives operators time to fix problems such as a full
    /// disk.
    private static let margin = lifetime / 3

    /// The clock readings in ascending order. Never empty.
    private let clocks: [Int64]
    private let own: Int64

    init(own: Int64, offsets: [Duration] = []) {
        self.own = own
        clocks = ([own] + offsets.map { own + $0.components.seconds }).sorted()
    }

    /// The slowest clock. A certificate counts as expired only once all clocks agree, since some node would accept it
    /// until then.
    var earliest: Int64 { clocks[0] }
    package var median: Int64 { clocks[clocks.count / 2] }
    /// The time by which logins expire. If the clocks are split evenly, this node believes its own.
    package var forLogins: Int64 { min(max(own, clocks[(clocks.count - 1) / 2]), median) }
    /// The expiry time of a certificate that is issued now.
    package var expiry: Int64 { median + Self.lifetime }

    /// Whether a certificate needs renewal because it expires soon or implausibly late. The second case needs more than
    /// one clock to detect.
    func isDue(_ end: Int64) -> Bool {
        end - median <= Self.margin || clocks.count > 1 && end - expiry > Self.margin
    }
}
