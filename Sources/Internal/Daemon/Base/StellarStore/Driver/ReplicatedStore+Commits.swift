import Logging
import StellarSystem
import Synchronization

/// Group commit: turns queued inputs into database transactions.
extension ReplicatedStore {
    /// The maximum number of jobs per transaction, which bounds how long other writers wait.
    private static let maximumGroup = 512

    /// Queues an input, and returns once it is on disk and applied to the machine. Cancellation does not undo it.
    ///
    /// - Throws: ``StoreError/stopping``, or the transaction's error.
    @discardableResult
    func submit(
        _ input: StoreInput,
        durability: Database.Durability = .durable,
        alongside: (@Sendable (Connection) throws -> Void)? = nil
    ) async throws -> [StoreEntry] {
        let job = StoreJob(input, durability: durability, alongside: alongside)
        let phase = try update { state in
            guard state.phase != .stopped else { throw StoreError.stopping }
            state.queue.append(job)
            return state.phase
        }
        if phase == .open { await commitQueue(for: .open) }
        return try await job.outcome
    }

    /// Changes the state, and then performs the machine's pending effects.
    func update<R>(_ body: (inout State) throws -> R) rethrows -> R {
        var effects: [StoreEffect] = []
        // Perform them even if `body` throws, because it may have produced effects first.
        defer { for effect in effects { perform(effect) } }
        return try state.withLock { state in
            defer {
                for effect in state.machine.takeEffects() {
                    switch effect {
                    // Push under the lock, so that every reader sees the changes in order.
                    case .changed(let entries):
                        state.unsaved.remove(savedAs: entries)
                        readers.push(entries)
                        receivedReaders.push(entries)
                    case .store(let input):
                        let job = StoreJob(
                            input,
                            durability: state.machine.configuration.needsFlush(input) ? .durable : .lazy
                        )
                        if state.phase != .stopped { state.queue.append(job) }
                    default: effects.append(effect)
                    }
                }
                if state.phase == .running, !state.queue.isEmpty, !state.isCommitting { commits.wake() }
                if let deadline = state.timerDeadline, state.machine.deadline < deadline { setTimer(&state) }
            }
            return try body(&state)
        }
    }

    private func perform(_ effect: StoreEffect) {
        switch effect {
        case .broadcast, .send: send.yield(effect)
        case .exchange: exchange.yield(effect)
        case .seen: wakeReportAlarms()
        case .quarantined(let writes):
            for write in writes {
                logger.warning(
                    "quarantined a write; accept or drop it with sctl cluster quarantine",  // why: only for the log
                    metadata: [
                        "bucket": "\(write.entry.key.bucket)", "key": "\(write.entry.key.key)",
                        "origin": "\(write.entry.origin)", "reason": "\(write.reason.rawValue)",
                    ]
                )
            }
        case .changed, .store: break
        }
    }

    /// Commits until the queue is empty. Returns immediately if another task is already committing.
    ///
    /// - Parameter phase: The phase in which this task may commit. When it ends, the next phase's task takes over.
    func commitQueue(for phase: Phase) async {
        let begins = state.withLock { state in
            guard !state.isCommitting else { return false }
            state.isCommitting = true
            return true
        }
        guard begins else { return }
        while let jobs = nextGroup(for: phase) { await commit(jobs) }
    }

    /// - Returns: The jobs of the next transaction, or nil if this task should stop committing.
    private func nextGroup(for phase: Phase) -> [StoreJob]? {
        state.withLock { state in
            guard state.phase == phase, !state.queue.isEmpty else {
                state.isCommitting = false
                if state.phase == .running, !state.queue.isEmpty { commits.wake() }
                return nil
            }
            let jobs = Array(state.queue.prefix(Self.maximumGroup))
            state.queue.removeFirst(jobs.count)
            return jobs
        }
    }

    private func commit(_ jobs: [StoreJob]) async {
        var jobs = jobs
        while !jobs.isEmpty {
            let inputs = jobs.map(\.input)
            let transaction = state.withLock { $0.machine.begin(inputs, now: StoreTime(clock)) }
            let outcomes = Self.outcomes(of: jobs, transaction)
            do {
                if try await put(transaction, jobs: jobs, outcomes: outcomes) { note(problem: nil) }
            } catch let failure as AlongsideFailure {
                // Only the job whose `alongside` threw fails; the others are tried again.
                jobs.remove(at: failure.index).finish(.failure(failure.error))
                continue
            } catch {
                note(problem: "\(error)")
                keepUnsaved(transaction)
                for job in jobs { job.finish(.failure(error)) }
                return
            }
            update { $0.machine.commit(transaction, now: StoreTime(clock)) }
            if !transaction.isEmpty, inputs.contains(where: { if case .caughtUp = $0 { true } else { false } }) {
                dropUnsaved()
            }
            for (job, outcome) in zip(jobs, outcomes) { job.finish(outcome) }
            return
        }
    }

    /// Logs only the first failure and the recovery, because other nodes keep resending writes that fail.
    private func note(problem reason: String?) {
        let before = state.withLock { state in
            defer { state.problem = reason.map { "cannot write to the store: \($0)" } }
            return state.problem
        }
        if let reason, before == nil {
            logger.error(
                "cannot write to the store; writes from other nodes will be applied once it is writable",
                metadata: ["reason": "\(reason)"]
            )
        } else if reason == nil, before != nil {
            logger.notice("the store is writable again")
        }
    }

    /// Returns the result for each job, to be delivered once the transaction is on disk.
    private static func outcomes(
        of jobs: [StoreJob],
        _ transaction: StoreTransaction
    ) -> [Result<[StoreEntry], any Error>] {
        var written = transaction.written.makeIterator()
        return jobs.map { job in
            switch job.input {
            case .write, .accept: return written.next()?.mapError { $0 as any Error } ?? .success([])
            default: return .success([])
            }
        }
    }

    /// - Returns: Whether there was anything to write.
    private func put(
        _ transaction: StoreTransaction,
        jobs: [StoreJob],
        outcomes: [Result<[StoreEntry], any Error>]
    ) async throws -> Bool {
        // Skip the `alongside` closure of a rejected write.
        let alongside = zip(jobs, outcomes).enumerated().compactMap { index, pair in
            if case .success = pair.1, let body = pair.0.alongside { (index, body) } else { nil }
        }
        guard !transaction.isEmpty || !alongside.isEmpty else { return false }
        let isDurable = jobs.contains { $0.durability == .durable }
        try await database.write(durability: isDurable ? .durable : .lazy) { connection in
            for (index, body) in alongside {
                do {
                    try body(connection)
                } catch {
                    throw AlongsideFailure(index: index, error: error)
                }
            }
            try transaction.put(connection)
        }
        return true
    }

    private struct AlongsideFailure: Error {
        var index: Int
        var error: any Error
    }
}
