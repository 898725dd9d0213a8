@testable import StellarCore

/// The remedies in a message.
func fuzzRemedy(_ bytes: [UInt8]) {
    let text = String(decoding: bytes, as: UTF8.self)
    precondition(Remedy.replacing(in: text, with: \.description) == text, "a remedy has two forms")
    precondition(Remedy.all(in: text.withoutRemedies).isEmpty, "foreign text has a remedy")
    let remedy = Remedy(arguments: text.split(separator: ",", omittingEmptySubsequences: false).map(String.init))
    guard remedy.description.utf8.count <= Remedy.maximumSize else { return }
    precondition(Remedy.all(in: "see: \(remedy).") == [remedy], "a remedy changes in a message")
}
