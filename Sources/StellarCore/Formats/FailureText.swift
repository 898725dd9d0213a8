/// The format of error messages about failed replicas.
package enum FailureText {
    /// Follows a service's name in the reason of a rollout that waits for a node.
    ///
    /// Do not reword it. An app's status has no field for this case, so clients of other versions look for the text.
    package static let noReachableReplica = "has no replica on a reachable node"

    /// The separator between the message and the last lines of the process's output.
    package static let output = "; its last output:\n"

    /// Returns the message without the process's output, for callers that have already shown it.
    package static func withoutOutput(_ text: String) -> String {
        text.firstRange(of: output).map { String(text[..<$0.lowerBound]) } ?? text
    }
}
