/// The policy for admitting new nodes. A join token works with each of them.
package enum AdmissionPolicy: String, Sendable, CaseIterable {
    /// Admits hosts on directly connected networks automatically, while the admission window is open.
    case window
    /// An operator admits each host with `sctl cluster admit`.
    case approve
    /// Admits only hosts that have a join token.
    case token
}
