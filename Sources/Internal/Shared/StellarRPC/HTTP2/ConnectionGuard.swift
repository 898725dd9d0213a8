package import NIOCore

/// Rate-limits the frames that a client can use to waste server resources. It performs no I/O.
package struct ConnectionGuard {
    private var resets: RateWindow
    private var streamErrors: RateWindow
    private var pings: RateWindow
    /// An allowance of extra control frames, earned by sending requests and data. gRPC's C core legitimately sends
    /// thousands of PING and WINDOW_UPDATE frames per window to estimate bandwidth.
    private var paid = 0

    /// The allowance earned per request frame, and the maximum allowance.
    private static let paidPerFrame = 4
    private static let maxPaid = 512

    private var settings: RateWindow
    private var idleFrames: RateWindow

    package init(limits: RPCServerLimits) {
        func window(_ limit: Int) -> RateWindow { RateWindow(limit: limit, span: limits.window) }
        resets = window(limits.maxResets)
        streamErrors = window(limits.maxStreamErrors)
        pings = window(limits.maxPings)
        settings = window(limits.maxSettings)
        idleFrames = window(limits.maxIdleFrames)
    }

    /// - Returns: The debug text for a GOAWAY with ENHANCE_YOUR_CALM if a limit was exceeded, or nil otherwise.
    package mutating func record(_ event: HTTP2Event, now: NIODeadline) -> String? {
        switch event {
        case .reset: return resets.record(now: now) ? nil : "too many resets"
        case .streamError: return streamErrors.record(now: now) ? nil : "too many stream errors"
        case .headersTooLarge: return streamErrors.record(now: now) ? nil : "too many oversized header lists"
        case .headers, .data:
            paid = min(paid + Self.paidPerFrame, Self.maxPaid)
            return nil
        case .ping where paid > 0, .idleFrame where paid > 0:
            paid -= 1
            return nil
        case .ping: return pings.record(now: now) ? nil : "too many pings"
        case .settings: return settings.record(now: now) ? nil : "too many settings"
        case .idleFrame: return idleFrames.record(now: now) ? nil : "too many empty frames"
        default: return nil
        }
    }
}
