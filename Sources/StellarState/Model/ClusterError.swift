/// An error in a cluster membership operation.
package struct ClusterError: DomainError {
    package var code: ErrorCode
    package var message: String

    package init(code: ErrorCode, message: String) {
        self.code = code
        self.message = message
    }
}
