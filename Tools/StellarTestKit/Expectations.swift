import FoundationEssentials
package import Testing

// `#expect` prints no values if its condition contains `try` or `await`. These functions do, and they compile faster:
//
//     try await expectEqual(node.running(), ["shop.web.0"])

package func expectEqual<Value: Equatable>(
    _ actual: Value,
    _ expected: Value,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if actual != expected { fail(actual, expected: String(reflecting: expected), comment, at: sourceLocation) }
}

package func expectNotEqual<Value: Equatable>(
    _ actual: Value,
    _ other: Value,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if actual == other { fail(actual, expected: "any other value", comment, at: sourceLocation) }
}

/// Checks a value with an operator, as in `expectOrder(count, <=, limit)`.
package func expectOrder<Value>(
    _ actual: Value,
    _ holds: (Value, Value) -> Bool,
    _ bound: Value,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if !holds(actual, bound) {
        fail(actual, expected: "the comparison with \(bound) to hold", comment, at: sourceLocation)
    }
}

package func expectNil<Value>(
    _ actual: Value?,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if let actual { fail(actual, expected: "nil", comment, at: sourceLocation) }
}

package func expectNotNil<Value>(
    _ actual: Value?,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if actual == nil { fail(actual, expected: "a value", comment, at: sourceLocation) }
}

package func expectEmpty(
    _ actual: some Collection,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if !actual.isEmpty { fail(actual, expected: "it to be empty", comment, at: sourceLocation) }
}

/// Checks any property of a value, as in `expectValue(page) { $0.contains("Welcome") }`.
package func expectValue<Value>(
    _ actual: Value,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation,
    satisfies condition: (Value) -> Bool
) {
    if !condition(actual) { fail(actual, expected: "it to satisfy the condition", comment, at: sourceLocation) }
}

/// Checks the exit status of a command. A failure also shows the command's output.
package func expectStatus(
    _ result: ChildProcess.Result,
    _ status: Int32,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    if result.status != status { fail(result, expected: "status \(status)", comment, at: sourceLocation) }
}

/// Like `expectEqual`, but a failure ends the test.
package func requireEqual<Value: Equatable>(
    _ actual: Value,
    _ expected: Value,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) throws {
    try #require(actual == expected, comment, sourceLocation: sourceLocation)
}

/// Like `expectStatus`, but a failure ends the test.
package func requireStatus(
    _ result: ChildProcess.Result,
    _ status: Int32,
    _ comment: Comment? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
) throws {
    try #require(result.status == status, "\(result) \(comment ?? "")", sourceLocation: sourceLocation)
}

/// Runs `body`, and returns its error, or nil if it succeeds.
package func failure(_ body: () async throws -> Void) async -> (any Error)? {
    do {
        try await body()
        return nil
    } catch {
        return error
    }
}

private func fail<Value>(_ actual: Value, expected: String, _ comment: Comment?, at location: SourceLocation) {
    let lines = [
        "got \(String(reflecting: actual)), expected \(expected)", comment?.rawValue, sourceLine(at: location),
    ]
    Issue.record("\(lines.compactMap { $0 }.joined(separator: "\n"))", sourceLocation: location)
}

private func sourceLine(at location: SourceLocation) -> String? {
    let source = try? String(contentsOfFile: location.filePath, encoding: .utf8)
    let line = source?.split(separator: "\n", omittingEmptySubsequences: false).dropFirst(location.line - 1).first
    return line.map { String($0.drop(while: \.isWhitespace)) }
}
