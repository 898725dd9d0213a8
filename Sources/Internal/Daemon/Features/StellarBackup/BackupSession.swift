import StellarAPI
import StellarState
import SwiftProtobuf

/// One operation on a backup location.
package struct BackupSession: Sendable {
    var context: BackupContext
    package var repository: any BackupRepository
    var requester: Requester
    var report: BackupReporter

    /// Reports the start of a step, and returns the function that reports its progress.
    @discardableResult
    func step(_ text: String) -> BackupRepository.Progress {
        report(.with { $0.step = text })
        return { bytes, total in report(.with { ($0.step, $0.bytes, $0.total) = (text, bytes, total) }) }
    }

    func warn(_ text: String) { report(.with { $0.warning = text }) }
}
