import StellarCore
import StellarPlanning

/// Collects the failures of independent checks, so that the user learns of all of them at once.
struct CheckFailures {
    private var errors: [any Error]

    init(_ errors: [any Error] = []) { self.errors = errors }

    var isEmpty: Bool { errors.isEmpty }

    /// - Parameter listener: The daemon's own listener that has the port which the problem is about.
    mutating func add(_ code: StellarError.Code, _ message: String, listener: ClusterListener? = nil) {
        var error: AppError = AppError(code, message)
        if let listener { error.listeners = [listener] }
        errors.append(error)
    }

    mutating func collect(_ check: () async throws -> Void) async {
        do { try await check() } catch { errors.append(error) }
    }

    /// Throws one error for all problems, with the code of the first.
    func check() throws {
        guard let first = errors.first else { return }
        guard errors.count > 1 else { throw first }
        var seen: Set<String> = []
        let problems = errors.flatMap { AppError(of: $0).problems }.filter { seen.insert($0).inserted }
        var combined: StellarError = StellarError(AppError(of: first).code, problems: problems)
        combined.listeners = Set(errors.flatMap { AppError(of: $0).listeners })
        throw AppError(combined)
    }
}
