/// Why something about the nodes of the cluster cannot be done.
package struct ClusterError: DomainError {
    package var code: ErrorCode
    package var message: String

    package init(code: ErrorCode, message: String) {
        self.code = code
        self.message = message
    }
}
