/// The repository that the tests were built from.
package enum Checkout {
    /// Its absolute path, without a trailing slash.
    package static let root = String(#filePath.dropLast("/Tools/StellarTestKit/Checkout.swift".count))

    /// The absolute path of a file such as `Packaging/node.sh`.
    package static func path(_ file: String) -> String { "\(root)/\(file)" }
}
