package import StellarCore
import SwiftProtobuf

extension ApplicationProvenance {
    package init(_ provenance: Provenance) {
        self.init()
        commit = provenance.commit?.description ?? ""
        subject = provenance.commit?.subject ?? ""
        author = provenance.commit?.author ?? ""
        checkout = provenance.checkout
        inputs = provenance.inputs
        advice = provenance.advice
    }
}

extension Provenance {
    /// Returns nil if the commit is invalid, or if the message exceeds a limit.
    package init?(_ message: ApplicationProvenance) {
        self.init(commit: GitCommit(message.commit))
        commit?.subject = message.subject
        commit?.author = message.author
        checkout = message.checkout
        inputs = message.inputs
        advice = message.advice
        guard commit != nil || message.commit.isEmpty, isWithinLimits else { return nil }
    }
}
