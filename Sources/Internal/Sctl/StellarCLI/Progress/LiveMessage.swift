import StellarClient
import StellarCore

extension DeployEvent.Live {
    /// A line such as `live after 1.2s: https://shop.example.com`, or `running after 1.2s` if no URL has answered.
    func summary(after elapsed: Duration) -> String {
        let tenths: Int = Int(elapsed / .milliseconds(100))
        let time: String = "\(tenths / 10).\(tenths % 10)s"
        let addresses: String = urls.map(\.url).joined(separator: ", ")
        return (urls.isEmpty ? "running after \(time)" : "live after \(time): \(addresses)").singleLine
    }

    /// The summary with the length of the watch, for a log that has no countdown.
    func line(after elapsed: Duration) -> String {
        "\(summary(after: elapsed)) (watching it for \(remainingWatch.countdown))"
    }
}

extension Duration {
    /// The time in whole seconds, rounded up.
    var countdown: String { GoDuration.format(.seconds(Int((self / .seconds(1)).rounded(.up)))) }
}
