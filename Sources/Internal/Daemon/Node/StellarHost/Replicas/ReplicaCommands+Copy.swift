import FoundationEssentials
import Glibc
import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarSystem
import StellarTransfer
import SwiftProtobuf
import Synchronization

/// Implements the parts of `sctl cp` that a plain command cannot: a replica without a process, and an image without tar.
extension ReplicaCommands {
    func copy(
        _ start: ReplicaExecStart,
        _ id: ContainerID,
        _ requests: Requests,
        _ responses: Responses,
        by requester: Requester
    ) async throws {
        try await temporary.withTask(id, requester) {
            guard start.command.isEmpty else { return try await run(start, id, requests, responses, by: requester) }
            let status: UInt32 = try await transfer(start.copy, id, requests, responses, by: requester)
            try await responses.send(.with { $0.status = status })
        }
    }

    /// - Returns: The exit status.
    private func transfer(
        _ copy: ReplicaExecCopy,
        _ id: ContainerID,
        _ requests: Requests,
        _ responses: Responses,
        by requester: Requester
    ) async throws -> UInt32 {
        let name: SeedManifest.Path = Array(copy.name.utf8)
        guard (1...255).contains(name.count), !copy.name.hasSlash, copy.name != "..",
            (1...SeedManifest.maximumPathLength).contains(copy.path.utf8.count), !(name + copy.path.utf8).contains(0)
        else { throw StellarError(.invalidArgument, "a copy needs a path, and a name without slashes") }
        guard let container = try await runtime.container(id.description) else {
            throw StellarError(.notFound, "container \(id) not found")
        }
        try container.checkAccess(by: requester)
        let root: ContainerRoot = try await blocking { [runtime] in
            try ContainerRoot(of: container, namespace: runtime.namespace)
        }
        sessions.add("copied files \(copy.upload ? "to" : "from")", "\(id)", method: "Replicas/Exec", by: requester)
        try await responses.send(.with { ($0.replica, $0.node) = ("\(id)", cluster.own.id) })
        guard !copy.upload else {
            try await Self.receive(requests, with: try await blocking { try root.unpacker(for: name, to: copy.path) })
            return 0
        }
        guard let packer = try await blocking({ root.packer(for: name, in: copy.path) }) else {
            try await responses.send(.with { $0.output = Data(TarFormat.end) })
            return ReplicaExecCopy.missingStatus
        }
        try await Self.send(packer, to: responses)
        return 0
    }

    private static func send(_ first: TreePacker, to responses: Responses) async throws {
        let packer: Mutex<TreePacker> = Mutex(first)
        while let bytes = try await blocking({ try packer.withLock { try $0.next() } }) {
            try await responses.send(.with { $0.output = Data(bytes) })
        }
    }

    private static func receive(_ requests: Requests, with first: TreeUnpacker) async throws {
        let unpacker: Mutex<TreeUnpacker> = Mutex(first)
        while true {
            let bytes: Data? = if case .input(let bytes)? = try await requests.next()?.content { bytes } else { nil }
            try await blocking { try unpacker.withLock { try $0.add(bytes) } }
            if bytes == nil { return }
        }
    }
}

extension ContainerRoot {
    /// nil if the directory does not have the name.
    fileprivate func packer(for name: SeedManifest.Path, in path: String) -> TreePacker? {
        guard let parent = directory(at: path), parent.status(of: name) != nil else { return nil }
        return TreePacker(name, in: parent, for: .tar, excluding: kernelFileSystems)
    }

    /// As with cp(1), the files go into a directory that exists, and otherwise get the path's last name or its link's target.
    fileprivate func unpacker(for name: SeedManifest.Path, to path: String, links: Int = 0) throws -> TreeUnpacker {
        if let target = directory(at: path) { return TreeUnpacker(as: name, in: target, owner: owner) }
        let above: String = "/" + path.pathParts.dropLast().joined(separator: "/")
        guard let last = path.pathParts.last, last != ".", last != "..", links <= Self.maximumLinks,
            let parent = directory(at: above)
        else { throw StellarError(.notFound, "the container has no directory \(quoted(above))".withoutRemedies) }
        guard let target = String(decoding: parent.linkTarget(of: Array(last.utf8)), as: UTF8.self).nonEmpty else {
            // A log file may be a link to /dev/null, which must stay a device.
            if links > 0, let status = parent.status(of: Array(last.utf8)), status.st_mode & S_IFMT != S_IFREG {
                throw StellarError(.failedPrecondition, "the destination is not a link to a file")
            }
            return TreeUnpacker(as: Array(last.utf8), in: parent, owner: owner)
        }
        return try unpacker(for: name, to: target.isAbsolutePath ? target : "\(above)/\(target)", links: links + 1)
    }
}
