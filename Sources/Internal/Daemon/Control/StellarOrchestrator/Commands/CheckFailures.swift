import StellarCore
import StellarState

/// Collects the failures of independent checks, so that the user learns of all of them at once.
struct CheckFailures {
    private var errors: [any Error]

    init(_ errors: [any Error] = []) { self.errors = errors }

    var isEmpty: Bool { errors.isEmpty }

    mutating func add(_ code: StellarError.Code, _ message: String) { errors.append(AppError(code, message)) }

    mutating func collect(_ check: () async throws -> Void) async {
        do { try await check() } catch { errors.append(error) }
    }

    /// Throws one error for all problems, with the code of the first.
    func check() throws {
        guard let first = errors.first else { return }
        guard errors.count > 1 else { throw first }
        var seen: Set<String> = []
        let problems = errors.flatMap { AppError(of: $0).problems }.filter { seen.insert($0).inserted }
        throw AppError(of: StellarError(AppError(of: first).code, problems: problems))
    }
}
